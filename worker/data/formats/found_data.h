// SPDX-License-Identifier: Apache-2.0
//
// What a format's reader hands to OpenData, which then holds out a test split and applies limits.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_FOUND_DATA_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_FOUND_DATA_H_

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "worker/data/dataset.h"
#include "worker/data/formats/open_data.h"

namespace gg {

// `test` is null where the data has no test split. `fingerprint` covers both splits, whole, and
// does not depend on where they lie. `format` and `held_out` are left to OpenData.
using FoundData = OpenedData;

inline void NoteSkipped(FoundData& found, std::string name, std::string reason) {
  ++found.skipped_count;
  if (found.skipped.size() < OpenedData::kMaxSkippedListed) {
    found.skipped.push_back({std::move(name), std::move(reason)});
  }
}

inline void WarnOfData(FoundData& found, std::string message, std::string remedy) {
  found.warnings.push_back({"spec.data.path", std::move(message), std::move(remedy)});
}

// kInvalidArgument if more are lost than used. `cause` ends with the remedy.
absl::Status RefuseSmallRemainder(absl::string_view where, int64_t used, int64_t lost,
                                  absl::string_view cause, absl::string_view unit = "samples");

// The kInvalidArgument for a job that leaves the choice of columns to their names. It gives the
// fields to set, from `guessed`.
absl::Status RefuseOpenColumns(absl::string_view where, const FoundData& guessed);

// So few images outside a set's directories are figures or previews, and get no warning.
inline bool IsStrayCount(int64_t images, int64_t samples) {
  return images <= 2 || (images <= 50 && images * 20 < samples);
}

// Its class name, or its number.
std::string LabelName(const Dataset& set, int32_t label);

// The later ones win as the test split.
enum class SplitWord { kNone, kTrain, kValidation, kTest };
SplitWord LastSplitWord(absl::string_view name);
inline bool IsEvaluation(SplitWord split) {
  return split > SplitWord::kTrain;
}

// The split that a name of a file, directory or array stands for, by its words in any letter case:
// "train", "x_train", "imagenet-train-0001.tar"; "test", "t10k", "val", "valid", "eval", "dev".
// If it has several such words, the last one counts.
std::optional<Split> SplitNamed(absl::string_view name);

// Whether a name with a word of the test split says "test" or "t10k". Where data has both a test
// and a validation split, the labelled test split wins, and a warning names the one left out.
bool NamesTestProper(absl::string_view name);

// Hidden or made by a system: .DS_Store, ._a.jpg, .ipynb_checkpoints, __MACOSX, Thumbs.db, @eaDir.
bool IsHiddenName(absl::string_view name);

// Whether it ends as an image that can be decoded, in any letter case.
bool HasImageExtension(absl::string_view name);

// A .tar file, plain or gzipped.
bool IsShardName(absl::string_view name);

// Text that comes with data and is no sample: README, LICENSE, captions, checksums.
bool IsDocumentName(absl::string_view name);

// A user's name or a message that quotes one, as one line of valid UTF-8.
std::string PrintableText(absl::string_view text);

inline constexpr int64_t kProbedImages = 64;

// The sizes of the records that UsualImageShape looks at, with its errors.
absl::StatusOr<std::vector<SampleShape>> ProbeImageShapes(const Dataset& images);

// The size that images get if the job names none, from the headers of up to 64 evenly spaced
// records: their common size if they agree and have at most 1024 pixels a side, else the most
// frequent size if it has at most 256, else 224 x 224. Bad records are passed over. kDataLoss: all
// are bad; other errors of Dataset::Read.
absl::StatusOr<SampleShape> UsualImageShape(const Dataset& images);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_FOUND_DATA_H_
