// SPDX-License-Identifier: Apache-2.0
//
// Whether a job's data will load, as far as this machine can tell within seconds.
// Thread-safety: a DataChecker is thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_DATA_CHECKS_H_
#define GOSSIPGRAD_GGCTL_DATA_CHECKS_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "core/spec/job_spec.h"
#include "core/spec/validate.h"
#include "worker/data/dataset.h"

namespace gg {

enum class DataCheck {
  kRun,       // the workers run here: absent data is an error, and URLs are fetched
  kValidate,  // absent data and URLs get a warning; problems of local files are errors
  kSubmit,    // workers have their own files: absent data is fine, and problems are warnings
};

// What the data asks of the model.
struct DataFacts {
  SampleShape input;
  int64_t outputs = 0;  // classes, or targets
  bool binding = true;  // false: of local files, which may differ from those of the workers
};

struct DataFindings {
  std::vector<FieldError> errors, warnings;
  std::optional<DataFacts> facts;  // none: the data was not opened
};

// Remembers its last answer, because `ggctl compare` asks once for each algorithm.
class DataChecker {
 public:
  // `job` is valid (core/spec/validate.h). The result lasts until the next call.
  const DataFindings& Check(const JobSpec& job, DataCheck mode);

 private:
  std::optional<JobSpec> job_;
  DataCheck mode_ = DataCheck::kRun;
  DataFindings findings_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_CHECKS_H_
