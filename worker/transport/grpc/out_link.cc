// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/grpc/out_link.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

// Between looks at a connection that is being made. Local ones stand at once; a remote one is made
// once per view.
constexpr absl::Duration kConnectPoll = absl::Milliseconds(1);
constexpr absl::Duration kFirstBackoff = absl::Milliseconds(20), kLastBackoff = absl::Seconds(1);
// A peer listens before anybody learns its address: where nobody does its process is gone. Some networks refuse for a moment what they
// let through later.
constexpr absl::Duration kRefusalPatience = absl::Milliseconds(200);

}  // namespace

void OutStreamSet::Remove(Loop* loop, OutStream* stream) {
  const auto it = std::find_if(streams_.begin(), streams_.end(),
                               [&](const auto& owned) { return owned.get() == stream; });
  // Not here: the stream is still in the middle of the event that was its last.
  loop->Post([node = std::make_shared<std::unique_ptr<OutStream>>(
                  std::move(streams_.extract(it).value()))] {});
}

void OutStreamSet::AbortAll() {
  for (const auto& stream : streams_) stream->Abort();
}

OutLink::OutLink(CqLoop* loop, OutStreamSet* streams, Options options, Events events)
    : loop_(loop), streams_(streams), options_(std::move(options)), events_(std::move(events)) {}

OutLink::~OutLink() = default;

void OutLink::Send(OutgoingMessage message) {
  if (stream_ != nullptr && !stream_->closing()) {
    stream_->Send(std::move(message));
    return Tune();
  }
  waiting_.push_back(std::move(message));
  if (!has_socket()) Dial();
}

void OutLink::Connect() {
  reopen_ = closing();
  if (!has_socket()) Dial();
}

void OutLink::CloseIfIdle() {
  if (stream_ != nullptr && stream_->may_close_now()) stream_->CloseIdle();
}

void OutLink::OnClosed() {
  StopTuning();
  stream_ = nullptr;
  // The next connection gets the patience of a first one: nothing says that the peer is gone.
  was_connected_ = false;
  last_error_ = absl::OkStatus();
  if (std::exchange(reopen_, false) || !waiting_.empty()) Dial();
  events_.closed();
}

void OutLink::Dial() {
  if (!options_.targets.ok()) return FailWaiting(options_.targets.status());
  if (loop_->Now() < retry_at_) return FailWaiting(last_error_);
  dialing_ = true;
  target_ = 0;
  dialed_at_ = loop_->Now();
  give_up_ = dialed_at_ + options_.connect_timeout;
  // A failed attempt doubles it; a connection that stood once starts afresh.
  if (backoff_ == absl::ZeroDuration()) backoff_ = kFirstBackoff;
  Attempt();
}

void OutLink::Attempt() {
  absl::StatusOr<Socket> socket = Socket::Dial((*options_.targets)[target_], options_.silence);
  if (!socket.ok()) return AttemptFailed(socket.status());
  socket_.emplace(*std::move(socket));
  PollConnect();
}

void OutLink::PollConnect() {
  const absl::StatusOr<bool> connected = socket_->Connected();
  if (!connected.ok()) return AttemptFailed(connected.status());
  if (*connected && IsStranger()) {
    return AttemptFailed(absl::UnavailableError(
        absl::StrCat(socket_->target(), " belongs to another user of this host")));
  }
  if (*connected) return Connected();
  if (loop_->Now() >= give_up_) {
    return AttemptFailed(
        absl::UnavailableError(absl::StrCat("no answer from ", socket_->target(), " within ",
                                            absl::FormatDuration(options_.connect_timeout))));
  }
  Schedule(kConnectPoll, &OutLink::PollConnect);
}

bool OutLink::IsStranger() const {
  // What goes through a Unix socket is not encrypted, and its name is free for others when the peer is gone.
  const bool is_unix = (*options_.targets)[target_].uri.empty();
  return options_.secured != nullptr && is_unix && !socket_->PeerIsSameUser();
}

absl::Status OutLink::MayShareMemory() const {
  if (!options_.shared_memory) return absl::UnavailableError("it is turned off");
  if ((*options_.targets)[target_].shared_memory) return absl::OkStatus();
  return absl::UnavailableError("the peer has it turned off");
}

void OutLink::AttemptFailed(const absl::Status& why) {
  socket_.reset();
  if (++target_ < options_.targets->size()) return Attempt();
  target_ = 0;
  const absl::Time now = loop_->Now();
  const absl::Duration pause = std::exchange(backoff_, std::min(2 * backoff_, kLastBackoff));
  // The way to a peer that has not been seen yet may still be in the making; one that was there is gone.
  const absl::Time end = absl::IsNotFound(why) ? dialed_at_ + kRefusalPatience : give_up_;
  if (!was_connected_ && now + pause < end) return Schedule(pause, &OutLink::Attempt);
  retry_at_ = now + pause;
  Down(absl::UnavailableError(
      absl::StrCat("cannot reach ", options_.peer_name, ": ", why.message())));
}

void OutLink::Connected() {
  dialing_ = false;
  const DialTarget& target = (*options_.targets)[target_];
  path_ = target.uri.empty() ? nullptr : options_.paths->To(target);
  if (path_ != nullptr) path_->Adopt(socket_->fd());
  std::shared_ptr<grpc::Channel> secured;
  if (const std::string& uri = target.uri; options_.secured != nullptr && !uri.empty()) {
    // A connection that is to end with its stream must not be kept for later views.
    secured = options_.hello.closes_idle() ? options_.secured->Make(uri, options_.identity)
                                           : options_.secured->To(uri, options_.identity);
  }
  auto stream = std::make_unique<OutStream>(
      loop_, options_.peer_name, std::move(*std::exchange(socket_, std::nullopt)),
      std::move(secured), options_.hello, options_.chunk_bytes,
      OutStream::Events{.broken =
                            [this](const absl::Status& why) {
                              stream_ = nullptr;
                              Down(why);
                            },
                        .closed = [this] { OnClosed(); },
                        .allowed = [this] { events_.up(); },
                        .idle = [this] { events_.idle(); },
                        .connected = [this] { OnStreamConnected(); },
                        .gone = [loop = loop_, streams = streams_](
                                    OutStream* gone) { streams->Remove(loop, gone); }});
  if (MayShareMemory().ok()) stream->AskForRing();
  if (path_ != nullptr && options_.paths->MayStripe(*path_)) stream->AskForStripes();
  if (absl::Status status = stream->Start(); !status.ok()) return AttemptFailed(status);
  was_connected_ = true;
  backoff_ = absl::ZeroDuration();
  stream_ = stream.get();
  streams_->Add(std::move(stream));
  for (OutgoingMessage& message : std::exchange(waiting_, {})) stream_->Send(std::move(message));
}

void OutLink::OnStreamConnected() {
  if (path_ == nullptr) return;
  has_unknown_socket_ = options_.secured != nullptr;
  // A large view on a local network connects too often to search before it has a backlog.
  if (path_->is_long() || !options_.hello.closes_idle()) AdoptSockets();
  Tune();
  AddStripes();
}

void OutLink::AdoptSockets() {
  if (std::exchange(has_unknown_socket_, false)) path_->AdoptAll();
}

void OutLink::Tune() {
  if (tune_timer_ || path_ == nullptr || !options_.paths->MayStripe(*path_)) return;
  const bool is_under_way =
      path_->Sample(loop_->Now(), stream_->has_backlog(), stream_->connections());
  options_.paths->Publish(options_.worker_id, *path_);
  AddStripes();
  if (!is_under_way && stripe_sockets_.empty()) return;
  tune_timer_ = loop_->After(path_->sample_interval(), [this] {
    tune_timer_.reset();
    if (stream_->has_backlog()) AdoptSockets();
    Tune();
  });
}

void OutLink::AddStripes() {
  if (!stream_->takes_stripes()) return;
  stream_->SetStripeChunkBytes(path_->chunk_bytes());
  const DialTarget& target = (*options_.targets)[target_];
  const int wanted = std::min(options_.paths->ConnectionsFor(*path_), options_.max_connections);
  stream_->SetMaxConnections(wanted);
  for (; tried_connections_ < wanted; ++tried_connections_) {
    if (options_.secured != nullptr) {
      StartStripe(Socket::Closed(target), options_.secured->Make(target.uri, options_.identity));
    } else if (absl::StatusOr<Socket> socket = Socket::Dial(target, options_.silence);
               socket.ok()) {
      stripe_sockets_.push_back(*std::move(socket));
    }
  }
  stripe_sockets_.remove_if([this](Socket& socket) {
    const absl::StatusOr<bool> connected = socket.Connected();
    if (connected.value_or(false)) {
      path_->Adopt(socket.fd());
      StartStripe(std::move(socket), nullptr);
    }
    return connected.value_or(true);
  });
}

void OutLink::StartStripe(Socket socket, std::shared_ptr<grpc::Channel> secured) {
  std::unique_ptr<OutStream> stripe = stream_->StartStripe(
      std::move(socket), std::move(secured),
      [loop = loop_, streams = streams_](OutStream* gone) { streams->Remove(loop, gone); });
  if (stripe != nullptr) streams_->Add(std::move(stripe));
}

void OutLink::StopTuning() {
  if (tune_timer_) loop_->CancelTimer(*std::exchange(tune_timer_, std::nullopt));
  stripe_sockets_.clear();
  tried_connections_ = 1;
}

void OutLink::Down(const absl::Status& why) {
  last_error_ = why;
  FailWaiting(why);
  events_.down(why);
}

void OutLink::FailWaiting(const absl::Status& why) {
  StopDialing();
  StopTuning();
  for (OutgoingMessage& message : std::exchange(waiting_, {})) {
    message.done(Annotate(why, absl::StrCat("Send of ", DescribeTag(message.tag))));
  }
}

void OutLink::StopDialing() {
  dialing_ = false;
  socket_.reset();
  if (timer_) loop_->CancelTimer(*std::exchange(timer_, std::nullopt));
}

void OutLink::Reset(const absl::Status& why) {
  if (stream_ == nullptr) return;  // what is being dialled now is newer than the loss
  last_error_ = why;
  FailWaiting(why);  // behind a stream that is being closed
  OutStream* stream = std::exchange(stream_, nullptr);
  stream->Detach(why);
  stream->Abort();
}

void OutLink::Close(const absl::Status& why) {
  FailWaiting(why);
  if (stream_ != nullptr) std::exchange(stream_, nullptr)->Detach(why);
}

void OutLink::Schedule(absl::Duration delay, void (OutLink::*next)()) {
  timer_ = loop_->After(delay, [this, next] {
    timer_.reset();
    (this->*next)();
  });
}

std::string OutLink::Describe() const {
  if (!options_.targets.ok()) return absl::StrCat("grpc, ", options_.targets.status().message());
  const DialTarget& target = (*options_.targets)[target_];
  absl::Status shared = MayShareMemory();
  if (stream_ != nullptr) shared.Update(stream_->ring_status());
  std::string text = absl::StrCat("grpc over ", shared.ok() ? "shared memory" : target.text);
  // No state before the first use: readers keep the text for longer than "not used yet" is true.
  if (stream_ != nullptr) {
    absl::StrAppend(&text, ", connected");
    if (stream_->connections() > 1) absl::StrAppend(&text, " ", stream_->connections(), " times");
  } else if (dialing_) {
    absl::StrAppend(&text, ", connecting");
  } else if (!last_error_.ok()) {
    absl::StrAppend(&text, ", not connected: ", last_error_.message());
  }
  if (!shared.ok() && target.address.ss_family == AF_UNIX) {
    absl::StrAppend(&text, ", without shared memory: ", shared.message());
  }
  return text;
}

}  // namespace gg
