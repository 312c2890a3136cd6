// SPDX-License-Identifier: Apache-2.0
#include "worker/script/replica/script_codec.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {

ScriptCodec::ScriptCodec(Device& host, ScriptSession& script, const std::vector<Parcel>& parcels,
                         const Options& options)
    : SharedSlots(host),
      script_(script),
      attach_{"attach",
              {{"seed", options.seed},
               {"encoding", options.encoding},
               {"awaited", options.is_awaited}}} {
  for (const auto& [fragment, content] : parcels) {
    attach_.keys["fragments"].push_back({fragment.offset, fragment.offset + fragment.count});
    attach_.keys["contents"].push_back(content == Content::kWeights ? "weights" : "both");
  }
}

absl::StatusOr<std::shared_ptr<ScriptCodec>> ScriptCodec::Create(Device& host,
                                                                 ScriptSession& script,
                                                                 const std::vector<Parcel>& parcels,
                                                                 const Options& options) {
  const std::shared_ptr<ScriptCodec> codec(new ScriptCodec(host, script, parcels, options));
  GG_ASSIGN_OR_RETURN(ScriptFrame reply, codec->Attach());
  for (const nlohmann::json& bytes : reply.keys["bytes"]) {
    if (bytes.is_number_unsigned() && bytes >= kHeaderFloats * sizeof(float)) {
      codec->floats_.push_back(bytes.get<size_t>() / sizeof(float));
    }
  }
  if (codec->floats_.size() != parcels.size()) {
    return ProtocolViolation("it did not give the size of each fragment");
  }
  return codec;
}

void ScriptCodec::Close() {
  {
    MutexLock lock(&mu_);
    if (notices_.get() >= 0) shutdown(notices_.get(), SHUT_RDWR);
  }
  if (listener_.joinable()) listener_.join();
  decltype(waiting_) dropped;  // outside the lock
  MutexLock lock(&mu_);
  dropped.swap(waiting_);
}

absl::Status ScriptCodec::RunOnHost(Stream& /*stream*/, absl::AnyInvocable<void()> function) {
  WhenFilled(std::move(function));
  return absl::OkStatus();
}

void ScriptCodec::WhenFilled(absl::AnyInvocable<void()> function) {
  {
    MutexLock lock(&mu_);
    if (filled_ < ordered_) {
      waiting_.emplace_back(ordered_, std::move(function));
      return;
    }
  }
  function();
}

// Ends with the script, or with Close.
void ScriptCodec::Listen(int socket) {
  for (char notice = 0; TEMP_FAILURE_RETRY(recv(socket, &notice, 1, 0)) > 0;) {
    std::vector<absl::AnyInvocable<void()>> due;
    {
      MutexLock lock(&mu_);
      ++filled_;
      for (; !waiting_.empty() && waiting_.front().first <= filled_; waiting_.pop_front())
        due.push_back(std::move(waiting_.front().second));
    }
    for (auto& function : due) function();
  }
}

absl::StatusOr<ScriptFrame> ScriptCodec::Attach() {
  Close();
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return absl::ResourceExhaustedError(
        absl::StrCat("cannot open a socket to the script: ", std::strerror(errno)));
  }
  const Descriptor theirs(ends[1]);
  {
    MutexLock lock(&mu_);
    notices_ = Descriptor(ends[0]);
    filled_ = ordered_;
    attach_.keys["arrivals"] = arrivals_;
  }
  listener_ = std::thread([this, socket = ends[0]] { Listen(socket); });
  return script_.Call(attach_, theirs.get());
}

absl::Status ScriptCodec::Call(const char* action, size_t parcel, ConstFlat message,
                               nlohmann::json keys) {
  const std::shared_ptr<Slot> slot = SlotOf(message);
  keys["action"] = action;
  keys["fragment"] = parcel;
  keys["slot"] = slot->id;
  keys["slots"] = LiveIds();
  {
    MutexLock lock(&mu_);
    keys["arrival"] = slot->arrival;
  }
  const ScriptFrame question{"slot", std::move(keys)};
  GG_ASSIGN_OR_RETURN(const ScriptFrame reply,
                      script_.Call(question, slot->memory.descriptor.get()));
  if (!reply.keys.contains("detached")) return absl::OkStatus();
  GG_RETURN_IF_ERROR(Attach().status());  // the script has started itself again
  return script_.Call(question, slot->memory.descriptor.get()).status();
}

absl::Status ScriptCodec::Encode(size_t parcel, uint64_t draw, Flat message) {
  GG_RETURN_IF_ERROR(Call("encode", parcel, message, {{"draw", draw}}));
  ++ordered_;
  WhenFilled([this, parcel, message, kept = SlotOf(message)] {
    MutexLock lock(&mu_);
    norms_[parcel] = NormIn(message);
  });
  return absl::OkStatus();
}

double ScriptCodec::Norm(size_t parcel) {
  MutexLock lock(&mu_);
  return norms_[parcel];
}

void ScriptCodec::OnArrived(ConstFlat message) {
  const std::shared_ptr<Slot> slot = SlotOf(message);
  MutexLock lock(&mu_);
  const std::array<uint64_t, 3> notice = {++arrivals_, slot->id, message.size() * sizeof(float)};
  const bool sent =
      send(notices_.get(), notice.data(), sizeof(notice), MSG_DONTWAIT | MSG_NOSIGNAL) > 0;
  slot->arrival = sent ? arrivals_ : 0;
}

absl::StatusOr<double> ScriptCodec::SquaredDistance(size_t /*parcel*/, ConstFlat theirs,
                                                    ConstFlat /*ours*/, bool /*is_due*/) {
  return theirs[1];
}

// The script keeps its own copy of `ours`.
absl::Status ScriptCodec::Mix(size_t parcel, ConstFlat theirs, ConstFlat /*ours*/, float share) {
  return Call("mix", parcel, theirs, {{"share", share}});
}

}  // namespace gg
