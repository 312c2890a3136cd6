// SPDX-License-Identifier: Apache-2.0
#include "worker/script/replica/script_replica.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/descriptor.h"
#include "core/status.h"
#include "platform/file.h"

namespace gg {

absl::Status ScriptReplica::Fetch(ConstFlat values, bool writes) {
  const auto begin = static_cast<size_t>(values.data() - memory_);
  return script_
      .Call({"fetch", {{"begin", begin}, {"end", begin + values.size()}, {"writes", writes}}})
      .status();
}

absl::StatusOr<bool> ScriptReplica::WeightsAreFinite() {
  const absl::StatusOr<std::string> finite = script_.GetState("finite");
  if (!finite.ok()) return finite.status();
  return absl::StartsWith(*finite, "1");
}

absl::StatusOr<std::string> ScriptReplica::Divergence() {
  GG_ASSIGN_OR_RETURN(const std::string finite, script_.GetState("finite"));
  if (finite == "1") return "";
  if (!absl::StartsWith(finite, "1 ")) return "are not finite";
  return absl::StrCat("have exploded, to ", finite.substr(2));
}

absl::StatusOr<uint64_t> ScriptReplica::BytesOf(const char* what) {
  GG_ASSIGN_OR_RETURN(ScriptFrame reply, script_.Call({"measure", {{"what", what}}}));
  const nlohmann::json& bytes = reply.keys["bytes"];
  if (!bytes.is_number_unsigned())
    return ProtocolViolation("it did not give the size of its state");
  return bytes.get<uint64_t>();
}

absl::StatusOr<std::shared_ptr<SpillFile>> ScriptReplica::Save(const char* what, size_t more) {
  GG_ASSIGN_OR_RETURN(const uint64_t bytes, BytesOf(what));
  // Room for the copy in the checkpoint or output too.
  GG_ASSIGN_OR_RETURN(std::shared_ptr<SpillFile> file, SpillFile::Create(directories_, 2 * bytes));
  const absl::Status saved = script_.Call({"save", {{"what", what}}}, file->descriptor()).status();
  if (absl::IsInvalidArgument(saved)) {
    return absl::ResourceExhaustedError(absl::StrCat("the script cannot write ", bytes,
                                                     " bytes of state to ", file->directory(), ": ",
                                                     saved.message()));
  }
  GG_RETURN_IF_ERROR(saved);
  GG_RETURN_IF_ERROR(file->Map(more));
  return file;
}

absl::Status ScriptReplica::Load(const char* what, int descriptor, bool check_only) {
  return script_.Call({"load", {{"what", what}, {"check", check_only}}}, descriptor).status();
}

absl::Status ScriptReplica::LoadFile(const char* what, const std::string& path, bool check_only) {
  const Descriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return absl::NotFoundError(absl::StrCat(path, ": ", std::strerror(errno)));
  return Annotate(Load(what, file.get(), check_only), path);
}

absl::Status ScriptReplica::KeepOutput(bool is_writer) {
  output_ = nullptr;
  GG_ASSIGN_OR_RETURN(whole_bytes_, BytesOf("whole"));
  GG_ASSIGN_OR_RETURN(output_, Save(is_writer ? "whole" : "spare"));
  return absl::OkStatus();
}

absl::Status ScriptReplica::WriteOutput(const std::string& path) {
  const auto write = [this](const std::string& to) {
    return platform::FillFile(
        to, 0666, [this](platform::AppendToFile append) { return output_->Read(append); });
  };
  if (output_->bytes().size() >= whole_bytes_) return write(path);
  if (struct stat file = {}; stat(path.c_str(), &file) == 0 &&
                             static_cast<uint64_t>(file.st_size) == whole_bytes_ &&
                             absl::TimeFromTimespec(file.st_mtim) >= began_)
    return absl::OkStatus();
  std::filesystem::path other = path;
  other.replace_extension(absl::StrCat("trained", other.extension().string()));
  GG_RETURN_IF_ERROR(write(other.string()));
  return absl::FailedPreconditionError(
      absl::StrCat("rank 0 was lost with the only file of the whole model. All but its frozen "
                   "parameters are in ",
                   other.string(), ": load that over the pretrained model, with strict=False"));
}

}  // namespace gg
