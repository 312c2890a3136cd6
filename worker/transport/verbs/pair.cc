// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/pair.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/status.h"

namespace gg::verbs {

Pair::Pair(const Devices* devices, Loop* loop, PeerGroup* base, GroupState* group, Rank peer,
           uint64_t seed)
    : devices_(*devices),
      loop_(loop),
      base_(base),
      group_(group),
      peer_(peer),
      line_(loop, base, peer, seed, this),
      outbox_(devices, loop, base, &line_, peer),
      inbox_(devices, loop, base, &line_, peer, group->from[peer].get()),
      // Not those of a worker that was here before.
      bundle_number_(Rng(seed, "verbs connection", peer).NextU32()),
      rests_(options().retry_after) {}

Pair::~Pair() = default;

void Pair::Send(OutgoingMessage message) {
  ahead_ = false;
  outbox_.Add(std::move(message));
  if (state_ == State::kOpen) {
    outbox_.Pump();
  } else {
    Advance();
  }
}

void Pair::Probe() {
  if (group_->large && (line_.in_session() || !outbox_.empty())) base_->Connect(peer_);
}

void Pair::Connect() {
  Probe();
  if (!outbox_.empty()) return;
  ahead_ = true;
  Advance();
}

std::string Pair::Describe() const {
  const std::string verbs = absl::StrCat(
      "verbs over ", bundle_ != nullptr ? bundle_->DeviceNames() : devices_.front()->name());
  switch (state_) {
    case State::kOpen:
      return absl::StrCat(verbs, ", connected", reason_.empty() ? "" : ", ", reason_);
    case State::kAsked:
    case State::kAnswered:
      return absl::StrCat(verbs, ", connecting");
    case State::kBarred:
      return absl::StrCat(base_->DescribePeer(peer_), ", instead of ", verbs, ": ", reason_);
    default:
      return reason_.empty() ? verbs : absl::StrCat(verbs, ", not connected: ", reason_);
  }
}

PeerStats Pair::carried() const {
  PeerStats carried = outbox_.carried().Read();
  const PeerStats received = inbox_.carried().Read();
  carried.received_messages = received.received_messages;
  carried.received_bytes = received.received_bytes;
  return carried;
}

void Pair::Report(PairChange::Way way, const std::string& reason,
                  const std::string& missing_ports) {
  by_base_ = way == PairChange::Way::kBase;
  // Other devices are news. Another reason for the base is only a failed retry.
  const std::string devices = by_base_ ? "" : reason;
  const bool as_before = reported_ == way && reported_devices_ == devices;
  reported_ = way;
  reported_devices_ = devices;
  if (options().changed == nullptr || (as_before && !by_base_)) return;
  options().changed({.job_id = group_->job_id,
                     .view = group_->view.number,
                     .peer = peer_,
                     .way = way,
                     .reason = reason,
                     .section = group_->view.section,
                     .missing_ports = missing_ports,
                     .failed_again = as_before});
}

// --- sessions ---

void Pair::WhenDrained(Loop::Task task) {
  if (state_ == State::kDraining) {
    held_.push_back(std::move(task));
  } else {
    task();
  }
}

void Pair::OnSession() {
  WhenDrained([this] {
    group_->from[peer_]->SetPresent();
    Advance();
  });
}

void Pair::OnUnheard() {
  WhenDrained([this] {
    if (state_ == State::kAsked) {
      StopTimer();
      state_ = State::kIdle;
    }
    outbox_.TellAgain();
  });
}

void Pair::OnLost(const absl::Status& why) {
  WhenDrained([this, why] { HandleLoss(why); });
}

void Pair::HandleLoss(const absl::Status& why) {
  if (bundle_ != nullptr) {  // what it has delivered comes first
    held_.push_front([this, why] { HandleLoss(why); });
    return LeaveQuietly("", false);
  }
  StopTimer();
  state_ = State::kIdle;
  ahead_ = false;
  reason_ = std::string(why.message());
  outbox_.UseBase(false);
  outbox_.Lose(why);
  inbox_.Lose(why);
}

void Pair::OnLine(LineRecord line) {
  WhenDrained([this, line = std::move(line)] { Handle(line); });
}

void Pair::Handle(const LineRecord& line) {
  absl::Status status;
  switch (line.record.kind) {
    case Kind::kWish:
      if (state_ == State::kIdle) {
        ahead_ = line.record.offset != 0 && outbox_.empty();
        return Ask();
      }
      if (state_ == State::kBarred) Tell(Kind::kClosed, reason_, true);
      return;
    case Kind::kOffer:
      return OnOffer(line);
    case Kind::kAccept:
      return OnAccept(line);
    case Kind::kReady:
      if (state_ == State::kAnswered && line.record.number == bundle_number_) UseBundle();
      return;
    case Kind::kClosed:
      return OnClosed(line);
    case Kind::kMessage:
      status = inbox_.OnMessage(line.record, Inbox::Way::kBase);
      break;
    case Kind::kPull:
      status = outbox_.OnPull(line.record);
      break;
    case Kind::kHave:
      status = outbox_.OnHave(line.record.number);
      break;
    default:
      status = absl::InvalidArgumentError("the peer's record does not belong here");
  }
  if (!status.ok()) line_.Lose(status);
}

// --- connections ---

void Pair::Tell(Kind kind, absl::string_view text, bool flag) {
  line_.Send(
      {{.kind = kind, .number = bundle_number_, .offset = flag ? 1u : 0u}, std::string(text)});
}

void Pair::StopTimer() {
  if (timer_) loop_->CancelTimer(*std::exchange(timer_, std::nullopt));
}

void Pair::Advance() {
  if (outbox_.empty() && !ahead_) return;
  if (state_ == State::kDraining || state_ == State::kClosed) return;
  if (!line_.in_session()) return line_.Want();
  if (state_ == State::kIdle) return Ask();
  outbox_.Pump();
}

void Pair::AwaitAnswer() {
  StopTimer();
  timer_ = loop_->After(options().connect_timeout, [this] {
    timer_.reset();
    Leave(
        absl::DeadlineExceededError(absl::StrCat("the other worker did not answer within ",
                                                 absl::FormatDuration(options().connect_timeout))),
        !ahead_);
  });
}

void Pair::Ask() {
  if (begins()) {
    ++bundle_number_;
    if (const absl::Status status = MakeBundle(std::nullopt); !status.ok()) {
      return Leave(status, !ahead_);  // the first message is to try it again
    }
    Tell(Kind::kOffer, bundle_->Endpoints(), ahead_);
  } else {
    Tell(Kind::kWish, "", ahead_);
  }
  state_ = State::kAsked;
  AwaitAnswer();
}

absl::Status Pair::MakeBundle(std::optional<absl::string_view> offered) {
  const auto common = [&](int rail) {
    return !offered.has_value() || Bundle::Names(*offered, rail);
  };
  GG_ASSIGN_OR_RETURN(bundle_, Bundle::Make(devices_, loop_, this, [&](int rail) {
                        return common(rail) && rests_.Find(rail, loop_->Now()) == nullptr;
                      }));
  delivered_ = false;
  left_out_.clear();
  for (const auto& device : devices_) {
    if (common(device->rail()) && bundle_->OnRail(device->rail()) == nullptr) {
      left_out_.push_back(device.get());
    }
  }
  return absl::OkStatus();
}

bool Pair::ConnectTo(absl::string_view endpoints) {
  int rail = 0;
  const absl::Status status = bundle_->Connect(endpoints, &rail);
  if (status.ok()) {
    inbox_.UseBundle(bundle_.get());
  } else {
    OnBroken(rail, status);
  }
  return status.ok();
}

void Pair::OnOffer(const LineRecord& line) {
  if (begins()) return line_.Lose(absl::InvalidArgumentError("the higher rank offers nothing"));
  if (bundle_ != nullptr) {  // the peer has given that one up
    held_.push_front([this, line] { OnOffer(line); });
    return LeaveQuietly("", false);
  }
  bundle_number_ = line.record.number;
  ahead_ = line.record.offset != 0 && outbox_.empty();
  if (const absl::Status status = MakeBundle(line.text); !status.ok()) {
    return Leave(status, !ahead_);
  }
  if (!ConnectTo(line.text)) return;
  Tell(Kind::kAccept, bundle_->Endpoints());
  state_ = State::kAnswered;
  AwaitAnswer();
}

void Pair::OnAccept(const LineRecord& line) {
  if (state_ != State::kAsked || bundle_ == nullptr || line.record.number != bundle_number_) return;
  if (!ConnectTo(line.text)) return;
  Tell(Kind::kReady);
  UseBundle();
}

void Pair::UseBundle() {
  StopTimer();
  state_ = State::kOpen;
  outbox_.UseBundle(bundle_.get());
  std::string missing;
  for (const Device* const device : left_out_) {
    const std::string* const failed = rests_.Find(device->rail(), loop_->Now());
    const absl::string_view why = failed != nullptr      ? *failed
                                  : device->state().ok() ? "no room for a connection"
                                                         : device->state().message();
    absl::StrAppend(&missing, missing.empty() ? "" : ", ", device->name(), ": ", why);
  }
  reason_ = missing.empty() ? "" : absl::StrCat("without ", missing);
  missing_ports_ = std::move(missing);
  by_base_ = false;
  if (delivered_) ReportBundle();
  AwaitOtherRail();
  outbox_.Pump();
}

void Pair::OnDelivery() {
  if (!std::exchange(delivered_, true) && state_ == State::kOpen) ReportBundle();
}

void Pair::ReportBundle() {
  Report(PairChange::Way::kVerbs,
         absl::StrCat(bundle_->DeviceNames(), reason_.empty() ? "" : ", ", reason_),
         missing_ports_);
}

void Pair::AwaitOtherRail() {
  if (left_out_.empty()) return;
  timer_ = loop_->After(options().retry_after, [this] {
    timer_.reset();
    const auto usable = [this](const Device* device) {
      return device->state().ok() && rests_.Find(device->rail(), loop_->Now()) == nullptr;
    };
    if (std::ranges::none_of(left_out_, usable)) return AwaitOtherRail();
    Leave(absl::UnavailableError("a port that had failed is tried again"), false);
  });
}

void Pair::OnClosed(const LineRecord& line) {
  const bool wished = state_ == State::kAsked && bundle_ == nullptr;
  if (wished || (bundle_ != nullptr && line.record.number == bundle_number_)) {
    LeaveQuietly(line.text, line.record.offset != 0);
  }
}

void Pair::Leave(const absl::Status& why, bool bar) {
  Tell(Kind::kClosed, why.message(), bar);
  LeaveQuietly(std::string(why.message()), bar);
}

void Pair::LeaveQuietly(const std::string& why, bool bar) {
  StopTimer();
  ahead_ = false;
  reason_ = why;
  bar_ = bar;
  if (bundle_ == nullptr) {
    Settle();
    return Advance();
  }
  state_ = State::kDraining;
  bundle_->Drain();
}

void Pair::OnDrained() {
  if (!bundle_->drained()) return;
  LeaveBundle();
  Settle();
  while (!held_.empty() && state_ != State::kDraining) {
    Loop::Task task = std::move(held_.front());
    held_.pop_front();
    task();
  }
  Advance();
}

void Pair::Settle() {
  state_ = bar_ ? State::kBarred : State::kIdle;
  outbox_.UseBase(bar_);
  if (bar_) {
    Report(PairChange::Way::kBase, reason_, "");
    timer_ = loop_->After(options().retry_after, [this] {
      timer_.reset();
      state_ = State::kIdle;
      outbox_.UseBase(false);
      Advance();
    });
  }
}

void Pair::OnSent(uint64_t number, uint64_t bytes) {
  OnDelivery();
  outbox_.OnSent(number, bytes);
}

void Pair::OnRecord(const Record& record, ConstBytes payload, int buffer) {
  OnDelivery();
  ahead_ = false;
  absl::Status status;
  switch (record.kind) {
    case Kind::kMessage:
    case Kind::kWhole:
      status = inbox_.OnMessage(record, Inbox::Way::kVerbs, payload, buffer);
      break;
    case Kind::kPlace:
      status = outbox_.OnPlace(record);
      break;
    case Kind::kHave:
      status = outbox_.OnHave(record.number);
      break;
    default:
      status = absl::InvalidArgumentError("the peer's record does not belong here");
  }
  if (!status.ok()) bundle_->first().Fail(status);
}

void Pair::OnPlaceWritten(int rail, uint32_t number) {
  if (const absl::Status status = inbox_.OnPlaceWritten(rail, number); !status.ok()) {
    bundle_->first().Fail(status);
  }
}

void Pair::OnBroken(int rail, const absl::Status& why) {
  if (state_ == State::kDraining) return;
  const bool others = bundle_->connections().size() > 1;
  if (others) rests_.Begin(rail, loop_->Now(), std::string(why.message()));
  Leave(why, !others);
}

bool Pair::IsIdle() const {
  return state_ == State::kOpen && outbox_.empty() && inbox_.empty();
}

void Pair::CloseForOthers() {
  Leave(absl::ResourceExhaustedError("another pair needed the connection"), false);
}

void Pair::Close() {
  StopTimer();
  line_.Close();
  outbox_.Close();
  state_ = State::kClosed;
  held_.clear();
  if (bundle_ != nullptr) LeaveBundle();
}

void Pair::LeaveBundle() {
  bundle_->Stop();
  outbox_.LeaveBundle();
  inbox_.LeaveBundle();
  bundle_.reset();
}

void Pair::End(const absl::Status& why) {
  outbox_.End(why);
  inbox_.End(why);
}

}  // namespace gg::verbs
