// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <vector>
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "core/spec/keeping.h"
#include "core/spec/script_rules.h"
#include "core/status.h"
#include "files/retention.h"
#include "ggctl/client/delivery.h"
#include "ggctl/client/script_files_pull.h"
#include "ggctl/client/transfers.h"
#include "ggctl/commands/job_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/script_job.h"
#include "platform/file.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/json/documents.h"

namespace gg {
namespace {

std::string WhyNoModel(const gossipgrad::v1::Job& job) {
  const gossipgrad::v1::ModelSpec& model = job.spec().model();
  if (model.output().empty()) {
    return job.spec().script().ddp()
               ? "name the file that the program saves, with --set model.output=FILE"
               : "its spec.model.output is empty";
  }
  if (job.state() != gossipgrad::v1::JOB_STATE_SUCCEEDED && job.spec().script().ddp()) {
    return absl::StrCat("it is ", StateName(job.state()), ": ", job.reason(),
                        job.checkpoints().empty() || !job.spec().checkpoint().upload()
                            ? ""
                            : "; `ggctl checkpoint pull` gets its last save");
  }
  if (job.state() != gossipgrad::v1::JOB_STATE_SUCCEEDED) {
    return absl::StrCat("it is ", StateName(job.state()),
                        job.state() == gossipgrad::v1::JOB_STATE_FAILED
                            ? "; if it had finished training, its upload may be under way"
                            : "",
                        job.checkpoints().empty()
                            ? ""
                            : "; `ggctl checkpoint export` gives the weights of a checkpoint");
  }
  const auto failure =
      std::find_if(job.events().rbegin(), job.events().rend(),
                   [](const auto& event) { return event.reason() == "UploadFailed"; });
  if (failure != job.events().rend()) return failure->message();
  return model.output() == kWrittenFilesOutput
             ? "its program has written no files in its directory"
             : absl::StrCat("it is in ", model.output(), " on the worker of rank 0");
}

// Returns them by rank. A packed model does not name its shards, so those of the last start count.
std::vector<Artifact> ShardsOf(const Artifact& model, std::vector<Artifact> stored,
                               uint32_t restarts) {
  const std::string prefix = absl::StrCat(kShardPrefix, restarts, ".");
  std::erase_if(stored, [&](const Artifact& each) {
    return IsListed(model) ? std::ranges::count(model.shards(), each.name()) == 0
                           : !each.name().starts_with(prefix);
  });
  std::ranges::sort(
      stored, {}, [](const Artifact& each) { return std::pair(each.name().size(), each.name()); });
  return stored;
}

// Returns why the stored output lacks files, or "".
std::string WhyIncomplete(const gossipgrad::v1::Job& job, const Artifact& model,
                          const std::vector<Artifact>& stored) {
  if (const size_t missing = MissingShards(model, stored).size(); missing > 0) {
    return absl::StrCat("the output is incomplete: ", missing, " of its ", model.shards_size() + 1,
                        " workers", missing == 1 ? " has" : " have", " not uploaded yet");
  }
  const bool has_lost_shard = std::ranges::any_of(job.events(), [](const auto& event) {
    return event.reason() == "UploadFailed" &&
           event.message().find("this machine's files") != std::string::npos;
  });
  return has_lost_shard && !IsListed(model)
             ? "the output is incomplete: a worker could not upload its files"
             : "";
}

absl::Status PullModelOf(Session& session, const std::string& name, const std::string& out,
                         bool takes_incomplete) {
  JobClient client = session.Client();
  auto job = client.GetBrief(name);
  if (!job.ok()) return AboutJob(&client, name, job.status());
  GG_RETURN_IF_ERROR(AwaitDeliveryForPull(session, client, *job));
  FileClient files(TransferOptions(session, client));
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> artifacts, files.List(job->id()));
  const auto model = std::ranges::find(artifacts, kModelArtifact, &Artifact::name);
  const JobSpec spec = FromProto(job->spec());
  std::filesystem::path path = out;
  if (model == artifacts.end()) {
    GG_RETURN_IF_ERROR(PullScriptFiles(session, files, spec, artifacts,
                                       HasFileEnding(out) ? path.parent_path() : path,
                                       /*has_output=*/false));
    return absl::FailedPreconditionError(absl::StrCat("the coordinator has no model of job/",
                                                      job->spec().name(), ": ", WhyNoModel(*job)));
  }
  const std::string gap = WhyIncomplete(*job, *model, artifacts);
  if (!gap.empty() && !takes_incomplete) {
    return absl::FailedPreconditionError(
        absl::StrCat(gap, ". See `ggctl logs ", job->spec().name(),
                     " --events` and try again, or take the rest with --incomplete"));
  }
  const std::filesystem::path own = spec.model.output == kWrittenFilesOutput
                                        ? spec.name + "-files"
                                        : OwnFilesOf(*model)[0].name();
  if (std::error_code none; !path.has_filename() || std::filesystem::is_directory(path, none)) {
    path /= own;
    if (!model->is_directory() && std::filesystem::exists(path, none))
      return absl::AlreadyExistsError(path.string() +
                                      " exists: name a file with --out, which is overwritten");
  } else if (!model->is_directory() && path.extension() != own.extension()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--out ", out, ": the model is ", own.string(), "; keep its extension"));
  }
  if (path.has_parent_path()) GG_RETURN_IF_ERROR(platform::MakeFolder(path.parent_path()));
  const bool is_final = job->state() == gossipgrad::v1::JOB_STATE_SUCCEEDED || model->is_final();
  if (!gap.empty()) {
    session.Warn(gap);
  } else if (!is_final) {
    session.Warn("the job has not succeeded, so its files may be incomplete");
  }
  for (const std::string& warning : ScriptWarnings(*job)) session.Warn(warning);
  GG_RETURN_IF_ERROR(
      PullModel(session, client, *model, path, ShardsOf(*model, artifacts, job->restarts())));
  GG_RETURN_IF_ERROR(PullScriptFiles(session, files, spec, artifacts,
                                     model->is_directory() ? path : path.parent_path(),
                                     model->is_directory()));
  // After an error, the coordinator merely keeps the job longer.
  if (gap.empty() && is_final) files.NotePull(*model).IgnoreError();
  return absl::OkStatus();
}

}  // namespace

Action AddModelPull(CLI::App& app) {
  struct Options {
    std::string job, out;
    bool incomplete = false;
  };
  auto options = std::make_shared<Options>();
  AddJobOption(app, &options->job);
  app.add_option("-o,--out", options->out, "File or directory; default: the model's own name, here")
      ->check(RefuseEmpty);
  app.add_flag("--incomplete", options->incomplete,
               "Also if some workers' files of a directory are missing");
  return [options](Session& session) {
    const absl::Status pulled =
        PullModelOf(session, BareName(options->job), options->out, options->incomplete);
    return pulled.ok() ? ExitCode::kOk : session.Fail(pulled);
  };
}

}  // namespace gg
