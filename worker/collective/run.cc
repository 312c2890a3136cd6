// SPDX-License-Identifier: Apache-2.0
#include "worker/collective/run.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/transport/broken_off.h"
#include "worker/transport/member_name.h"

namespace gg {

// Of a ring through the largest view.
constexpr uint32_t kMaxLockstepPhases = 1 << 13;

absl::StatusOr<CollectiveMemory> AllocateCollective(Device& device, FloatLink& link,
                                                    const CollectiveProgram& program) {
  CollectiveMemory memory;
  GG_ASSIGN_OR_RETURN(memory.values, link.Allocate(device, std::max<size_t>(program.count, 1)));
  GG_ASSIGN_OR_RETURN(
      memory.landing,
      link.Allocate(device, std::max<size_t>(program.longest_piece, 1) * program.landing_slots()));
  GG_ASSIGN_OR_RETURN(memory.stream, device.MakeStream());
  return memory;
}

CollectiveRun::CollectiveRun(Device& device, std::shared_ptr<FloatLink> link, Clock& clock,
                             std::shared_ptr<const CollectiveProgram> program, uint64_t number,
                             CollectiveMemory memory)
    : device_(device),
      link_(std::move(link)),
      clock_(clock),
      program_(std::move(program)),
      number_(number),
      memory_(std::move(memory)),
      states_(program_->pieces.size(), State::kWaiting),
      landing_(program_->pieces.size(), -1),
      left_(program_->pieces.size()) {
  for (size_t i = 0; i < program_->pieces.size(); ++i) {
    const CollectivePiece& piece = program_->pieces[i];
    waits_for_.push_back(piece.waits_for);
    if (piece.waits_for == 0 && piece.kind != CollectivePiece::kAdd) {
      ready_.push_back(static_cast<int>(i));
    }
  }
  // The first piece is taken from the end.
  std::reverse(ready_.begin(), ready_.end());
  for (size_t slot = 0; slot < program_->landing_slots(); ++slot) {
    free_slots_.push_back(static_cast<int>(slot));
  }
}

std::shared_ptr<CollectiveRun> CollectiveRun::Make(Device& device, std::shared_ptr<FloatLink> link,
                                                   Clock& clock,
                                                   std::shared_ptr<const CollectiveProgram> program,
                                                   uint64_t number, CollectiveMemory memory) {
  return std::shared_ptr<CollectiveRun>(new CollectiveRun(
      device, std::move(link), clock, std::move(program), number, std::move(memory)));
}

std::shared_ptr<CollectiveRun> CollectiveRun::Start(
    Device& device, std::shared_ptr<FloatLink> link, Clock& clock,
    std::shared_ptr<const CollectiveProgram> program, uint64_t number, CollectiveMemory memory) {
  const std::shared_ptr<CollectiveRun> run =
      Make(device, std::move(link), clock, std::move(program), number, std::move(memory));
  run->Begin();
  return run;
}

void CollectiveRun::EndWith(absl::AnyInvocable<bool(ConstFlat)> check) {
  MutexLock lock(&monitor_.mu);
  check_ = std::move(check);
  ++left_;
}

void CollectiveRun::Check(absl::AnyInvocable<bool(ConstFlat)> check) {
  const bool result = check(values());
  MutexLock lock(&monitor_.mu);
  passed_ = result;
  left_ = 0;
  monitor_.changed.NotifyAll();
}

bool CollectiveRun::passed() const {
  MutexLock lock(&monitor_.mu);
  return passed_;
}

Tag CollectiveRun::TagOf(const CollectivePiece& piece) const {
  return {Channel::kCollective, number_,
          program_->lockstep()
              ? piece.block / kPiecesPerPhase + piece.block % kPiecesPerPhase * kMaxLockstepPhases
              : piece.block};
}

Flat CollectiveRun::ValuesOf(const Range& range) {
  return memory_.values->floats().subspan(range.begin, range.size());
}

FloatLink::Draw CollectiveRun::DrawOf() const {
  return program_->algorithm == CollectiveAlgorithm::kRecursiveDoubling ? FloatLink::Draw::kCommon
                                                                        : FloatLink::Draw::kOwn;
}

Flat CollectiveRun::LandingOf(int piece) {
  int slot;
  {
    MutexLock lock(&monitor_.mu);
    slot = landing_[piece];
  }
  return memory_.landing->floats().subspan(slot * program_->longest_piece,
                                           program_->pieces[piece].range.size());
}

void CollectiveRun::Drain() {
  for (bool mine = false;; mine = true) {
    int post = -1, add = -1;
    absl::AnyInvocable<bool(ConstFlat)> check;
    {
      MutexLock lock(&monitor_.mu);
      if (!mine && std::exchange(draining_, true)) return;
      const std::vector<CollectivePiece>& pieces = program_->pieces;
      while (next_add_ < pieces.size() && pieces[next_add_].kind != CollectivePiece::kAdd) {
        ++next_add_;
      }
      if (failed_) {
        draining_ = false;
        return;
      }
      if (next_add_ < pieces.size() && !free_slots_.empty()) {
        post = static_cast<int>(next_add_++);
        landing_[post] = free_slots_.back();
        free_slots_.pop_back();
      } else if (!ready_.empty()) {
        const int piece = ready_.back();
        ready_.pop_back();
        (pieces[piece].kind == CollectivePiece::kAdd ? add : post) = piece;
      } else if (left_ == 1 && check_ != nullptr) {
        check = std::exchange(check_, nullptr);
      } else {
        draining_ = false;
        return;
      }
      if (post >= 0) {
        states_[post] = State::kPosted;
        ++posted_;
        if (pieces[post].kind == CollectivePiece::kSend) {
          ++traffic_.messages_sent;
          traffic_.bytes_sent += pieces[post].range.size() * sizeof(float);
        }
      }
    }
    if (post >= 0) Post(post);
    if (add >= 0) Add(add);
    if (check != nullptr) Check(std::move(check));
  }
}

void CollectiveRun::Post(int index) {
  const CollectivePiece& piece = program_->pieces[index];
  auto done = [self = shared_from_this(), index](absl::Status status) {
    self->Completed(index, std::move(status));
  };
  switch (piece.kind) {
    case CollectivePiece::kSend:
      return link_->SendRounded(piece.peer, TagOf(piece), ValuesOf(piece.range), DrawOf(),
                                std::move(done), memory_.kinds.From(piece.range.begin));
    case CollectivePiece::kStore:
      return link_->Recv(piece.peer, TagOf(piece), ValuesOf(piece.range), std::move(done));
    case CollectivePiece::kAdd:
      return link_->Recv(piece.peer, TagOf(piece), LandingOf(index), std::move(done));
  }
}

absl::Status CollectiveRun::AddTo(Flat sum, ConstFlat arrived) {
  if (memory_.stream != nullptr && device_.uses_host_memory()) {
    return device_.Axpby(*memory_.stream, 1, arrived, 1, sum);
  }
  // It lies with the host already, on a thread that a device may not be called from.
  for (size_t i = 0; i < sum.size(); ++i) sum[i] += arrived[i];
  return absl::OkStatus();
}

void CollectiveRun::Add(int index) {
  const CollectivePiece& piece = program_->pieces[index];
  const Flat values = ValuesOf(piece.range);
  absl::Status status = AddTo(values, LandingOf(index));
  if (piece.completes && program_->op == CollectiveOp::kMean) {
    for (float& value : values) value /= static_cast<float>(program_->size);
  } else if (status.ok() && piece.completes) {
    // What is handed on in the next phase is rounded; so everybody rounds, and draws alike.
    Tag drawn = TagOf(piece);
    drawn.block += kPiecesPerPhase;
    link_->Round(drawn, values, FloatLink::Draw::kCommon, memory_.kinds.From(piece.range.begin));
  }
  bool cancel = false;
  {
    MutexLock lock(&monitor_.mu);
    if (!status.ok()) {
      Fail(Annotate(status, "adding what arrived"), -1);
      cancel = true;
    } else {
      free_slots_.push_back(std::exchange(landing_[index], -1));
      Finish(index);
    }
  }
  if (cancel) CancelPosted();
}

void CollectiveRun::Finish(int index) {
  states_[index] = State::kDone;
  const CollectivePiece& piece = program_->pieces[index];
  if (piece.kind != CollectivePiece::kSend) {
    ++traffic_.messages_received;
    traffic_.bytes_received += piece.range.size() * sizeof(float);
  }
  for (const int freed : piece.frees) {
    if (--waits_for_[freed] > 0) continue;
    const bool add = program_->pieces[freed].kind == CollectivePiece::kAdd;
    if (!add || states_[freed] == State::kArrived) ready_.push_back(freed);
  }
  if (--left_ == 0) monitor_.changed.NotifyAll();
}

void CollectiveRun::Completed(int index, absl::Status status) {
  const CollectivePiece& piece = program_->pieces[index];
  bool cancel = false;
  {
    MutexLock lock(&monitor_.mu);
    states_[index] = State::kDone;
    if (--posted_ == 0 && program_->lockstep()) monitor_.changed.NotifyAll();
    if (failed_) return;
    if (!status.ok()) {
      const bool sent = piece.kind == CollectivePiece::kSend;
      Fail(BrokenOff(status,
                     absl::StrCat(sent ? "sending to " : "receiving from ", Name(piece.peer))),
           piece.peer);
      cancel = true;
    } else if (piece.kind == CollectivePiece::kAdd) {
      states_[index] = State::kArrived;
      if (waits_for_[index] == 0) ready_.push_back(index);
    } else {
      Finish(index);
    }
  }
  if (cancel) return CancelPosted();
  if (!program_->lockstep()) Drain();
}

absl::Status CollectiveRun::Await(absl::Time deadline, WaitWhile wait) {
  const absl::Duration timeout = deadline - clock_.Now();
  const bool lockstep = program_->lockstep();
  for (bool in_time = true; in_time;) {
    if (lockstep) Drain();
    MutexLock lock(&monitor_.mu);
    in_time = clock_.Await(
        monitor_,
        [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu) {
          return failed_ || left_ == 0 || (lockstep && posted_ == 0);
        },
        deadline);
    if (failed_ || left_ == 0) return status_;
    if (in_time) continue;
    const PeerGroup& group = link_->group();
    const absl::Duration silence = wait == WaitWhile::kAnyTransfer
                                       ? group.ViewSilence()
                                       : group.OwnSilence(Channel::kCollective);
    deadline = clock_.Now() + timeout - silence;
    in_time = silence < timeout;
    if (in_time) continue;
    const absl::Status missing = Missing();
    Fail(missing, missing_);
  }
  CancelPosted();
  MutexLock lock(&monitor_.mu);
  return status_;
}

std::vector<bool> CollectiveRun::Behind(const CollectivePiece& piece) const {
  const CollectiveProgram& p = *program_;
  return RanksBehind(p.op, p.algorithm, p.size, p.rank, (p.count + p.grain - 1) / p.grain,
                     piece.block / kPiecesPerPhase);
}

Rank CollectiveRun::Suspect(size_t missing_piece) const {
  const CollectiveProgram& p = *program_;
  const CollectivePiece& piece = p.pieces[missing_piece];
  std::vector<bool> suspects = Behind(piece);
  // Whoever stands behind something that has come is there.
  for (size_t i = 0; i < missing_piece; ++i) {
    if (p.pieces[i].kind == CollectivePiece::kSend || !HasCome(i)) continue;
    const std::vector<bool> there = Behind(p.pieces[i]);
    for (Rank r = 0; r < p.size; ++r) suspects[r] = suspects[r] && !there[r];
  }
  if (suspects[piece.peer]) return piece.peer;
  for (Rank r = 0; r < p.size; ++r) {
    if (suspects[r] && r != p.rank) return r;
  }
  return piece.peer;
}

bool CollectiveRun::HasCome(size_t piece) const {
  return states_[piece] == State::kDone || states_[piece] == State::kArrived;
}

// Whom the first piece that has not come points at.
absl::Status CollectiveRun::Missing() {
  const std::vector<CollectivePiece>& pieces = program_->pieces;
  for (size_t i = 0; i < pieces.size(); ++i) {
    const CollectivePiece& piece = pieces[i];
    if (piece.kind == CollectivePiece::kSend || HasCome(i)) continue;
    if (program_->lockstep() && waits_for_[i] > 0) break;  // for a send of ours
    missing_ = Suspect(i);
    std::string text = absl::StrCat("nothing from ", Name(piece.peer), " in phase ",
                                    piece.block / kPiecesPerPhase + 1);
    std::vector<bool> others = Behind(piece);
    others[piece.peer] = others[program_->rank] = false;
    // It sends this once it has what others send; or it did, and the message was lost.
    if (std::find(others.begin(), others.end(), true) != others.end()) {
      absl::StrAppend(&text, ", which may itself be waiting");
    }
    if (missing_ != piece.peer) {
      absl::StrAppend(&text, "; judging by what has arrived, ", Name(missing_),
                      " is missing, unless a message was lost on the way");
    }
    return absl::DeadlineExceededError(text);
  }
  for (size_t i = 0; i < pieces.size(); ++i) {
    if (states_[i] == State::kDone) continue;
    missing_ = pieces[i].peer;
    return absl::DeadlineExceededError(absl::StrCat(Name(missing_),
                                                    " had not taken its message in phase ",
                                                    pieces[i].block / kPiecesPerPhase + 1));
  }
  return absl::DeadlineExceededError("the additions were not done in time");
}

bool CollectiveRun::finished() const {
  MutexLock lock(&monitor_.mu);
  return failed_ || left_ == 0;
}

Rank CollectiveRun::missing() const {
  MutexLock lock(&monitor_.mu);
  return missing_;
}

CollectiveTraffic CollectiveRun::traffic() const {
  MutexLock lock(&monitor_.mu);
  return traffic_;
}

void CollectiveRun::Abort(absl::Status why) {
  {
    MutexLock lock(&monitor_.mu);
    if (failed_ || left_ == 0 || why.ok()) return;
    Fail(std::move(why), -1);
  }
  CancelPosted();
}

void CollectiveRun::Fail(absl::Status why, Rank missing) {
  failed_ = true;
  status_ = std::move(why);
  missing_ = missing;
  monitor_.changed.NotifyAll();
}

void CollectiveRun::CancelPosted() {
  std::vector<int> posted;
  {
    MutexLock lock(&monitor_.mu);
    for (size_t i = 0; i < states_.size(); ++i) {
      if (states_[i] == State::kPosted) posted.push_back(static_cast<int>(i));
    }
  }
  for (const int index : posted) {
    const CollectivePiece& piece = program_->pieces[index];
    if (piece.kind != CollectivePiece::kSend) link_->CancelRecv(piece.peer, TagOf(piece));
  }
}

std::string CollectiveRun::Name(Rank rank) const {
  return MemberName(link_->group().view(), rank);
}

}  // namespace gg
