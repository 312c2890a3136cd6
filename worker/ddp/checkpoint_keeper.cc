// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/checkpoint_keeper.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "platform/pause.h"
#include "worker/elastic/all_gather.h"

namespace gg {
namespace {

constexpr absl::Duration kLookInterval = absl::Milliseconds(50);
constexpr int kPausePerLook = 100;  // Times what a listing has taken.
constexpr absl::Duration kUploadRetry = absl::Seconds(20);
// What a member tells the others.
constexpr char kSaving[] = "saving";
constexpr char kChanged[] = "changed";

}  // namespace

CheckpointKeeper::CheckpointKeeper(const DdpRequest& job, ProgramFiles::Options files,
                                   std::function<void(const absl::Status&)> warn)
    : job_(job), warn_(std::move(warn)) {
  files.client.may_continue = [this] { return MayContinue(); };
  files_.emplace(std::move(files));
}

CheckpointKeeper::~CheckpointKeeper() {
  is_ending_ = true;
  if (thread_.joinable()) thread_.join();
}

absl::Status CheckpointKeeper::MayContinue() const {
  return is_ending_ ? absl::CancelledError("the program has ended") : job_.orders.stop();
}

absl::Status CheckpointKeeper::Pause(absl::Duration time) const {
  for (; time > absl::ZeroDuration() && MayContinue().ok(); time -= kLookInterval)
    PauseFor(kLookInterval);
  return MayContinue();
}

// A member may transfer for any time. Its transfers have deadlines, and its lease ends this wait.
absl::StatusOr<std::vector<std::string>> CheckpointKeeper::Tell(std::string own) {
  if (here_.group == nullptr) return std::vector{std::move(own)};
  here_.group->Expire(Channel::kTrade, ++pass_);
  return AllGather(*here_.group, RealClock(), pass_, std::move(own), absl::Hours(24),
                   [this] { return MayContinue(); });
}

absl::Status CheckpointKeeper::Restore() {
  for (;;) {  // An upload of the last start may end between two members' downloads.
    GG_ASSIGN_OR_RETURN(const CheckpointId id, files_->Restore());
    GG_ASSIGN_OR_RETURN(const std::vector<std::string> all, Tell(NameOf(id)));
    if (std::ranges::count(all, NameOf(id)) < std::ssize(all)) continue;
    number_ = id.number;
    if (number_ > 0)
      job_.parts.log->Info("checkpoint restored",
                           {{"job", job_.assign.job_id()}, {"name", NameOf(id)}});
    return absl::OkStatus();
  }
}

absl::Status CheckpointKeeper::Start() {
  GG_ASSIGN_OR_RETURN(restored_, files_->List());
  stored_ = WithoutLogs(restored_);
  thread_ = std::thread([this] { Run(); });
  return absl::OkStatus();
}

void CheckpointKeeper::Run() {
  absl::Status status;
  while (status.ok()) status = LookOnce();
  // A member leaves when its program ends, and then no more steps follow.
  Pause(kUploadRetry).IgnoreError();
  for (const uint64_t steps = steps_; Pause(kUploadRetry).ok();) {
    if (steps_ > steps) return WarnOnce(status);
  }
}

absl::Status CheckpointKeeper::LookOnce() {
  const absl::Time began = RealClock().Now();
  const uint64_t steps = steps_;
  const absl::StatusOr<FileTree> tree = files_->List();
  if (!tree.ok() && !absl::IsNotFound(tree.status())) WarnOnce(tree.status());
  const FileTree saved = WithoutLogs(tree.value_or(FileTree()));
  const bool is_new = !stored_.has_value() || (saved != *stored_ && !saved.empty());
  const auto open = std::ranges::find_if(
      saved, [&](const auto& file) { return is_new && files_->HasWriter(file.first); });
  const bool is_complete =
      watch_.Observe(saved, open == saved.end() ? "" : open->first, steps, began) && tree.ok();
  if (!watch_.restless_file().empty()) {
    WarnOnce(absl::FailedPreconditionError(
        watch_.restless_file() +
        " is written all the time: keep it outside spec.checkpoint.folder, or save less often"));
  }
  const absl::Duration took = RealClock().Now() - began;
  GG_ASSIGN_OR_RETURN(const std::vector<std::string> all, Tell(!is_complete ? kSaving
                                                               : is_new     ? kChanged
                                                                            : ""));
  if (std::ranges::count(all, kSaving) == 0 && std::ranges::count(all, kChanged) > 0)
    GG_RETURN_IF_ERROR(Store(*tree));
  return Pause(std::clamp(kPausePerLook * took, kLookInterval, absl::Seconds(2)));
}

absl::Status CheckpointKeeper::Store(const FileTree& tree) {
  const absl::StatusOr<ArtifactReader> copy = files_->Pack(here_.rank, tree, restored_);
  const absl::StatusOr<FileTree> after = files_->List();
  const bool is_unchanged = after.ok() && WithoutLogs(*after) == WithoutLogs(tree);
  GG_ASSIGN_OR_RETURN(const std::vector<std::string> all,
                      Tell(is_unchanged && copy.ok() ? "" : kSaving));
  absl::Status status = is_unchanged ? copy.status() : absl::OkStatus();
  if (std::ranges::count(all, kSaving) == 0) {
    const CheckpointId id{++number_, here_.view.number};
    status = files_->Upload({id, here_.rank, here_.view.size()}, *copy);
    stored_.reset();
    if (status.ok()) {
      stored_ = WithoutLogs(tree);
      has_warned_ = false;
      Report(id, copy->bytes());
    }
  }
  if (status.ok()) return status;
  WarnOnce(status);
  return Pause(kUploadRetry);
}

void CheckpointKeeper::Report(const CheckpointId& id, uint64_t bytes) const {
  gossipgrad::v1::WorkerMessage message;
  gossipgrad::v1::Checkpointed& report = *message.mutable_checkpointed();
  report.set_job_id(job_.assign.job_id());
  report.set_view(id.view);
  report.set_name(NameOf(id));
  report.set_step(steps_);
  report.set_bytes(bytes);
  report.set_workers(static_cast<uint32_t>(here_.view.size()));
  job_.parts.send(std::move(message));
}

void CheckpointKeeper::WarnOnce(const absl::Status& why) {
  if (MayContinue().ok() && !std::exchange(has_warned_, true))
    warn_(
        Annotate(why, "the program's checkpoint is not uploaded, so a restart would not have it"));
}

}  // namespace gg
