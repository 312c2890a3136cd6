// SPDX-License-Identifier: Apache-2.0
//
// What a job's network says about the job: whether it has the parameters that the job names; of a file of one's own (spec.model.file)
// also whether it can be read and trained, and whether it goes with the data, as far as the job or `facts` say what those are. Workers find the
// same later, and the rest.
// Thread-safety: pure functions but for the file.
#ifndef GOSSIPGRAD_GGCTL_CHECKS_MODEL_CHECKS_H_
#define GOSSIPGRAD_GGCTL_CHECKS_MODEL_CHECKS_H_

#include <optional>

#include "core/spec/job_spec.h"
#include "ggctl/data/checks.h"
#include "ggctl/jobfile/job_file.h"

namespace gg {

// Fills spec.model.checksum where it is empty. `must_be_here`: all workers run on this machine, so that a file that is not here
// is an error; else it may be on theirs.
void CheckModelFile(bool must_be_here, JobSpec& spec, Findings& found,
                    const std::optional<DataFacts>& facts = std::nullopt);

// Of a job with a network of the zoo: whether what it says of single parameters is about any, and whether the samples are large enough.
void CheckZooModel(const JobSpec& spec, Findings& found, const std::optional<DataFacts>& facts);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CHECKS_MODEL_CHECKS_H_
