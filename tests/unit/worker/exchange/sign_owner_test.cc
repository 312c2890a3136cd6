// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange/sign_owner.h"

#include <cstdint>
#include <memory>
#include <random>
#include <vector>

#include "gtest/gtest.h"
#include "kernels/reference/reference_device.h"
#include "worker/exchange/signs/owner.h"

namespace gg {
namespace {

// Returns a message with exact, empty, narrow and wide blocks, the last with pruned values.
std::shared_ptr<SignMessage> RandomSigns(const SignLayout& layout, BlockRange strip,
                                         uint32_t seed) {
  std::minstd_rand random(seed);
  auto message = std::make_shared<SignMessage>(SignMessage::CapacityFor(layout, strip, 0));
  SignMessage::Writer writer(layout, *message, {});
  for (size_t block = strip.begin; block < strip.end; ++block) {
    SignBlock signs = {};
    signs.scale = static_cast<float>(random() % 4);
    for (size_t i = 0; i < kSignPlaneBytes; ++i) {
      signs.negative[i] = static_cast<uint8_t>(random());
      signs.positive[i] = static_cast<uint8_t>(~signs.negative[i]);
    }
    if (random() % 10 == 0) signs.positive[0] = signs.negative[0];
    ExactBlock exact = {static_cast<uint16_t>(0x3F00 + random() % 256)};
    writer.Write(block, {&signs, block < layout.exact_blocks() ? &exact : nullptr});
  }
  return message;
}

// Returns the bytes of three answers. The later ones depend on the remainder.
std::vector<uint8_t> SignAnswers(const std::shared_ptr<const SignLayout>& layout, int cpus) {
  const BlockRange strip = {1, layout->all().end - 1};
  EXPECT_EQ(SignOwnerThreads(static_cast<double>((strip.end - 1) * kSignBlock), cpus), cpus);
  SignOwner owner(layout, {strip}, {{.members = 1}, {.members = 1}}, 0.5F, 0, 0);
  std::vector<uint8_t> bytes;
  for (uint32_t step = 1; step <= 3; ++step) {
    const SignOwner::Batch batch = {
        {},
        {SignVerdict::kIncluded, SignVerdict::kIncluded},
        {{RandomSigns(*layout, strip, step)}, {RandomSigns(*layout, strip, 10 + step)}}};
    SignMessage answer(SignMessage::CapacityFor(*layout, strip, 2));
    owner.Answer(batch, cpus, answer);
    EXPECT_TRUE(answer.Holds(*layout, strip, 2));
    bytes.insert(bytes.end(), answer.bytes().begin(), answer.bytes().end());
  }
  return bytes;
}

TEST(SignOwnerTest, AnswersWithTheSameBitsOnAnyNumberOfThreads) {
  const auto device = MakeReferenceDevice();
  const BlockInfo layer = {.name = "layer", .tensors = {{"bias", {700}}, {"weight", {4200000}}}};
  const auto arena = ParamArena::Create(*device, {layer}).value();
  const auto layout = std::make_shared<const SignLayout>(*arena);
  ASSERT_EQ(layout->exact_blocks(), 3);
  const std::vector<uint8_t> expected = SignAnswers(layout, 1);
  for (const int cpus : {2, 3, 8}) EXPECT_TRUE(SignAnswers(layout, cpus) == expected) << cpus;
}

}  // namespace
}  // namespace gg
