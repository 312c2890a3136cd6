// SPDX-License-Identifier: Apache-2.0
#include "worker/script/replica/script_signs.h"

#include <utility>

#include "core/status.h"
#include "worker/script/replica/shared_arena.h"

namespace gg {
namespace {

class ScriptSigns final : public SignReplica {
 public:
  ScriptSigns(ScriptSession& script, SignLayout layout, SharedMemory memory)
      : SignReplica(std::move(layout)), script_(script), memory_(std::move(memory)) {}

  SignSlot own() override { return layout()->SlotAt(memory_.mapping.get()); }
  SignSlot answer() override {
    const size_t slot_floats = layout()->slot_bytes() / sizeof(float);
    return layout()->SlotAt(memory_.mapping.get() + slot_floats);
  }

  absl::Status Step(Stream& /*stream*/, const SignStep& step) override {
    GG_ASSIGN_OR_RETURN(const bool served,
                        Call({{"action", "step"},
                              {"decay", step.decay},
                              {"answered", {step.answered.begin, step.answered.end}},
                              {"pull", step.pull},
                              {"sent", {step.sent.begin, step.sent.end}},
                              {"renews", step.renews_old_signs},
                              {"unites", step.unites}}));
    if (served) return absl::OkStatus();
    attached_ = false;
    return absl::UnavailableError("the script has started itself again, without its anchor");
  }

  absl::Status Reset(Stream& /*stream*/, const std::vector<BlockRange>& anchored) override {
    nlohmann::json ranges = nlohmann::json::array();
    for (const BlockRange range : anchored) ranges.push_back({range.begin, range.end});
    return AttachAndCall({{"action", "reset"}, {"anchored", std::move(ranges)}});
  }
  absl::Status Adopt(Stream& /*stream*/) override { return AttachAndCall({{"action", "adopt"}}); }
  absl::Status Digest() override { return AttachAndCall({{"action", "digest"}}); }

 private:
  // False: the script is not attached.
  absl::StatusOr<bool> Call(nlohmann::json keys, int descriptor = -1) {
    if (!attached_) return false;
    GG_ASSIGN_OR_RETURN(const ScriptFrame reply,
                        script_.Call({"signs", std::move(keys)}, descriptor));
    return !reply.keys.contains("detached");
  }

  absl::Status AttachAndCall(const nlohmann::json& keys) {
    GG_ASSIGN_OR_RETURN(const bool served, Call(keys));
    if (served) return absl::OkStatus();
    nlohmann::json attach = {{"action", "attach"},
                             {"blocks", layout()->all().end},
                             {"exact_blocks", layout()->exact_blocks()}};
    for (const SignLayout::Segment& segment : layout()->segments())
      attach["segments"].push_back({segment.offset, segment.count, segment.first_block});
    attached_ = true;
    GG_RETURN_IF_ERROR(Call(std::move(attach), memory_.descriptor.get()).status());
    return Call(keys).status();
  }

  ScriptSession& script_;
  const SharedMemory memory_;
  bool attached_ = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<SignReplica>> MakeScriptSigns(ScriptSession& script,
                                                             SignLayout layout) {
  GG_ASSIGN_OR_RETURN(SharedMemory memory, MakeSharedMemory(2 * layout.slot_bytes()));
  return std::make_unique<ScriptSigns>(script, std::move(layout), std::move(memory));
}

}  // namespace gg
