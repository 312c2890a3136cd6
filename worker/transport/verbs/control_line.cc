// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/control_line.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "worker/transport/tag_matcher.h"

namespace gg::verbs {
namespace {

constexpr Tag kGreeting{Channel::kPair, 0, 0};
constexpr Tag kFence{Channel::kPair, 0, 1};  // never sent
constexpr uint64_t kAhead = 8;               // Recvs of records that are always pending
constexpr absl::Duration kFirstPause = absl::Milliseconds(20), kLastPause = absl::Seconds(1);

// Without what the base was asked to do: nobody above knows of that.
absl::Status WithoutTag(const absl::Status& status, Tag tag) {
  const std::string prefix = absl::StrCat(DescribeTag(tag), ": ");
  const absl::string_view message = status.message();
  const size_t at = message.find(prefix);
  return at == message.npos ? status
                            : absl::Status(status.code(), message.substr(at + prefix.size()));
}

}  // namespace

ControlLine::ControlLine(Loop* loop, PeerGroup* base, Rank peer, uint64_t seed, Owner* owner)
    : loop_(loop), base_(base), peer_(peer), owner_(owner), seed_(seed), pause_(kFirstPause) {}

void ControlLine::Open(bool watched) {
  watched_ = watched;
  greeting_ = true;
  ExpectGreeting();
}

void ControlLine::ExpectGreeting() {
  if (watched_) return;
  Receive(kGreeting, &ControlLine::OnGreeting);
  greeting_ = true;
}

void ControlLine::ExpectRecord(uint64_t step) {
  if (!watched_) Receive({Channel::kPair, step, session_}, &ControlLine::OnRecord);
}

void ControlLine::OnWaiting(Tag tag) {
  if (tag.channel != Channel::kPair || (tag.step & kPayloads) != 0) return;
  Receive(tag, tag == kGreeting ? &ControlLine::OnGreeting : &ControlLine::OnRecord);
}

void ControlLine::OnPresence(const absl::Status& status) {
  // Through the base's queue, behind the Recvs of OnWaiting: a loss must not overtake the peer's last records.
  base_->Recv(peer_, kFence, {}, [this, status](const absl::Status&) {
    loop_->Post([this, status] {
      greeting_ = status.ok();
      if (!status.ok()) Lose(status);
    });
  });
  base_->CancelRecv(peer_, kFence);
}

void ControlLine::Close() {
  closed_ = true;
  if (timer_) loop_->CancelTimer(*std::exchange(timer_, std::nullopt));
}

void ControlLine::SendTagged(Tag tag, const LineRecord& line) {
  auto bytes = std::make_shared<const std::string>(EncodeLine(line));
  const ConstBytes from(reinterpret_cast<const uint8_t*>(bytes->data()), bytes->size());
  base_->Send(
      peer_, tag, from,
      [this, session = session_, tag, bytes = std::move(bytes)](const absl::Status& status) {
        if (status.ok() && tag != kGreeting) return;
        loop_->Post([this, session, greets = tag == kGreeting, status = WithoutTag(status, tag)] {
          if (greets) telling_ = false;
          if (!status.ok() && session == session_) Lose(status);
          if (greets && std::exchange(want_again_, false)) Want();
        });
      });
}

void ControlLine::Receive(Tag tag, Handler then) {
  auto bytes = std::make_shared<std::array<uint8_t, kLineBytes>>();
  base_->Recv(
      peer_, tag, absl::MakeSpan(*bytes),
      [this, session = tag.block, tag, then, bytes](const absl::Status& status) {
        loop_->Post([this, session, then,
                     line = status.ok() ? DecodeLine(*bytes)
                                        : absl::StatusOr<LineRecord>(WithoutTag(status, tag))] {
          if (!closed_) (this->*then)(session, line);
        });
      });
}

void ControlLine::Send(const LineRecord& line) {
  if (session_ == 0) return;
  SendTagged({Channel::kPair, ++sent_, session_}, line);
}

void ControlLine::Want() {
  if (closed_ || session_ != 0) return;
  if (telling_) {
    want_again_ = true;
    return;
  }
  if (!begins()) {
    telling_ = true;
    return SendTagged(kGreeting, {{.kind = Record::Kind::kCall, .number = last_lost_}});
  }
  uint32_t session = 0;
  while (session == 0) session = Rng(seed_++, "verbs session", peer_).NextU32();
  Begin(session);
  TellBegin();
}

void ControlLine::TellBegin() {
  telling_ = true;
  SendTagged(kGreeting, {{.kind = Record::Kind::kBegin, .number = session_}});
}

void ControlLine::Begin(uint32_t session) {
  session_ = session;
  sent_ = received_ = 0;
  for (uint64_t step = 1; step <= kAhead; ++step) ExpectRecord(step);
}

void ControlLine::OnGreeting(uint32_t /*session*/, const absl::StatusOr<LineRecord>& line) {
  if (!watched_) greeting_ = false;
  if (!line.ok()) return Lose(line.status());
  ExpectGreeting();
  const Record& record = line->record;
  if (begins()) {
    if (record.kind != Record::Kind::kCall) return;
    // One that was sent when a kBegin was on its way is answered by that.
    if (session_ != 0 && record.number != session_) return;
    if (session_ != 0) Lose(absl::UnavailableError("the peer has lost this worker"));
    return Want();
  }
  const auto session = static_cast<uint32_t>(record.number);
  if (record.kind != Record::Kind::kBegin || session == 0 || session == session_) return;
  if (session_ != 0) {
    // The lower rank may see the end of an old loss only after it has begun: nothing was lost by that.
    const bool heard = received_ > 0;
    EndSession();
    heard ? owner_->OnLost(absl::UnavailableError("the peer has restarted")) : owner_->OnUnheard();
  }
  Begin(session);
  Send({{.kind = Record::Kind::kJoined}});
  joined_ = true;
  reunite_ = false;
  owner_->OnSession();
}

void ControlLine::OnRecord(uint32_t session, const absl::StatusOr<LineRecord>& line) {
  if (session == 0 || session_ == 0) return;
  if (session != session_) {
    // The peer has joined an older session. Its base drops a greeting that comes while another one waits to be read.
    const bool joins = line.ok() && line->record.kind == Record::Kind::kJoined;
    if (joins && !joined_ && !telling_) TellBegin();
    return;
  }
  if (!line.ok()) return Lose(line.status());
  ++received_;
  ExpectRecord(received_ + kAhead);
  if (line->record.kind != Record::Kind::kJoined) return owner_->OnLine(*line);
  if (joined_) return;
  joined_ = true;
  reunite_ = false;
  owner_->OnSession();
}

void ControlLine::EndSession() {
  // Where the base has lost the peer these have ended already.
  for (uint64_t step = received_ + 1; !watched_ && session_ != 0 && step <= received_ + kAhead;
       ++step) {
    base_->CancelRecv(peer_, {Channel::kPair, step, session_});
  }
  if (joined_) {
    last_lost_ = session_;
    reunite_ = true;
    pause_ = kFirstPause;
  }
  session_ = 0;
  joined_ = false;
}

void ControlLine::Lose(const absl::Status& why) {
  if (closed_) return;
  EndSession();
  AskAgainLater();
  owner_->OnLost(absl::IsUnavailable(why) ? why : absl::UnavailableError(why.message()));
}

void ControlLine::AskAgainLater() {
  if (timer_) return;
  timer_ = loop_->After(pause_, [this] {
    timer_.reset();
    AskAgain();
  });
  pause_ = std::min(2 * pause_, kLastPause);
}

void ControlLine::AskAgain() {
  if (!greeting_) {
    ExpectGreeting();  // ends at once as long as the base has not heard of the peer again
  } else if (reunite_ && session_ == 0) {
    Want();
  }
  if (!greeting_ || reunite_) AskAgainLater();
}

}  // namespace gg::verbs
