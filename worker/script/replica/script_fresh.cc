// SPDX-License-Identifier: Apache-2.0
#include "worker/script/replica/script_fresh.h"

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "core/status.h"
#include "worker/script/replica/shared_slots.h"

namespace gg {
namespace {

nlohmann::json JsonOf(const fresh::Layout& layout) {
  const auto section = [](const fresh::Section& offsets, int bits) {
    return nlohmann::json{offsets.scales, offsets.codes, bits};
  };
  return {{"range", {layout.range.offset, layout.range.offset + layout.range.count}},
          {"weights", section(layout.weights, layout.format.weights)},
          {"first", section(layout.first, layout.format.first)},
          {"second", section(layout.second, layout.format.second)},
          {"update", section(layout.update, layout.format.update)},
          {"widths", layout.widths},
          {"second_steps", layout.second_steps},
          {"moments_bytes", layout.moments_bytes},
          {"update_bytes", layout.update_bytes}};
}

class ScriptFresh final : public fresh::Replica {
 public:
  ScriptFresh(Device& host, ScriptSession& script, const ScriptDeclaration& declared, uint64_t seed)
      : script_(script),
        declared_(declared),
        seed_(seed),
        slots_(std::make_shared<SharedSlots>(host)) {}

  bool has_first_moments() const override { return declared_.has_first_moments; }
  bool has_second_moments() const override { return declared_.has_second_moments; }

  absl::StatusOr<std::shared_ptr<MessageSlots>> Attach(
      std::vector<fresh::Layout> buckets) override {
    for (const fresh::Layout& layout : buckets) buckets_.push_back(JsonOf(layout));
    GG_RETURN_IF_ERROR(AttachScript());
    return slots_;
  }

  absl::Status WriteWeights(int bucket, Flat message) override {
    return Call("write_weights", bucket, {message});
  }

  absl::Status WriteMoments(int bucket, Flat message) override {
    return Call("write_moments", bucket, {message});
  }

  absl::Status WriteUpdate(int bucket, ConstFlat sent, bool is_first, Flat message) override {
    return Call(is_first ? "write_update" : "write_rest", bucket, {sent, message});
  }

  absl::Status MixMoments(int bucket, absl::Span<const fresh::Pair> moments) override {
    std::vector<ConstFlat> messages;
    for (const fresh::Pair& pair : moments)
      messages.insert(messages.end(), {pair.ours, pair.theirs});
    return Call("mix_moments", bucket, messages);
  }

  absl::Status MixWeights(int bucket, fresh::Pair sent, fresh::Pair updates) override {
    return Call("mix_weights", bucket, {sent.ours, sent.theirs, updates.ours, updates.theirs});
  }

 private:
  absl::Status AttachScript() {
    mapped_.clear();
    return script_.Call({"fresh", {{"action", "attach"}, {"seed", seed_}, {"buckets", buckets_}}})
        .status();
  }

  absl::Status Call(const char* action, int bucket, const std::vector<ConstFlat>& messages) {
    GG_ASSIGN_OR_RETURN(const bool is_done, TryCall(action, bucket, messages));
    if (is_done) return absl::OkStatus();
    GG_RETURN_IF_ERROR(AttachScript());  // the script has started itself again
    return TryCall(action, bucket, messages).status();
  }

  // False if the script is not attached.
  absl::StatusOr<bool> TryCall(const char* action, int bucket,
                               const std::vector<ConstFlat>& messages) {
    std::vector<uint64_t> ids;
    for (const ConstFlat message : messages) {
      const std::shared_ptr<SharedSlots::Slot> slot = slots_->SlotOf(message);
      ids.push_back(slot->id);
      if (!mapped_.insert(slot->id).second) continue;
      const ScriptFrame map = {"fresh", {{"action", "map"}, {"slot", slot->id}}};
      GG_RETURN_IF_ERROR(script_.Call(map, slot->memory.descriptor.get()).status());
    }
    GG_ASSIGN_OR_RETURN(
        const ScriptFrame reply,
        script_.Call({"fresh", {{"action", action}, {"bucket", bucket}, {"slots", ids}}}));
    return !reply.keys.contains("detached");
  }

  ScriptSession& script_;
  const ScriptDeclaration& declared_;
  const uint64_t seed_;
  const std::shared_ptr<SharedSlots> slots_;
  nlohmann::json buckets_ = nlohmann::json::array();
  std::set<uint64_t> mapped_;  // by the script
};

}  // namespace

std::shared_ptr<fresh::Replica> MakeScriptFresh(Device& host, ScriptSession& script,
                                                const ScriptDeclaration& declared, uint64_t seed) {
  return std::make_shared<ScriptFresh>(host, script, declared, seed);
}

}  // namespace gg
