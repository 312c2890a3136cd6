// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/program_saves.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "files/download.h"
#include "ggctl/client/transfers.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

std::string SaveName(const std::vector<Artifact>& parts) {
  return parts.empty() ? "" : NameOf(ParsePartName(parts[0].name())->id);
}

std::string UnconfirmedNote(const std::string& job_name) {
  return absl::StrCat(
      "the coordinator has an unconfirmed last save, which may be incomplete: `ggctl checkpoint "
      "pull ",
      job_name, " --unconfirmed`");
}

// Returns the newest directory of an earlier pull, if there is one.
std::vector<std::filesystem::path> LastPullIn(const std::string& directory) {
  std::vector<std::filesystem::path> pulls = ChildrenOf(directory);
  std::erase_if(pulls, [](const auto& path) {
    return !ParseCheckpointName(path.filename().string()).has_value();
  });
  return pulls.empty() ? pulls : std::vector{std::ranges::max(pulls)};
}

std::string WhereSavesStay(const v1::Job& job) {
  const std::string& directory = job.spec().checkpoint().folder();
  return absl::StrCat("job/", job.spec().name(), " does not upload its saves; they stay ",
                      directory.empty() ? "where its program writes them"
                                        : absl::StrCat("in ", directory, " on its workers"));
}

}  // namespace

absl::StatusOr<ChosenSave> ChooseSave(const std::string& job_name,
                                      const std::vector<Artifact>& artifacts,
                                      const SaveRequest& request) {
  const std::vector<Artifact> whole = NewestWholeParts(artifacts);
  const std::vector<Artifact> unconfirmed = NewestUnconfirmedParts(artifacts);
  const bool takes_whole = !request.unconfirmed && !whole.empty();
  ChosenSave save;
  save.parts = takes_whole ? whole : unconfirmed;
  if (save.parts.empty()) {
    return absl::FailedPreconditionError(absl::StrCat("the coordinator has no ",
                                                      request.unconfirmed ? "unconfirmed " : "",
                                                      "checkpoint of job/", job_name));
  }
  save.name = SaveName(save.parts) + (takes_whole ? "" : "-unconfirmed");
  if (!request.name.empty() && request.name != save.name && request.name != SaveName(save.parts))
    return absl::FailedPreconditionError("the coordinator has only the newest one, " + save.name);
  if (takes_whole) {
    if (!unconfirmed.empty()) save.warning = UnconfirmedNote(job_name);
    return save;
  }
  save.warning = absl::StrCat(whole.empty() ? "the job has no whole checkpoint, and " : "",
                              "this save is unconfirmed: the program may not have completed it");
  const int workers = ParsePartName(save.parts[0].name())->size;
  if (const auto missing = workers - std::ssize(save.parts); missing > 0)
    absl::StrAppend(&save.warning, "; the files of ", missing, " of ", workers,
                    " workers are missing");
  return save;
}

absl::Status PullProgramSave(Session& session, const JobClient& client, const v1::Job& job,
                             const SaveRequest& request, const std::string& out) {
  if (!job.spec().checkpoint().upload()) return absl::FailedPreconditionError(WhereSavesStay(job));
  FileClient files(TransferOptions(session, client));
  GG_ASSIGN_OR_RETURN(const std::vector<Artifact> artifacts, files.List(job.id()));
  GG_ASSIGN_OR_RETURN(const ChosenSave save, ChooseSave(job.spec().name(), artifacts, request));
  const std::string place = std::filesystem::path(out) / save.name;
  if (std::error_code ignored; std::filesystem::exists(place, ignored))
    return absl::FailedPreconditionError(place + " exists: remove it, or choose another --out");
  GG_RETURN_IF_ERROR(DownloadDirectory(files, save.parts, place, LastPullIn(out)).status());
  if (!save.warning.empty()) session.Warn(save.warning);
  session.PrintLine("Downloaded the program's files to " + place);
  return absl::OkStatus();
}

void HintProgramSaves(Session& session, const v1::Job& job) {
  if (!job.spec().checkpoint().upload()) return session.Hint(WhereSavesStay(job));
  session.Hint("the coordinator keeps only the newest whole one");
  JobClient client = session.Client();
  if (!client.GetBrief(job.id()).ok()) return;  // TransferOptions needs a client that has called.
  // An observer may not list files.
  const auto artifacts = FileClient(TransferOptions(session, client)).List(job.id());
  if (!artifacts.ok()) return;
  // The job's own list may be older than a restored bucket.
  if (const std::string whole = SaveName(NewestWholeParts(*artifacts)); !whole.empty()) {
    session.Hint("that is " + whole);
  } else if (std::ranges::any_of(*artifacts, &Artifact::is_final)) {
    session.Hint("it has none; a model takes their place when room is short");
  }
  if (!NewestUnconfirmedParts(*artifacts).empty()) session.Hint(UnconfirmedNote(job.spec().name()));
}

}  // namespace gg
