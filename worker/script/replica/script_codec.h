// SPDX-License-Identifier: Apache-2.0
//
// A script as the FragmentCodec of one view (docs/formats/script-protocol.md#slots). Calls need the
// script to be parked. A thread of its own hears when a slot is filled, and runs what waits for that.
// Errors: as in session.h. Thread-safety: as FragmentCodec.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_CODEC_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_CODEC_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "core/descriptor.h"
#include "core/sync.h"
#include "worker/exchange/messaging/fragment_codec.h"
#include "worker/script/protocol/session.h"

namespace gg {

class ScriptCodec final : public FragmentCodec {
 public:
  // `host` and `script` must live until Close. `seed` is equal on all members. `awaited`: each step
  // begins with the wait for a message.
  ScriptCodec(Device& host, ScriptSession& script, uint64_t seed, bool awaited);
  ~ScriptCodec() override { Close(); }
  // Before the view's group is destroyed. Drops what still waits for a slot.
  void Close();

  absl::StatusOr<std::unique_ptr<Buffer>> AllocateShared(size_t bytes) override;
  absl::Status RunOnHost(Stream& stream, absl::AnyInvocable<void()> function) override;

  absl::StatusOr<std::vector<size_t>> Plan(const std::vector<Fragment>& fragments,
                                           absl::string_view encoding) override;
  absl::Status Encode(size_t fragment, uint64_t draw, Flat message) override;
  double Norm(size_t fragment) override;
  void OnArrived(ConstFlat message) override;
  absl::Status Mix(size_t fragment, ConstFlat theirs) override;
  absl::Status Pull(size_t fragment, ConstFlat theirs, float share, Flat difference) override;
  absl::Status Subtract(size_t fragment, ConstFlat difference) override;
  absl::Status Replace(size_t fragment, ConstFlat theirs) override;

 private:
  struct Slot;
  class SlotBuffer;

  absl::StatusOr<ScriptFrame> Attach();
  std::shared_ptr<Slot> SlotOf(ConstFlat message);
  absl::Status Call(const char* action, size_t fragment, ConstFlat message,
                    nlohmann::json keys = {});
  void WhenFilled(absl::AnyInvocable<void()> function);
  void Listen(int socket);

  ScriptSession& script_;
  ScriptFrame attach_;
  Mutex mu_;
  Descriptor notices_ ABSL_GUARDED_BY(mu_);
  std::map<const float*, std::weak_ptr<Slot>> slots_ ABSL_GUARDED_BY(mu_);
  uint64_t last_slot_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t arrivals_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t ordered_ = 0;  // messages that the script was asked for
  uint64_t filled_ ABSL_GUARDED_BY(mu_) = 0;
  // Each with the value of filled_ that it waits for.
  std::deque<std::pair<uint64_t, absl::AnyInvocable<void()>>> waiting_ ABSL_GUARDED_BY(mu_);
  std::map<size_t, double> norms_ ABSL_GUARDED_BY(mu_);  // by fragment
  std::thread listener_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_CODEC_H_
