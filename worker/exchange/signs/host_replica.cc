// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <bit>
#include <cstring>

#include "core/spec/exchange/signs.h"
#include "core/status.h"
#include "platform/cpu_quota.h"
#include "worker/arena/lazy_device.h"
#include "worker/exchange/signs/replica.h"

namespace gg {
namespace {

constexpr size_t kMinPositiveTensor = 16;  // values; fewer may be positive by chance
constexpr uint32_t kHashFactor = 0x61C88647;

// A script that keeps a tensor positive may take its root or logarithm.
bool StaysPositive(ConstFlat tensor) {
  return tensor.size() >= kMinPositiveTensor &&
         std::ranges::none_of(tensor, [](float value) { return value < 0; });
}

void UndoHalvings(ConstFlat before, SignValues& after) {
  for (size_t i = 0; i < before.size(); ++i) {
    if (before[i] > 0 && 2 * after[i] < before[i]) after[i] = before[i];
  }
}

// Must equal hashes() of the Python package, whose integers are signed.
uint32_t BlockHash(const SignValues& values) {
  const auto fold = [](uint32_t bits) {
    return bits ^ static_cast<uint32_t>(static_cast<int32_t>(bits) >> 16);
  };
  uint32_t hash = 0;
  for (uint32_t i = 0; i < kSignBlock; ++i)
    hash += fold(fold(std::bit_cast<uint32_t>(values[i])) * (2 * i + 1) * kHashFactor);
  return hash;
}

class HostSignReplica final : public SignReplica {
 public:
  HostSignReplica(Device& device, ParamArena& arena)
      : SignReplica(SignLayout(arena)), device_(device), arena_(arena) {}

  absl::Status Allocate() {
    GG_ASSIGN_OR_RETURN(states_, device_.AllocateShared(all_.end * sizeof(BlockState)));
    GG_ASSIGN_OR_RETURN(own_, device_.AllocateShared(layout()->slot_bytes()));
    GG_ASSIGN_OR_RETURN(answer_, device_.AllocateShared(layout()->slot_bytes()));
    if (device_.uses_host_memory()) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(copy_, device_.AllocateShared(arena_.size() * sizeof(float)));
    return absl::OkStatus();
  }

  SignSlot own() override { return layout()->SlotAt(own_->data()); }
  SignSlot answer() override { return layout()->SlotAt(answer_->data()); }

  absl::Status Step(Stream& stream, const SignStep& step) override {
    const SignSlot own_slot = own(), answer_slot = answer();
    return Visit(stream, /*writes=*/true, {all_}, [&](size_t block, SignValues& weights) {
      StepBlock(step, block, weights, state(block), {*layout(), answer_slot, block},
                {*layout(), own_slot, block});
    });
  }

  absl::Status Reset(Stream& stream, const std::vector<BlockRange>& anchored) override {
    std::memset(own_->data(), 0, own_->bytes());
    for (size_t block = 0; block < all_.end; ++block)
      state(block) = {state(block).anchor, {}, {}, /*gain=*/1, /*level=*/0};
    return Visit(stream, /*writes=*/false, anchored,
                 [this](size_t block, SignValues& weights) { state(block).anchor = weights; });
  }

  absl::Status Adopt(Stream& stream) override {
    return Visit(stream, /*writes=*/true, {all_},
                 [this](size_t block, SignValues& weights) { weights = state(block).anchor; });
  }

  absl::Status Digest() override {
    SignBlock* const digests = answer().blocks;
    for (size_t block = 0; block < all_.end; ++block) {
      uint32_t sum = 0;
      float squared = 0;
      for (const float value : state(block).anchor) {
        sum += std::bit_cast<uint32_t>(value);
        squared += value * value;
      }
      const uint32_t words[] = {sum, BlockHash(state(block).anchor)};
      std::memcpy(digests[block].positive.data(), words, sizeof(words));
      digests[block].scale = squared;
    }
    return absl::OkStatus();
  }

 private:
  BlockState& state(size_t block) { return static_cast<BlockState*>(states_->data())[block]; }

  absl::Status Visit(Stream& stream, bool writes, const std::vector<BlockRange>& ranges,
                     absl::FunctionRef<void(size_t, SignValues&)> visit) {
    if (ranges.empty()) return absl::OkStatus();
    const Flat live = arena_.weights();
    const Flat weights = copy_ == nullptr ? live : copy_->floats().first(live.size());
    GG_RETURN_IF_ERROR(copy_ == nullptr ? MakeCurrent(device_, live, writes ? live : Flat())
                                        : device_.Copy(stream, live, weights));
    GG_RETURN_IF_ERROR(stream.Synchronize());
    for (const BlockRange range : ranges) {
      layout()->ForEach(range, [&](const SignLayout::Segment& segment) {
        const Flat tensor = weights.subspan(segment.offset, segment.count);
        const bool stays_positive = writes && StaysPositive(tensor);
        for (size_t done = 0; done < segment.count; done += kSignBlock) {
          const Flat part = tensor.subspan(done, kSignBlock);
          SignValues values;
          std::fill(std::ranges::copy(part, values.begin()).out, values.end(), 0.0f);
          visit(segment.first_block + done / kSignBlock, values);
          if (stays_positive) UndoHalvings(part, values);
          if (writes) std::copy_n(values.begin(), part.size(), part.begin());
        }
      });
    }
    if (copy_ == nullptr || !writes) return absl::OkStatus();
    GG_RETURN_IF_ERROR(device_.Copy(stream, weights, live));
    return stream.Synchronize();
  }

  Device& device_;
  ParamArena& arena_;
  const BlockRange all_ = layout()->all();
  std::unique_ptr<Buffer> states_, own_, answer_;
  std::unique_ptr<Buffer> copy_;  // of the weights; null if the host reaches them
};

}  // namespace

bool HostHasRoomForSigns(const ParamArena& arena, int workers, double more) {
  constexpr double kMessageBytes = 1.5;  // a parameter: both slots, and those in flight
  const double remainder = double{sizeof(float)} / SignOwners(workers);
  return (kMessageBytes + remainder + more) * static_cast<double>(arena.size()) <= SpareMemory();
}

absl::StatusOr<std::unique_ptr<SignReplica>> MakeHostSignReplica(Device& device,
                                                                 ParamArena& arena) {
  auto replica = std::make_unique<HostSignReplica>(device, arena);
  GG_RETURN_IF_ERROR(Annotate(replica->Allocate(), "the state of sign-mean"));
  return replica;
}

}  // namespace gg
