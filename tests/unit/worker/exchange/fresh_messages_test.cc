// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "core/rng.h"
#include "gtest/gtest.h"
#include "kernels/reference/reference_device.h"
#include "worker/exchange/fresh/messages.h"
#include "worker/exchange/messaging/fragment_codec.h"

namespace gg::fresh {
namespace {

constexpr size_t kMatrixValues = size_t{31} * 33;

// A matrix that ends inside a block, and a vector.
class FreshSide {
 public:
  explicit FreshSide(uint64_t seed, const std::string& encoding = "int8") : rng_(seed, "fresh") {
    BlockInfo block = {.name = "layer"};
    block.tensors = {{.name = "weight", .shape = {31, 33}}, {.name = "scale", .shape = {31}}};
    arena_ = ParamArena::Create(*device_, {block}).value();
    EXPECT_TRUE(arena_->AllocateState(*device_, 2).ok());
    layout_ = LayOut(*arena_, {0, arena_->size()}, FormatOf(encoding, true, true), 0);
    Rng common(1, "weights");
    for (float& value : matrix()) value = static_cast<float>(common.Normal());
  }

  const ParamArena& arena() const { return *arena_; }
  const Layout& layout() const { return layout_; }
  Flat weights() { return arena_->weights(); }
  Flat matrix() { return weights().first(kMatrixValues); }
  Flat first() { return arena_->state(0); }
  Flat second() { return arena_->state(1); }
  float Normal() { return static_cast<float>(rng_.Normal()); }

  // Takes a step of this size, and returns the message of the weights before it.
  std::vector<float> Step(float size, Resolution& resolution) {
    std::vector<float> sent(layout_.max_weights_bytes / sizeof(float));
    resolution.BeforeUpdate(layout_, weights());
    WriteWeights(layout_, weights(), resolution.max_steps(), absl::MakeSpan(sent));
    for (float& value : matrix()) value += size * Normal();
    resolution.AfterUpdate(layout_, weights());
    return sent;
  }

  std::vector<float> Update(ConstFlat sent) {
    std::vector<float> message(layout_.update_bytes / sizeof(float));
    WriteUpdate(layout_, weights(), sent, absl::MakeSpan(message));
    return message;
  }

  std::vector<float> Moments() {
    std::vector<float> message(layout_.moments_bytes / sizeof(float));
    WriteMoments(layout_, first(), second(), absl::MakeSpan(message));
    return message;
  }

 private:
  Rng rng_;
  std::unique_ptr<Device> device_ = MakeReferenceDevice();
  std::unique_ptr<ParamArena> arena_;
  Layout layout_;
};

struct FreshOutcome {
  double bits = 0;   // of a weight in the second step's message, without scales
  double apart = 0;  // the replicas' largest distance after it
  double moved = 0;  // the largest change of their mean by its mix
};

FreshOutcome MixAfterSteps(float size, float large_weight = 0) {
  FreshSide a(2);
  FreshSide b(3);
  a.matrix()[5] = b.matrix()[5] = large_weight;
  Resolution of_a(a.layout());
  Resolution of_b(b.layout());
  a.Step(size, of_a);
  b.Step(size, of_b);
  const std::vector<float> sent_a = a.Step(size, of_a);
  const std::vector<float> sent_b = b.Step(size, of_b);
  const std::vector<float> update_a = a.Update(sent_a);
  const std::vector<float> update_b = b.Update(sent_b);
  std::vector<double> sums;
  for (size_t i = 0; i < kMatrixValues; ++i) sums.push_back(double{a.matrix()[i]} + b.matrix()[i]);
  MixWeights(a.layout(), {sent_a, sent_b}, {update_a, update_b}, a.weights());
  MixWeights(b.layout(), {sent_b, sent_a}, {update_b, update_a}, b.weights());

  const size_t bytes = MessageSlots::FloatsIn(sent_a) * sizeof(float) - a.layout().weights.codes;
  FreshOutcome outcome = {.bits = 8.0 * static_cast<double>(bytes) /
                                  static_cast<double>(a.layout().blocks * kBlock)};
  for (size_t i = 0; i < kMatrixValues; ++i) {
    if (i == 5) continue;
    const double own = a.matrix()[i];
    outcome.apart = std::max(outcome.apart, std::abs(own - b.matrix()[i]));
    outcome.moved = std::max(outcome.moved, std::abs(own + b.matrix()[i] - sums[i]) / 2);
  }
  return outcome;
}

TEST(FreshMessages, AWeightTakesTheBitsThatItsUpdatesNeed) {
  for (const auto& [size, bits] : {std::pair(1e-2F, 8), {1e-4F, 16}, {2e-6F, 32}}) {
    const FreshOutcome outcome = MixAfterSteps(size);
    EXPECT_NEAR(outcome.bits, bits, 1.5) << size;  // The vector's block of zeros takes 8.
    EXPECT_LT(outcome.apart, 1.2 * size) << size;
    EXPECT_LT(outcome.moved, 3e-7) << size;
  }
}

TEST(FreshMessages, AHugeWeightWidensOnlyItsOwnBlock) {
  for (const float large : {-1e4F, std::numeric_limits<float>::lowest()}) {
    const FreshOutcome outcome = MixAfterSteps(1e-2F, large);
    EXPECT_NEAR(outcome.bits, 8 + 24.0 / 17, 0.01);
    EXPECT_LT(outcome.apart, 1.2e-2);
  }
}

TEST(FreshMessages, MomentsOfAnySizeAreMixedTogetherAndKeepTheirSum) {
  for (const char* encoding : {"int8", "bf16", "fp32"}) {
    FreshSide a(2, encoding);
    FreshSide b(3, encoding);
    // Only one side has used these weights, and their gradients span four powers of ten.
    for (size_t i = 0; i < kMatrixValues; ++i) {
      const float gradient = std::pow(10.0F, -static_cast<float>(i % 5));
      a.first()[i] = gradient * (i % 2 == 0 ? 1.0F : -1.0F);
      a.second()[i] = gradient * gradient;
    }
    const std::vector<float> first(a.first().begin(), a.first().end());
    const std::vector<float> from_a = a.Moments();
    const std::vector<float> from_b = b.Moments();
    MixMoments(a.layout(), {{from_a, from_b}}, a.first(), a.second());
    MixMoments(b.layout(), {{from_b, from_a}}, b.first(), b.second());
    for (size_t i = 0; i < kMatrixValues; ++i) {
      const float square = first[i] * first[i];
      ASSERT_NEAR(b.first()[i] / first[i], 0.5, 0.1) << encoding << " " << i;
      // Half of it, rounded down by a factor of at most 4.
      ASSERT_NEAR(b.second()[i] / square, 0.3125, 0.1876) << encoding << " " << i;
      ASSERT_NEAR((a.first()[i] + b.first()[i]) / first[i], 1, 1e-6);
      ASSERT_NEAR((a.second()[i] + b.second()[i]) / square, 1, 1e-6);
    }
  }
}

TEST(FreshMessages, ASecondMomentThatWasResetStaysAtZeroOrAbove) {
  FreshSide a(2);
  FreshSide b(3);
  std::ranges::fill(a.second(), 1.0F);
  const std::vector<float> from_a = a.Moments();
  std::ranges::fill(a.second(), 0.0F);
  MixMoments(a.layout(), {{from_a, b.Moments()}}, a.first(), a.second());
  EXPECT_EQ(std::ranges::min(a.second()), 0);
}

TEST(FreshMessages, AValueThatIsNotFiniteShowsInTheNorm) {
  for (const float bad : {std::nanf(""), std::numeric_limits<float>::infinity()}) {
    FreshSide side(2);
    Resolution resolution(side.layout());
    const std::vector<float> sent = side.Step(0, resolution);
    EXPECT_TRUE(std::isfinite(MessageSlots::NormIn(sent)));
    side.matrix()[70] = bad;
    EXPECT_FALSE(std::isfinite(MessageSlots::NormIn(side.Update(sent))));
    EXPECT_FALSE(std::isfinite(MessageSlots::NormIn(side.Step(0, resolution))));
    for (const Flat moment : {side.first(), side.second()}) {
      EXPECT_EQ(MessageSlots::NormIn(side.Moments()), 0);
      moment[70] = bad;
      EXPECT_FALSE(std::isfinite(MessageSlots::NormIn(side.Moments())));
      moment[70] = 0;
    }
  }
}

// The sanitizers watch the reads. A relay keeps the widths, so it must fit its slot too.
TEST(FreshMessages, AnyBytesAreRelayedWithinTheSlot) {
  FreshSide side(2);
  std::vector<float> noise(side.layout().max_weights_bytes / sizeof(float));
  for (float& value : noise) value = side.Normal();
  std::vector<float> relayed(noise.size());
  RelayWeights(side.layout(), {noise, noise}, absl::MakeSpan(relayed));
  EXPECT_LE(std::bit_cast<uint32_t>(relayed[2]), relayed.size());
}

TEST(FreshMessages, BucketsCoverTheArenaAndEndBetweenBlocks) {
  const FreshSide side(2);
  const std::vector<Fragment> buckets = SplitBlock(side.arena(), 1000);
  EXPECT_EQ(buckets.size(), 4U);
  size_t end = 0;
  size_t blocks = 0;
  for (const Fragment& bucket : buckets) {
    EXPECT_EQ(bucket.offset, end);
    end += bucket.count;
    blocks += LayOut(side.arena(), bucket, {}, 0).blocks;
  }
  EXPECT_EQ(end, side.arena().size());
  EXPECT_EQ(blocks, side.layout().blocks);
}

}  // namespace
}  // namespace gg::fresh
