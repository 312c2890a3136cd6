// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/rule.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <limits>

#include "core/half.h"
#include "kernels/clones.h"

// A clone for wider vectors must take its helpers along.
#define GG_SIGN_LOOP __attribute__((always_inline)) inline

namespace gg {
namespace {

constexpr float kSendBoost = 1.25f, kAnswerBoost = 1.5f;  // of the scale of signs
// Answers that lag behind the mean, by this share of a step, make a high momentum swing ever wider.
// So many that follow have a scale of at least this share of their largest value.
constexpr float kMaxLag = 0.2f, kLagReach = 0.75f;
constexpr int kLagAnswers = 128;
constexpr float kPeakedBlock = 6;  // mean square over squared mean magnitude; normal: 1.57
constexpr float kLeadJump = 3, kLevelGrowth = 1.25f;
// The gain falls where the lead's correlation with the last message, or with an older one, is below
// these by more than chance: so many standard deviations, up to a limit.
constexpr float kSwing = -0.17f, kOldSwing = -0.08f, kChance = 2.5f, kMaxChance = 0.55f;
// Also where either is below this, with the values weighted by their squares. A few values of a high
// curvature swing while the rest of their block hides that.
constexpr float kPeakSwing = -0.65f;
constexpr float kGainRecovery = 0.02f, kMinSendGain = 1.0f / 32;
constexpr float kTinyFloat = std::numeric_limits<float>::min();
constexpr float kMinDrift = 1e-30f;  // subnormal numbers are slow, and would not decay further
constexpr uint16_t kPrunedExact = 0x8000;  // -0.0

// Keeps NaN and infinity.
GG_SIGN_LOOP uint16_t RoundedBf16(float value) {
  const auto bits = std::bit_cast<uint32_t>(value);
  const uint32_t rounded = (bits + 0x7FFFu + ((bits >> 16) & 1u)) >> 16;
  return static_cast<uint16_t>((bits & 0x7FFFFFFFu) > 0x7F800000u ? 0x7FC0u : rounded);
}

// Every loop below runs over a whole block and selects by integers, which compilers vectorise.
GG_SIGN_LOOP int32_t MagnitudeBits(float value) {
  return std::bit_cast<int32_t>(value) & 0x7FFFFFFF;
}

GG_SIGN_LOOP float OrZero(bool keeps, float value) {
  return std::bit_cast<float>(std::bit_cast<int32_t>(value) & -static_cast<int32_t>(keeps));
}

// Adds the second half of the first kCount values to the first, until kLeft are left.
template <size_t kCount, size_t kLeft, typename T>
GG_SIGN_LOOP void FoldHalves(std::array<T, kSignBlock>& values) {
  if constexpr (kCount > kLeft) {
    for (size_t i = 0; i < kCount / 2; ++i) values[i] += values[i + kCount / 2];
    FoldHalves<kCount / 2, kLeft>(values);
  }
}

template <typename Term>
GG_SIGN_LOOP float SumOver(Term term) {
  SignValues terms;
  for (size_t i = 0; i < kSignBlock; ++i) terms[i] = term(i);
  FoldHalves<kSignBlock, 1>(terms);
  return terms[0];
}

GG_SIGN_LOOP bool HasZero(const SignValues& values) {
  int32_t least = 1;
  for (const float value : values) least = std::min(least, MagnitudeBits(value));
  return least == 0;
}

// Of each value, its bit in its byte of a plane.
constexpr auto kPlaneBits = [] {
  std::array<uint8_t, kSignBlock> bits{};
  for (size_t i = 0; i < kSignBlock; ++i)
    bits[i] = static_cast<uint8_t>(1 << (i / kSignPlaneBytes));
  return bits;
}();

template <typename Test>
GG_SIGN_LOOP SignPlane PlaneWhere(Test test) {
  std::array<uint8_t, kSignBlock> bits;
  for (size_t i = 0; i < kSignBlock; ++i) bits[i] = kPlaneBits[i] & -static_cast<int32_t>(test(i));
  FoldHalves<kSignBlock, kSignPlaneBytes>(bits);
  SignPlane plane;
  std::memcpy(plane.data(), bits.data(), kSignPlaneBytes);
  return plane;
}

// values = scale * (positive - negative)
GG_SIGN_LOOP void DecodePlanes(const SignPlane& positive, const SignPlane& negative, float scale,
                               SignValues& values) {
  std::array<int8_t, kSignBlock> signs;
  for (size_t at = 0; at < kSignBlock; at += kSignPlaneBytes) {
    for (size_t i = 0; i < kSignPlaneBytes; ++i) {
      const uint8_t bit = kPlaneBits[at + i];
      signs[at + i] = static_cast<int8_t>(((positive[i] & bit) != 0) - ((negative[i] & bit) != 0));
    }
  }
  for (size_t i = 0; i < kSignBlock; ++i) values[i] = scale * static_cast<float>(signs[i]);
}

GG_SIGN_LOOP void DecodeBlock(BlockRef block, SignValues& values) {
  if (block.exact == nullptr)
    return DecodePlanes(block.signs->positive, block.signs->negative, block.signs->scale, values);
  for (size_t i = 0; i < kSignBlock; ++i) values[i] = FloatOfBf16((*block.exact)[i]);
}

struct Magnitudes {
  float total;    // their sum
  float typical;  // their mean, weighted by themselves, so that zeros do not count
};

GG_SIGN_LOOP Magnitudes MagnitudesOf(const SignValues& values) {
  const float total = SumOver([&](size_t i) { return std::abs(values[i]); });
  const float squared = SumOver([&](size_t i) { return values[i] * values[i]; });
  return {total, squared / std::max(total, kTinyFloat)};
}

// block = gain * values, as far as it can say that.
GG_SIGN_LOOP void EncodeBlock(const SignValues& values, Magnitudes sizes, bool wide, float boost,
                              float min_scale, float gain, BlockRef block) {
  if (block.exact != nullptr) {
    for (size_t i = 0; i < kSignBlock; ++i) {
      const uint16_t bits = RoundedBf16(gain * values[i]);
      (*block.exact)[i] = bits == kPrunedExact ? 0 : bits;
    }
    return;
  }
  const auto [total, typical] = sizes;
  wide = wide || HasZero(values) || typical * kSignBlock > kPeakedBlock * total;
  const int32_t least = wide ? MagnitudeBits(std::max(typical, min_scale) / 2) : 0;
  float scale = std::min(boost * total / kSignBlock, typical);
  if (wide) {
    const auto kept = [&](size_t i, float term) {
      return OrZero(MagnitudeBits(values[i]) > least, term);
    };
    scale = SumOver([&](size_t i) { return kept(i, std::abs(values[i])); }) /
            std::max(1.0f, SumOver([&](size_t i) { return kept(i, 1); }));
  }
  scale = std::max(scale, min_scale);
  block.signs->positive =
      PlaneWhere([&](size_t i) { return std::bit_cast<int32_t>(values[i]) > least; });
  block.signs->negative =
      PlaneWhere([&](size_t i) { return std::bit_cast<int32_t>(-values[i]) > least; });
  block.signs->scale = FloatOfBf16(RoundedBf16(std::isfinite(typical) ? gain * scale : typical));
}

// Negative if the lead swings against a message. `along` is the lead times that message's signs.
GG_SIGN_LOOP float SwingMargin(const SignValues& along, Magnitudes sizes, float limit) {
  const float norm = std::max(sizes.total, kTinyFloat);
  const float chance = std::min(kMaxChance, kChance * std::sqrt(sizes.typical / norm));
  const float of_all = SumOver([&](size_t i) { return along[i]; }) / norm;
  const float of_peaks = SumOver([&](size_t i) { return along[i] * std::abs(along[i]); }) /
                         std::max(norm * sizes.typical, kTinyFloat);
  return std::min(of_all - limit + chance, of_peaks - kPeakSwing);
}

// Lowers the gain if the lead swings against earlier messages, and slowly raises it otherwise.
GG_SIGN_LOOP void GuardBlock(const SignValues& lead, Magnitudes sizes, const SignValues& last,
                             BlockState& state) {
  SignValues along;
  for (size_t i = 0; i < kSignBlock; ++i)
    along[i] = OrZero(MagnitudeBits(last[i]) != 0, lead[i] * std::copysign(1.0f, last[i]));
  float margin = std::min(kGainRecovery, SwingMargin(along, sizes, kSwing));
  if (state.old_signs != SignPlane()) {
    DecodePlanes({}, state.old_signs, 2, along);
    for (size_t i = 0; i < kSignBlock; ++i) along[i] = lead[i] * (along[i] + 1);
    margin = std::min(margin, SwingMargin(along, sizes, kOldSwing));
  }
  state.gain = std::clamp(state.gain * (1 + margin), kMinSendGain, 1.0f);
}

}  // namespace

SignPlane PrunedIn(BlockRef block) {
  if (block.exact != nullptr)
    return PlaneWhere([&](size_t i) { return (*block.exact)[i] == kPrunedExact; });
  SignPlane both;
  for (size_t i = 0; i < kSignPlaneBytes; ++i)
    both[i] = block.signs->positive[i] & block.signs->negative[i];
  return both;
}

void MarkPruned(const SignPlane& pruned, BlockRef block) {
  if (block.exact != nullptr)
    return ForEachIn(pruned, [&](size_t i) { (*block.exact)[i] = kPrunedExact; });
  for (size_t i = 0; i < kSignPlaneBytes; ++i) {
    block.signs->positive[i] |= pruned[i];
    block.signs->negative[i] |= pruned[i];
  }
}

void ForEachIn(const SignPlane& plane, absl::FunctionRef<void(size_t)> visit) {
  if (plane == SignPlane()) return;
  for (size_t i = 0; i < kSignBlock; ++i) {
    if ((plane[i % kSignPlaneBytes] & kPlaneBits[i]) != 0) visit(i);
  }
}

bool IsWide(const SignBlock& block) {
  uint8_t all = 0xFF;
  for (size_t i = 0; i < kSignPlaneBytes; ++i) all &= block.positive[i] ^ block.negative[i];
  return all != 0xFF;
}

double SquaredNormOf(BlockRef block) {
  if (block.exact == nullptr && !IsWide(*block.signs))
    return double{block.signs->scale} * block.signs->scale * kSignBlock;
  SignValues values;
  DecodeBlock(block, values);
  return SumOver([&](size_t i) { return values[i] * values[i]; });
}

GG_VECTOR_CLONES void AddBlock(BlockRef block, float factor, SignValues& sum) {
  SignValues values;
  DecodeBlock(block, values);
  for (size_t i = 0; i < kSignBlock; ++i) sum[i] += factor * values[i];
}

GG_VECTOR_CLONES void AnswerBlock(const SignValues& mean, bool wide, bool unites, OwnedBlock& state,
                                  BlockRef answer) {
  SignValues& remainder = state.remainder;
  const bool lags =
      SumOver([&](size_t i) { return (remainder[i] - kMaxLag * mean[i]) * mean[i]; }) > 0;
  state.lagging = unites ? 0 : lags ? kLagAnswers : std::max(0, state.lagging - 1);
  int32_t largest = 0;
  for (size_t i = 0; i < kSignBlock; ++i) {
    remainder[i] += mean[i];
    largest = std::max(largest, MagnitudeBits(remainder[i]));
  }
  const float min_scale = state.lagging > 0 ? kLagReach * std::bit_cast<float>(largest) : 0;
  EncodeBlock(remainder, MagnitudesOf(remainder), wide || state.lagging > 0, kAnswerBoost,
              min_scale, 1, answer);
  AddBlock(answer, -1, remainder);
}

GG_VECTOR_CLONES void StepBlock(const SignStep& step, size_t block, SignValues& weights,
                                BlockState& state, BlockRef answer, BlockRef own) {
  const bool answered = step.answered.Contains(block), sent = step.sent.Contains(block);
  const bool masked = HasZero(weights);
  const float decay = step.decay, drifts = decay != 1 ? 1 : 0, level = state.level;
  const float share = answered ? answer.signs->share : 0, included = share > 0 ? 1 : 0;
  const float pull = included * step.pull;
  // The share of new drift that moves the weights at once. That helps training, but feeds a swing.
  const float haste = std::max(0.0f, 4 * state.gain - 3);
  SignValues last, values;
  DecodeBlock(own, last);
  answered ? DecodeBlock(answer, values) : values.fill(0);
  if (answered) ForEachIn(PrunedIn(answer), [&](size_t i) { state.anchor[i] = last[i] = 0; });
  // A new zero stays until its mark is answered. If the owner has declined it, it follows the others.
  SignPlane pruned = {};
  if (masked) {
    pruned = PlaneWhere([&](size_t i) {
      return MagnitudeBits(OrZero(MagnitudeBits(weights[i]) == 0, state.anchor[i])) != 0;
    });
    const SignPlane settled = share > 0 ? PrunedIn(own) : SignPlane();
    for (size_t i = 0; i < kSignPlaneBytes; ++i) pruned[i] &= ~settled[i];
  }
  for (size_t i = 0; i < kSignBlock; ++i) {
    const float weight = weights[i], decayed = decay * FloatOfBf16(state.drift[i]);
    const float drift = OrZero(MagnitudeBits(decayed) > MagnitudeBits(kMinDrift), decayed);
    const float drifted = OrZero(MagnitudeBits(weight) != 0, drifts * drift);  // it lifts no zero
    const float pulled = pull * (values[i] - share * last[i]);
    weights[i] = weight + (drifted + haste * pulled + (values[i] - included * last[i]));
    state.anchor[i] += values[i];
    state.drift[i] = RoundedBf16(drift + pulled);
    values[i] = weights[i] - state.anchor[i];
  }
  ForEachIn(pruned, [&](size_t i) { weights[i] = values[i] = 0; });
  if (!sent) return;

  const Magnitudes sizes = MagnitudesOf(values);
  if (!step.unites) {
    GuardBlock(values, sizes, last, state);
    if (step.renews_old_signs)
      state.old_signs = PlaneWhere([&](size_t i) { return std::bit_cast<int32_t>(-last[i]) > 0; });
    state.level = level == 0 ? sizes.typical : std::min(sizes.typical, kLevelGrowth * level);
  }
  const bool wide = step.unites || masked || sizes.typical > kLeadJump * level;
  EncodeBlock(values, sizes, wide, kSendBoost, /*min_scale=*/0, step.unites ? 1 : state.gain, own);
  MarkPruned(pruned, own);
}

}  // namespace gg

#undef GG_SIGN_LOOP
