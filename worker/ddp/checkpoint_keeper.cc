// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/checkpoint_keeper.h"

#include <algorithm>
#include <future>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "platform/pause.h"
#include "worker/ddp/ddp_reports.h"

namespace gg {
namespace {

constexpr absl::Duration kLookInterval = absl::Milliseconds(50);
constexpr absl::Duration kMaxLookInterval = absl::Seconds(2);
constexpr int kPausePerLook = 100;    // Times what a listing has taken.
constexpr int kMinPausePerLook = 20;  // The job's directory may hold a large data set.
constexpr int kFreshLooks = 3;        // After so many, the other members' bits are fresh too.
constexpr absl::Duration kUploadRetry = absl::Seconds(20);
constexpr int kPausePerCapture = 5;  // After a failed upload, times what its copy has taken.
constexpr absl::Duration kMemberSilence = absl::Seconds(10);  // Once the job is stopping.
constexpr absl::Duration kFirstSaveTime = absl::Minutes(30);
// When all programs have ended, one round tells of rank 0's last renames, and the next of their result.
constexpr int kClosingRounds = 2;

// The restored save may have been the sum of several, so a file that one machine writes alone can
// wait for the next whole save.
void ExpectSameWriters(const std::vector<FileTree>& by_rank, SaveLedger& ledger) {
  std::map<int, SaveTally> tallies;
  std::set<int> writers;
  for (int rank = 0; rank < std::ssize(by_rank); ++rank) {
    tallies[rank] = TallyOf(WithoutOutput(WithoutLogs(by_rank[rank])), 0, 1);
    if (!tallies[rank].empty()) writers.insert(rank);
  }
  for (const auto& [rank, tally] : tallies) {
    for (const auto& [shape, count] : tally) ledger.ExpectBeside(shape, rank, writers);
  }
}

}  // namespace

CheckpointKeeper::CheckpointKeeper(const DdpRequest& job, ProgramFiles::Options files,
                                   const AgreedWorld& world, int processes,
                                   std::function<bool()> is_out_of_time)
    : job_(job),
      first_rank_(world.world.first_rank),
      processes_(processes),
      is_out_of_time_(std::move(is_out_of_time)),
      rounds_(here_.group.get()) {
  files.client.may_continue = [this] { return MayContinue(); };
  files.client.yields = [this, yields = files.client.yields] { return !IsStopping() && yields(); };
  files_.emplace(std::move(files));
}

CheckpointKeeper::~CheckpointKeeper() {
  is_abandoned_ = true;
  if (thread_.joinable()) thread_.join();
}

bool CheckpointKeeper::IsStopping() const {
  return !job_.orders.stop().ok();
}

absl::Status CheckpointKeeper::MayContinue() const {
  if (is_abandoned_) return absl::CancelledError("the program has ended");
  return has_started_ ? absl::OkStatus() : job_.orders.stop();
}

absl::Status CheckpointKeeper::Restore() {
  // The job may skip its newest saves, but it gives none of their numbers to another.
  const uint64_t newest =
      ParseCheckpointName(job_.assign.newest_checkpoint()).value_or(CheckpointId()).number;
  may_warn_of_no_save_ = newest == 0 && files_->names_path();
  if (!uploads_) {
    number_ = newest;
    has_restored_ = newest > 0;
    restored_name_ = job_.assign.newest_checkpoint();
    return absl::OkStatus();
  }
  for (;;) {  // An upload of the last start may end between two members' downloads.
    GG_ASSIGN_OR_RETURN(const ProgramFiles::Restored restored,
                        files_->Restore(here_.view.size() == 1));
    const std::string name = NameOf(restored.id);
    const std::string own = absl::StrCat(name, " ", newest);
    GG_ASSIGN_OR_RETURN(const std::vector<std::string> all,
                        rounds_.Gather(own, [this] { return MayContinue(); }));
    number_ = restored.id.number;
    bool are_equal = true;
    for (const std::string& words : all) {
      const std::pair<std::string, std::string> said = absl::StrSplit(words, ' ');
      are_equal &= said.first == name;
      if (uint64_t number = 0; absl::SimpleAtoi(said.second, &number))
        number_ = std::max(number_, number);
    }
    if (!are_equal) continue;
    has_restored_ = restored.id.number > 0;
    if (!has_restored_) return absl::OkStatus();
    restored_name_ = name;
    LearnWriters(restored);
    job_.parts.log->Info("checkpoint restored", {{"job", job_.assign.job_id()}, {"name", name}});
    return absl::OkStatus();
  }
}

void CheckpointKeeper::LearnWriters(const ProgramFiles::Restored& restored) {
  FileTree of_others;
  std::map<std::string, size_t> writers;  // By shape.
  for (size_t rank = 0; rank < restored.written.size(); ++rank) {
    const FileTree saved = WithoutLogs(restored.written[rank]);
    if (rank > 0) of_others.insert(saved.begin(), saved.end());
    for (const auto& [shape, count] : TallyOf(saved, 0, 1)) ++writers[shape];
  }
  for (const auto& [shape, count] : writers) {
    if (count > 1 && count == restored.written.size()) ledger_.Expect(shape, here_.view.size());
  }
  if (std::ssize(restored.written) == here_.view.size())
    ExpectSameWriters(restored.written, ledger_);
  const FileTree own =
      WithoutOutput(here_.rank == 0 ? WithoutLogs(restored.written.front()) : of_others);
  forms_.Learn(own, processes_);
  had_part_ = !own.empty();
  knows_writers_ = true;
  others_write_ = !of_others.empty();
}

absl::Status CheckpointKeeper::Start() {
  GG_ASSIGN_OR_RETURN(restored_, files_->List());
  whole_ = WithoutLogs(restored_);
  before_last_save_ = whole_;
  counted_ = whole_;
  tallied_ = whole_;
  delivered_ = WithoutOutput(whole_);
  rotation_ = Rotation(here_.rank == 0, restored_);
  if (uploads_ && here_.view.size() > 1) replay_.emplace(*files_, here_.rank == 0, whole_);
  if (!uploads_) forms_.Learn(whole_, 1);
  if (has_restored_) {
    FileTree on_disk;
    for (const auto& [listed, stamp] : delivered_) on_disk[files_->SourceOf(listed)] = stamp;
    opens_.emplace(on_disk);
    restored_bytes_ = BytesOf(delivered_);
  }
  has_started_ = true;
  thread_ = std::thread([this] { Run(); });
  return absl::OkStatus();
}

void CheckpointKeeper::DeclareWhole() {
  const absl::StatusOr<FileTree> tree = files_->List();
  MutexLock lock(&mu_);
  if (tree.ok()) declared_ = Listing{WithoutLogs(*tree), steps_};
}

std::optional<Opened> CheckpointKeeper::OpenedOfSave() {
  return opens_.has_value() ? opens_->Read() : std::nullopt;
}

std::string CheckpointKeeper::SaveWithWeights(uint64_t parameters) const {
  return restored_bytes_ >= std::max<uint64_t>(parameters, 1) ? restored_name_ : "";
}

bool CheckpointKeeper::IsSaving() const {
  const uint32_t bits = own_bits_ | any_bits_;
  return looks_since_stop_ < kFreshLooks || (bits & SaveBits::kWriting) != 0 ||
         ((SaveBits::LacksParts(bits) || !is_balanced_) && !HasFailedMember());
}

void CheckpointKeeper::Finish(ProgramEnd end, bool has_succeeded) {
  end_ = end;
  has_succeeded_ = has_succeeded;
  has_ended_ = true;
  thread_.join();
}

std::set<std::filesystem::path> CheckpointKeeper::InheritedFiles() const {
  std::set<std::filesystem::path> paths;
  for (const auto& [listed, stamp] : Inherited(seen_)) paths.insert(files_->SourceOf(listed));
  return paths;
}

void CheckpointKeeper::Look() {
  const absl::Time began = RealClock().Now();
  const bool has_ended = has_ended_;
  const bool is_stopping = IsStopping();
  const bool has_just_ended = has_ended && (own_bits_ & SaveBits::kRunning) != 0;
  if (began < next_look_ && !is_stopping && !has_just_ended) return;

  const uint64_t steps = steps_;
  if (replay_.has_value()) replay_->CollectRenames(steps > 0);
  const absl::StatusOr<FileTree> tree = files_->List();
  if (!tree.ok() && !absl::IsNotFound(tree.status())) WarnOnce(tree.status());
  const FileTree listed = WithoutLogs(tree.value_or(FileTree()));
  PathSet open;
  for (const auto& [path, stamp] : WrittenSince(whole_, listed)) {
    if (files_->HasWriter(path)) open.insert(path);
  }
  if (tree.ok() && !has_ended) logs_.Observe(listed, open, whole_, steps, began);
  const PathSet& logs = logs_.logs();
  std::erase_if(open, [&](const std::string& path) { return logs.contains(path); });
  whole_ = WithoutLogs(std::move(whole_), logs);
  const FileTree saved = WithoutLogs(listed, logs);
  if (FileTree last = seen_.saved();
      is_settled_ && !SavedSince(WithoutOutput(last), WithoutOutput(saved)).empty())
    before_last_save_ = std::move(last);
  bool is_complete =
      watch_.Observe(saved, open.empty() ? "" : *open.begin(), steps, began) && tree.ok();
  if (!watch_.restless_file().empty()) {
    WarnOnce(absl::FailedPreconditionError(
        watch_.restless_file() +
        " is written all the time: keep it outside spec.checkpoint.folder, or save less often"));
  }
  // Time that passes after the program's end says nothing about its files.
  is_settled_ = watch_.is_settled() && (is_settled_ || !has_ended);
  if (has_ended) {
    is_complete = is_complete && (own_bits_ & SaveBits::kIncomplete) == 0;
  } else {
    has_writer_ = !open.empty();
  }
  seen_ = {tree.value_or(FileTree()), watch_.saved_step(), logs};
  if (MutexLock lock(&mu_);
      declared_.has_value() && WithoutLogs(declared_->tree, logs) == saved && saved != whole_) {
    is_complete = true;
    seen_.step = declared_->step;
  }
  const bool is_at_rest = is_settled_ || is_complete;
  if (tree.ok() && replay_.has_value() && (is_at_rest || has_ended)) replay_->OnSettled(saved);
  if (tree.ok() && uploads_) rotation_.Observe(*tree, is_at_rest || (has_ended && has_succeeded_));
  is_complete_ = is_complete;
  own_bits_ = BitsOf(saved, has_ended, is_complete);
  if (is_stopping) ++looks_since_stop_;
  const absl::Duration took = RealClock().Now() - began;
  next_look_ =
      began + std::max(std::min(kPausePerLook * took, kMaxLookInterval), kMinPausePerLook * took);
}

uint32_t CheckpointKeeper::BitsOf(const FileTree& saved, bool has_ended, bool is_complete) {
  const FileTree folder = WithoutOutput(saved);
  const FileTree whole_folder = WithoutOutput(whole_);
  const bool has_saved = !HasOnlyLogged(whole_, saved);
  const SaveForm form = has_saved && !HasOnlyLogged(whole_folder, folder)
                            ? forms_.Classify(whole_folder, folder, !is_settled_ && !has_ended)
                            : SaveForm::kNone;
  // A program that has deleted all its saves may be about to write the next.
  const bool is_changed = has_saved && !saved.empty() && (!folder.empty() || whole_folder.empty());
  const bool is_unfinished =
      has_writer_ || form == SaveForm::kPartial || (form == SaveForm::kNew && !is_settled_);
  const bool awaits_retry = RealClock().Now() < next_upload_;
  uint32_t bits = 0;
  const auto set = [&bits](uint32_t bit, bool holds) { bits |= holds ? bit : 0; };
  set(SaveBits::kIncomplete, (!is_complete && !(has_ended && !has_saved)) || awaits_retry);
  set(SaveBits::kChanged, is_changed || owes_upload_);
  set(SaveBits::kSaved, form != SaveForm::kNone || (has_ended && owes_upload_));
  set(SaveBits::kChangedElsewhere, is_changed && here_.rank > 0);
  set(SaveBits::kWriting, !has_ended && !is_complete && is_unfinished);
  set(SaveBits::kUsual, !is_complete && (form == SaveForm::kUsual || form == SaveForm::kPartial));
  set(SaveBits::kSkipped, had_part_ && form == SaveForm::kNone);
  set(SaveBits::kRunning, !has_ended);
  set(SaveBits::kUnsuccessful, has_ended && (!has_succeeded_ || IsStopping()));
  set(SaveBits::kDoubtful,
      has_ended && !is_complete &&
          IsDoubtful(form == SaveForm::kNone && has_saved ? SaveForm::kNew : form, end_,
                     has_writer_));
  return bits;
}

absl::StatusOr<uint32_t> CheckpointKeeper::Tell(uint32_t bits) {
  const absl::Time began = RealClock().Now();
  const auto may_continue = [&]() -> absl::Status {
    Look();
    if (IsStopping() && RealClock().Now() - began > kMemberSilence)
      return absl::DeadlineExceededError("another worker is silent");
    return MayContinue();
  };
  GG_RETURN_IF_ERROR(MayContinue());
  if (has_ended_ && is_out_of_time_() && gave_last_word_)
    return absl::AbortedError("the other workers cannot confirm the last save");
  const bool is_running = (bits & SaveBits::kRunning) != 0;
  std::string news = rotation_.TakeNews();
  // The other programs may still be about to rename their own files.
  if (replay_.has_value() && (is_running || rounds_since_end_ > 0)) news += replay_->TakeNews();
  std::optional<FileTree> tallied;
  if (uploads_ && (is_running ? is_complete_ : rounds_since_end_ == kClosingRounds)) {
    tallied = seen_.saved();
    news += TallyToNews(TallyOf(SavedSince(counted_, *tallied), first_rank_, processes_));
  }
  GG_ASSIGN_OR_RETURN(const SaveRounds::Round round, rounds_.Combine(bits, news, may_continue));
  Hear(round.news, std::move(tallied));
  const uint32_t any = round.bits;
  gave_last_word_ = (bits & SaveBits::kRunning) == 0 && (any & SaveBits::kRunning) != 0;
  any_bits_ = any;
  others_write_ |= (any & SaveBits::kChangedElsewhere) != 0;
  knows_writers_ |= (bits & SaveBits::kChanged) != 0 && is_settled_;
  const bool has_saved_here = WithoutOutput(seen_.saved()) != delivered_;
  may_warn_of_no_save_ &= !has_saved_here && (any & SaveBits::kChangedElsewhere) == 0;
  return any;
}

void CheckpointKeeper::Hear(const std::vector<std::string>& news, std::optional<FileTree> tallied) {
  size_t at_rest = 0;
  for (size_t member = 0; member < news.size(); ++member) {
    rotation_.Apply(news[member]);
    if (const std::optional<SaveTally> tally = TallyInNews(news[member])) {
      ledger_.Count(static_cast<int>(member), *tally);
      ++at_rest;
    }
  }
  if (replay_.has_value() && replay_->Apply(news.front(), tallied_))
    next_look_ = absl::InfinitePast();
  if (!tallied.has_value()) return;
  counted_ = *tallied;
  if (at_rest < news.size()) return;
  ledger_.Balance();
  tallied_ = *std::move(tallied);
  is_balanced_ = ledger_.is_balanced();
}

absl::Status CheckpointKeeper::InBackground(const std::function<void()>& task) {
  const std::future<void> done = std::async(std::launch::async, task);
  absl::Status status;
  for (;;) {
    const bool is_busy =
        done.wait_for(absl::ToChronoMilliseconds(kLookInterval)) != std::future_status::ready;
    Look();
    uint32_t any = own_bits_ | (is_busy ? uint32_t{SaveBits::kBusy} : 0);
    if (status.ok()) {
      const absl::StatusOr<uint32_t> told = Tell(any);
      status = told.status();
      any = told.value_or(any);
    }
    if ((any & SaveBits::kBusy) == 0) return status;
    if (!is_busy) PauseFor(kLookInterval);
  }
}

void CheckpointKeeper::Run() {
  if (const absl::Status status = RunWithOthers(); !status.ok()) RunAlone(status);
}

absl::Status CheckpointKeeper::RunWithOthers() {
  const absl::Time began = RealClock().Now();
  for (;; PauseFor(kLookInterval)) {
    Look();
    const Listing listing = seen_;
    GG_ASSIGN_OR_RETURN(const uint32_t any, Tell(own_bits_));
    const auto has = [any](uint32_t bit) { return (any & bit) != 0; };
    WarnIfRenamesAreMissed();
    if (has(SaveBits::kRunning)) {
      const bool is_whole = !has(SaveBits::kIncomplete) && !has(SaveBits::kUnsuccessful) &&
                            is_balanced_ && !ledger_.MayLackFirstParts();
      if (has(SaveBits::kChanged) && is_whole) GG_RETURN_IF_ERROR(Store(listing));
      if (WithoutOutput(listing.tree).empty() && RealClock().Now() - began > kFirstSaveTime)
        WarnIfNeverSaved();
      continue;
    }
    if (uploads_ && rounds_since_end_++ < kClosingRounds) {
      next_look_ = absl::InfinitePast();
      continue;
    }
    WarnIfNeverSaved();
    const bool has_succeeded = !has(SaveBits::kUnsuccessful);
    if (has_succeeded) Remove(RotatedAway(listing.tree));
    // A job that succeeds delivers its output anyway.
    if (!has(SaveBits::kChanged) || (has_succeeded && !has(SaveBits::kSaved)))
      return absl::OkStatus();
    const bool may_be_mixed =
        has(SaveBits::kDoubtful) || SaveBits::LacksParts(any) || !is_balanced_;
    // The save of a single writer must not depend on a machine that is leaving.
    const int parts = others_write_ ? here_.view.size() : 1;
    if (here_.rank < parts) StoreLast({{}, here_.rank, parts, may_be_mixed && !has_succeeded});
    return absl::OkStatus();
  }
}

void CheckpointKeeper::RunAlone(const absl::Status& why) {
  any_bits_ = 0;
  const absl::Time began = RealClock().Now();
  for (uint64_t steps = steps_; (own_bits_ & SaveBits::kRunning) != 0; PauseFor(kLookInterval)) {
    if (is_abandoned_) return;
    Look();
    // Steps show that the member is not lost, so no restart will follow.
    const bool has_stepped = std::exchange(steps, steps_) < steps_;
    if (has_stepped && !IsStopping() && RealClock().Now() - began > kUploadRetry) WarnOnce(why);
  }
  const uint32_t own = own_bits_;
  if ((own & SaveBits::kUnsuccessful) == 0 || (own & SaveBits::kChanged) == 0) return;
  // On a shared disk, every machine sees all files.
  const bool has_all = !uploads_ || (here_.rank == 0 && knows_writers_ && !others_write_);
  StoreLast({{},
             here_.rank,
             has_all ? 1 : here_.view.size(),
             !has_all || (own & SaveBits::kDoubtful) != 0});
}

absl::Status CheckpointKeeper::Store(const Listing& listing) {
  const FileTree saved = listing.saved();
  const FileTree rotated = RotatedAway(listing.tree);
  const FileTree inherited = Inherited(listing);
  const absl::Time began = RealClock().Now();
  absl::StatusOr<LocalFiles> copy;
  bool is_unchanged = false;
  GG_RETURN_IF_ERROR(InBackground([&] {
    copy = Capture(listing.tree, rotated, inherited);
    const absl::StatusOr<FileTree> after = files_->List();
    is_unchanged = after.ok() && WithoutLogs(*after, listing.logs) == saved;
  }));
  const absl::Duration capture_time = RealClock().Now() - began;
  const uint32_t bits = own_bits_ & ~SaveBits::kIncomplete;
  GG_ASSIGN_OR_RETURN(const uint32_t any,
                      Tell(is_unchanged && copy.ok() ? bits : bits | SaveBits::kIncomplete));
  absl::Status status = is_unchanged ? copy.status() : absl::OkStatus();
  absl::Status rounds;
  if ((any & SaveBits::kIncomplete) == 0) {
    const FileTree written = WithoutOutput(WrittenSince(std::exchange(whole_, saved), saved));
    forms_.Learn(written);
    const bool is_save = (any & SaveBits::kSaved) != 0 || !uploads_;
    if (!written.empty() || (!owes_upload_ && is_save)) had_part_ = !written.empty();
    Remove(rotated);
    const CheckpointPart part{{++number_, here_.view.number}, here_.rank, here_.view.size()};
    rounds = InBackground([&] { status = Deliver(part, listing, copy); });
    if (status.ok()) delivered_ = WithoutOutput(WrittenSince(rotated, saved));
    // A member that was lost meanwhile may not have delivered its part.
    owes_upload_ = !status.ok() || (!rounds.ok() && here_.rank == 0 && !others_write_);
    if (status.ok()) warned_of_.clear();
  }
  if (!status.ok()) {
    WarnOnce(status);
    next_upload_ = RealClock().Now() + std::max(kUploadRetry, kPausePerCapture * capture_time);
  }
  next_look_ = absl::InfinitePast();
  Look();
  return rounds;
}

void CheckpointKeeper::StoreLast(CheckpointPart part) {
  if (part.is_unconfirmed && !uploads_) return;
  part.id = {++number_, here_.view.number};
  warned_of_.clear();
  if (const absl::Status status =
          Deliver(part, seen_, Capture(seen_.tree, RotatedAway(seen_.tree), Inherited(seen_)),
                  /*is_unproven=*/end_ != ProgramEnd::kOrderly);
      !status.ok())
    return WarnOnce(status);
  if (!part.is_unconfirmed || !HasUnsavedFiles()) return;
  ReportIncident(
      job_, IncidentKind::kUnconfirmed,
      absl::StrCat("the program's last save may be incomplete, so no restart takes it: `ggctl "
                   "checkpoint pull ",
                   job_.spec.name, " --unconfirmed` gets it, until the job has a newer one"));
}

FileTree CheckpointKeeper::RotatedAway(const FileTree& tree) const {
  return rotation_.LeftBehind(tree, WrittenSince(before_last_save_, WithoutLogs(tree, seen_.logs)));
}

// This deletion must not look like a save of the program.
void CheckpointKeeper::Remove(const FileTree& rotated) {
  files_->Remove(rotated);
  whole_ = WrittenSince(rotated, whole_);
  seen_.tree = WrittenSince(rotated, seen_.tree);
  watch_.Forget(rotated);
  MutexLock lock(&mu_);
  if (declared_.has_value()) declared_->tree = WrittenSince(rotated, declared_->tree);
}

FileTree CheckpointKeeper::Inherited(const Listing& listing) const {
  return replay_.has_value() ? replay_->Inherited(listing.saved()) : FileTree();
}

absl::StatusOr<LocalFiles> CheckpointKeeper::Capture(const FileTree& tree, const FileTree& rotated,
                                                     FileTree inherited) const {
  if (!uploads_) return LocalFiles();
  return files_->Capture(here_.rank, WrittenSince(rotated, tree), restored_, std::move(inherited),
                         /*may_change=*/!has_ended_);
}

absl::Status CheckpointKeeper::Deliver(const CheckpointPart& part, const Listing& listing,
                                       const absl::StatusOr<LocalFiles>& copy, bool is_unproven) {
  GG_RETURN_IF_ERROR(copy.status());
  if (uploads_) GG_RETURN_IF_ERROR(files_->Upload(part, *copy, is_unproven));
  const bool is_output_only = SavedSince(delivered_, WithoutOutput(listing.saved())).empty();
  if (!part.is_unconfirmed)
    ReportSave(job_, part.id, listing.step, BytesOf(copy->list()), part.size,
               uploads_ && is_output_only);
  return absl::OkStatus();
}

void CheckpointKeeper::WarnOnce(const absl::Status& why) {
  const bool is_unwanted =
      IsStopping() && absl::IsPermissionDenied(why);  // The job is cancelled, or has moved on.
  if (!uploads_ || is_abandoned_ || is_unwanted || !warned_of_.insert(why.code()).second) return;
  ReportIncident(
      job_, IncidentKind::kUpload,
      absl::StrCat("the program's checkpoint is not uploaded, so a restart would not have it: ",
                   why.message()));
}

// It matters only to a program that saves on several machines.
void CheckpointKeeper::WarnIfRenamesAreMissed() {
  if (!replay_.has_value() || !others_write_ || has_warned_of_renames_) return;
  const absl::Status fault = replay_->fault();
  if (fault.ok()) return;
  has_warned_of_renames_ = true;
  ReportIncident(job_, IncidentKind::kCheckpoint,
                 absl::StrCat("if rank 0 renames a save's directory, the other machines' shards "
                              "keep the old name, because ",
                              fault.message()));
}

void CheckpointKeeper::WarnIfNeverSaved() {
  const bool has_run = steps_ > 0 || has_succeeded_;
  if (here_.rank > 0 || has_restored_ || !has_run || !std::exchange(may_warn_of_no_save_, false))
    return;
  ReportIncident(
      job_, IncidentKind::kNeverSaved,
      absl::StrCat("the program has saved nothing in ", job_.assign.spec().checkpoint().folder(),
                   " in ", steps_.load(),
                   " steps: check that spec.checkpoint.folder names the place where it saves"));
}

}  // namespace gg
