// SPDX-License-Identifier: Apache-2.0
//
// A script as the MessageCodec of one view (worker/script/protocol/README.md#slots). Calls need the
// script to be parked. A thread of its own hears when a slot is filled, and runs what waits for that.
// Errors: as in session.h. Thread-safety: as MessageCodec.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_CODEC_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_CODEC_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "core/descriptor.h"
#include "core/sync.h"
#include "worker/exchange/messaging/fragment_codec.h"
#include "worker/script/protocol/session.h"
#include "worker/script/replica/shared_slots.h"

namespace gg {

class ScriptCodec final : public MessageCodec,
                          public SharedSlots,
                          public std::enable_shared_from_this<ScriptCodec> {
 public:
  struct Options {
    uint64_t seed = 0;  // equal on all members
    std::string encoding = {};
    bool is_awaited = false;  // each step begins with the wait for a message
  };

  // `host` and `script` must live until Close.
  static absl::StatusOr<std::shared_ptr<ScriptCodec>> Create(Device& host, ScriptSession& script,
                                                             const std::vector<Parcel>& parcels,
                                                             const Options& options);
  ~ScriptCodec() override { Close(); }
  // Before the view's group is destroyed. Drops what still waits for a slot.
  void Close();

  absl::Status RunOnHost(Stream& stream, absl::AnyInvocable<void()> function) override;

  void OnArrived(ConstFlat message) override;

  size_t Floats(size_t parcel) const override { return floats_[parcel]; }
  std::shared_ptr<MessageSlots> slots() override { return shared_from_this(); }
  absl::Status Encode(size_t parcel, uint64_t draw, Flat message) override;
  absl::Status Mix(size_t parcel, ConstFlat theirs, ConstFlat ours, float share) override;
  double Norm(size_t parcel) override;
  // What the sender has measured in a recent mix.
  absl::StatusOr<double> SquaredDistance(size_t parcel, ConstFlat theirs, ConstFlat ours,
                                         bool is_due) override;
  using MessageSlots::SquaredDistance;

 private:
  ScriptCodec(Device& host, ScriptSession& script, const std::vector<Parcel>& parcels,
              const Options& options);

  absl::StatusOr<ScriptFrame> Attach();
  absl::Status Call(const char* action, size_t parcel, ConstFlat message, nlohmann::json keys = {});
  void WhenFilled(absl::AnyInvocable<void()> function);
  void Listen(int socket);

  ScriptSession& script_;
  ScriptFrame attach_;
  std::vector<size_t> floats_;  // by parcel
  Mutex mu_;
  Descriptor notices_ ABSL_GUARDED_BY(mu_);
  uint64_t arrivals_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t ordered_ = 0;  // messages that the script was asked for
  uint64_t filled_ ABSL_GUARDED_BY(mu_) = 0;
  // Each with the value of filled_ that it waits for.
  std::deque<std::pair<uint64_t, absl::AnyInvocable<void()>>> waiting_ ABSL_GUARDED_BY(mu_);
  std::map<size_t, double> norms_ ABSL_GUARDED_BY(mu_);  // by parcel
  std::thread listener_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_CODEC_H_
