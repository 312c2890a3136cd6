// SPDX-License-Identifier: Apache-2.0
//
// Finds a job's data set and opens both splits (docs/formats/datasets.md). No record stays in
// memory. The index of the records is built once and cached.
// Thread-safety: functions of their arguments and the file system; processes may share a cache.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_OPEN_DATA_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_OPEN_DATA_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "worker/data/dataset.h"

namespace gg {

struct OpenOptions {
  uint64_t seed = 0;      // of synthetic data, the hold-out and stratified subsets
  std::string cache_dir;  // for indexes, unpacked files and fetched shards; "" = nothing is kept
  // The loss can take float targets. Without it, the tasks `numbers` and `labels` are errors.
  bool float_targets = false;
  // The loss is mean-squared-error, so `data.task: auto` leans to numbers and not to labels.
  bool squared_error = false;
  // There is no job yet, so `data.task: auto` is the most plausible task, whatever loss it needs.
  bool guess_task = false;
  // Of a trained model: a table gives these features in this order, whatever else it has.
  std::vector<std::string> feature_names = {};
  // Of a trained model: a table that has any of these columns must give them all as its answers.
  std::vector<std::string> answer_names = {};
  // Nothing is trained, so a table brings no test split with it, and any mix of classes is fine.
  bool only_evaluates = false;
  // The job continues from a checkpoint, which may be of a release whose jobs went by the names of
  // columns. Such data is then read as it was, and the checkpoint's fingerprint confirms it.
  bool resumes = false;
  uint64_t stored_fingerprint = 0;  // of that checkpoint's data; 0 if this machine does not know it
  // Words such as NA are missing values in Parquet too, as in release 0.6.0. OpenData sets it.
  bool na_is_missing = false;
  std::string encoding = {};  // for OpenInputs; OpenData takes that of the spec
  // Asked often during long work, and never after OpenData has returned; its error is returned.
  std::function<absl::Status()> may_continue = [] { return absl::OkStatus(); };

  // Whether data is refused if the names of its columns would change what is read.
  bool starts_job() const { return !guess_task && !only_evaluates && !resumes; }
};

// A file or tar member that lies among the samples and is none, such as notes.txt.
struct SkippedFile {
  std::string name, reason;
};

// Something that may spoil the result, with the job field that it concerns.
struct DataWarning {
  std::string field;  // "spec.data.limit_train"
  std::string message, remedy;
};

struct OpenedData {
  static constexpr size_t kMaxSkippedListed = 100;

  std::string format;                          // never "auto"
  std::shared_ptr<const Dataset> train, test;  // neither is empty; they differ only in samples
  bool held_out = false;          // the data has no test split, so `test` is a share of it
  bool integer_features = false;  // kFloats records come from integers, perhaps token ids
  uint64_t fingerprint = 0;       // equal on workers that have the same data, wherever it lies
  std::vector<DataWarning> warnings = {};
  int64_t skipped_count = 0;  // hidden and system files are not counted
  std::vector<SkippedFile> skipped = {};
  std::vector<std::string> tables = {};  // in use: "/data/labels.csv#breed (labels)"
  std::string why_not_labels = {};       // the targets could not be read as class labels
  bool binary_targets = false;           // all that were looked at are 0 or 1

  // Samples have a label with "classes", and targets with "numbers" and "labels" (each 0 or 1).
  std::string task = {};
  std::string task_reason = {};    // a clause: "the column price holds fractions"
  bool task_is_ambiguous = false;  // data.task is auto, and another task would fit the data too

  // The values for the fields of DataSpec with which a job reads the same columns of a table.
  std::vector<std::string> answer_columns = {}, ignored_columns = {};
  std::string split_column = {};

  // From the reader, for the checks that all formats share.
  std::vector<std::string> sources = {};   // files and directories that it has accounted for
  std::vector<std::string> reported = {};  // unused ones that need no further warning
  std::string class_root = {};             // its directories are the classes
  std::vector<std::string> class_subdirectories = {};  // relative to it
};

// kNotFound: nothing at the path, or no data set there (says what lies there instead, and the
// remedy). kInvalidArgument: ambiguous or unsupported data, or a field that does not fit it.
// kDataLoss: corrupt content, with file and offset. kPermissionDenied and kFailedPrecondition: a
// file or server that cannot be read.
absl::StatusOr<OpenedData> OpenData(const DataSpec& spec, const OpenOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_OPEN_DATA_H_
