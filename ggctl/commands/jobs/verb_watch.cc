// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>

#include "absl/strings/str_cat.h"
#include "ggctl/client/follow.h"
#include "ggctl/commands/job_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/output.h"

namespace gg {

Action AddWatch(CLI::App& app) {
  struct Options {
    std::string name, output;
  };
  auto options = std::make_shared<Options>();
  AddJobOption(app, &options->name);
  AddOutput(app, &options->output,
            {{"name", "job/NAME, once the job has finished"},
             {"json", "the job as last seen, as one JSON document"},
             kYamlForm});
  return [options](Session& session) {
    Signals signals;
    JobClient client = session.Client();
    gossipgrad::v1::Job job;
    const ExitCode code =
        FollowJob(session, &signals, &client, BareName(options->name), FollowOptions(), &job);
    TellFailure(session, job);
    if (IsDocument(options->output)) {
      if (!job.id().empty()) WriteDocument(session, JobToJson(job), options->output);
    } else if (IsFinal(job.state())) {
      session.Print(options->output == "name" ? absl::StrCat("job/", job.spec().name(), "\n")
                                              : Summary(job));
    }
    return code;
  };
}

}  // namespace gg
