// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/transfers.h"

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "files/archive.h"
#include "files/download.h"
#include "ggctl/cluster/temp_folder.h"
#include "ggctl/output/format.h"
#include "ggctl/output/out_file.h"

namespace gg {

FileClientOptions TransferOptions(Session& session, const JobClient& client) {
  // Long enough for a restart of the coordinator.
  FileClientOptions options{.coordinator = client.server(),
                            .tls = *client.tls(),
                            .timeout = std::max(session.request_timeout, absl::Minutes(1))};
  options.progress = [&session, shown = RealClock().Now()](uint64_t done, uint64_t bytes) mutable {
    if (RealClock().Now() < shown + absl::Seconds(10)) return;
    shown = RealClock().Now();
    session.Hint(absl::StrCat("  ", FormatBytes(static_cast<double>(done)), " of ",
                              FormatBytes(static_cast<double>(bytes))));
  };
  options.warn = [&session](const absl::Status& why) { session.Warn(std::string(why.message())); };
  return options;
}

absl::StatusOr<PackedDirectory> PackDirectory(const std::string& directory) {
  PackedDirectory packed;
  GG_ASSIGN_OR_RETURN(packed.selection, SelectFiles(directory));
  std::error_code none;
  packed.source = std::filesystem::absolute(directory + "/", none).lexically_normal();
  GG_ASSIGN_OR_RETURN(const std::string parent, TempFolder::Parent());
  GG_ASSIGN_OR_RETURN(const auto temporary, TempFolder::Make(parent));
  const std::string path = temporary->path() + "/archive";
  GG_RETURN_IF_ERROR(PackArchive(directory, packed.selection.paths, path));
  GG_ASSIGN_OR_RETURN(packed.archive, ArtifactReader::Open({path}));
  GG_ASSIGN_OR_RETURN(packed.sha256, packed.archive.Hash());
  return packed;
}

absl::Status CheckScriptIsPacked(const ScriptSpec& script, const PackedDirectory& packed) {
  const std::string& program = script.command.front();
  if (program.ends_with(".py") && !absl::StrContains(program, '/'))
    return absl::InvalidArgumentError("name the interpreter: python " + program);
  if (std::filesystem::path(script.directory).is_absolute()) {
    return absl::InvalidArgumentError(
        "with --upload, spec.script.directory counts from the uploaded directory: make it "
        "relative, or remove it");
  }
  const auto word = std::find_if(script.command.begin() + 1, script.command.end(),
                                 [](const std::string& one) { return !one.starts_with('-'); });
  if (word == script.command.end() || !word->ends_with(".py") || absl::StrContains(*word, ' '))
    return absl::OkStatus();
  const std::filesystem::path path =
      (std::filesystem::path(script.directory) / *word).lexically_normal();
  if (path.string().starts_with(packed.source)) {
    return absl::InvalidArgumentError(absl::StrCat(*word, " is a path on this machine: write ",
                                                   path.string().substr(packed.source.size())));
  }
  if (path.is_absolute() || std::ranges::count(packed.selection.paths, path.string()) > 0)
    return absl::OkStatus();
  if (std::ranges::count(packed.selection.secrets, path.string()) > 0) {
    return absl::InvalidArgumentError(path.string() +
                                      " holds a private key or a join token, so it is not "
                                      "uploaded: remove that, or pass it with --secret");
  }
  return absl::InvalidArgumentError(
      absl::StrCat(path.string(),
                   " is not among the uploaded files: the command runs inside the directory of "
                   "--upload, and ignored files stay here"));
}

absl::Status PullModel(Session& session, const JobClient& client, const Artifact& model,
                       const std::string& path, const std::vector<Artifact>& shards) {
  const std::filesystem::path place = std::filesystem::path(".") / path;
  FileClient files(TransferOptions(session, client));
  uint64_t bytes = 0;
  if (model.is_directory()) {
    if (std::error_code ignored; std::filesystem::exists(place, ignored))
      return absl::AlreadyExistsError(place.lexically_normal().string() +
                                      " exists: name a new directory with --out");
    std::vector<Artifact> parts = shards;
    parts.insert(parts.begin(), model);
    GG_ASSIGN_OR_RETURN(const MergedFiles written, DownloadDirectory(files, parts, place));
    for (const auto& [name, file] : written) bytes += file.entry.bytes();
  } else {
    GG_RETURN_IF_ERROR(CheckOutFile(path));
    GG_RETURN_IF_ERROR(DownloadFiles(files, model, place.parent_path(), place.filename()));
    bytes = IsListed(model) ? model.listed_bytes() : BytesOf(model);
  }
  session.PrintLine(
      absl::StrCat("Wrote ", path, ": the final model, ", FormatBytes(static_cast<double>(bytes))));
  return absl::OkStatus();
}

}  // namespace gg
