// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/changed_job.h"

#include "absl/strings/str_cat.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/output.h"

namespace gg {

void ShowChanged(Session& session, const gossipgrad::v1::Job& job, const std::string& what,
                 const std::string& output) {
  const std::string name = absl::StrCat("job/", job.spec().name());
  if (IsDocument(output)) {
    WriteDocument(session, JobToJson(job), output);
  } else if (output == "name") {
    session.PrintLine(name);
  } else if (!what.empty()) {
    session.PrintLine(absl::StrCat(name, " ", what));
  }
}

}  // namespace gg
