// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/packed_codec.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <memory>
#include <span>
#include <vector>

#include "core/rng.h"
#include "gtest/gtest.h"
#include "kernels/reference/reference_device.h"
#include "worker/exchange/norm.h"

namespace gg {
namespace {

// A matrix that ends inside a block of int8, and scales near 100. Parcel 0 has the weights, and
// parcel 1 the momentum.
class PackedReplica {
 public:
  explicit PackedReplica(uint64_t seed) {
    BlockInfo block = {.name = "layer"};
    block.tensors = {{.name = "weight", .shape = {31, 33}}, {.name = "scale", .shape = {31}}};
    arena_ = ParamArena::Create(*device_, {block}).value();
    EXPECT_TRUE(arena_->AllocateState(*device_, 1).ok());
    Rng rng(seed, "packed-test");
    for (float& value : matrix()) value = static_cast<float>(rng.Normal());
    for (float& value : scales()) value = 100 + static_cast<float>(rng.Normal()) / 100;
    for (size_t i = 0; i < matrix().size(); ++i) momentum()[i] = static_cast<float>(rng.Normal());
    const Fragment all = {0, arena_->size()};
    codec_ = MakePackedCodec(*device_, *arena_, momentum(),
                             {{all, Content::kWeights}, {all, Content::kMomentum}}, /*seed=*/1);
  }

  FragmentCodec& codec() { return *codec_; }
  Flat weights() { return arena_->weights(); }
  Flat momentum() { return arena_->momentum(); }
  Flat matrix() { return arena_->weights(arena_->block(0).tensors[0]); }
  Flat scales() { return arena_->weights(arena_->block(0).tensors[1]); }

  std::vector<float> Encode(size_t parcel) {
    std::vector<float> message(codec_->Floats(parcel));
    EXPECT_TRUE(codec_->Encode(parcel, /*draw=*/7, absl::MakeSpan(message)).ok());
    return message;
  }

 private:
  std::unique_ptr<Device> device_ = MakeReferenceDevice();
  std::unique_ptr<ParamArena> arena_;
  std::shared_ptr<FragmentCodec> codec_;
};

TEST(PackedCodec, TwoReplicasMeetWithinAStepOfInt8AndKeepTheirSum) {
  for (const size_t parcel : {0u, 1u}) {
    PackedReplica first(1);
    PackedReplica second(2);
    const Flat a = parcel == 0 ? first.weights() : first.momentum();
    const Flat b = parcel == 0 ? second.weights() : second.momentum();
    std::vector<float> sums(a.size());
    for (size_t i = 0; i < a.size(); ++i) sums[i] = a[i] + b[i];
    const std::vector<float> from_first = first.Encode(parcel);
    const std::vector<float> from_second = second.Encode(parcel);
    EXPECT_LT(from_first.size(), a.size() / 3);
    ASSERT_TRUE(first.codec().Mix(parcel, from_second, from_first, 0.5f).ok());
    ASSERT_TRUE(second.codec().Mix(parcel, from_first, from_second, 0.5f).ok());
    for (size_t i = 0; i < a.size(); ++i) {
      EXPECT_NEAR(a[i] + b[i], sums[i], 1e-4) << i;
      EXPECT_NEAR(a[i], b[i], 0.07) << i;
    }
    if (parcel == 1) continue;
    for (size_t i = 0; i < 31; ++i) EXPECT_NEAR(first.scales()[i], second.scales()[i], 2e-5);
  }
}

TEST(PackedCodec, EqualReplicasSendEqualMessages) {
  const std::vector<float> first = PackedReplica(1).Encode(0);
  const std::vector<float> second = PackedReplica(1).Encode(0);
  EXPECT_TRUE(
      std::ranges::equal(std::as_bytes(std::span(first)), std::as_bytes(std::span(second))));
}

TEST(PackedCodec, MeasuresNormsAndDistances) {
  PackedReplica first(1);
  PackedReplica second(2);
  double squared = 0;
  for (size_t i = 0; i < first.weights().size(); ++i) {
    squared += std::pow(first.weights()[i] - second.weights()[i], 2);
  }
  const std::vector<float> message = first.Encode(0);
  EXPECT_NEAR(MessageSlots::NormIn(message), NormOf({ConstFlat(first.weights())}), 0.05);
  EXPECT_NEAR(*first.codec().SquaredDistance(0, second.Encode(0), message, true), squared, 5);
  EXPECT_EQ(MessageSlots::NormIn(first.Encode(1)), 0);
}

TEST(PackedCodec, AValueThatIsNotFiniteShowsInTheNorm) {
  PackedReplica replica(1);
  replica.matrix().back() = std::numeric_limits<float>::infinity();
  replica.momentum()[5] = std::numeric_limits<float>::quiet_NaN();
  EXPECT_FALSE(std::isfinite(MessageSlots::NormIn(replica.Encode(0))));
  EXPECT_FALSE(std::isfinite(MessageSlots::NormIn(replica.Encode(1))));
}

}  // namespace
}  // namespace gg
