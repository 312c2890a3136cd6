// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/signs/message.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <utility>

#include "core/half.h"
#include "worker/wire/loops.h"

namespace gg {
namespace {

constexpr uint16_t kWideMark = 0x8000;

size_t PlanesAfter(uint16_t scale) {
  return scale == 0 ? 0 : (scale & kWideMark) != 0 ? 2 : 1;
}

// Returns the size of the block that begins at `at`.
size_t SignBlockBytes(const SignLayout& layout, size_t block, const uint8_t* at) {
  if (block < layout.exact_blocks()) return sizeof(uint16_t) * layout.exact_count(block);
  return sizeof(uint16_t) + kSignPlaneBytes * PlanesAfter(wire::Load<uint16_t>(at));
}

}  // namespace

size_t SignMessage::CapacityFor(const SignLayout& layout, BlockRange strip, size_t verdicts) {
  size_t bytes = sizeof(SignHeader) + verdicts, block = strip.begin;
  for (; block < std::min(strip.end, layout.exact_blocks()); ++block)
    bytes += sizeof(uint16_t) * layout.exact_count(block);
  return bytes + (strip.end - block) * (sizeof(uint16_t) + 2 * kSignPlaneBytes);
}

SignHeader SignMessage::header() const {
  return wire::Load<SignHeader>(memory_.get());
}

bool SignMessage::Holds(const SignLayout& layout, BlockRange strip, size_t verdicts) const {
  const size_t end = header().bytes;
  if (end > capacity_ || !std::isfinite(header().norm)) return false;
  size_t at = sizeof(SignHeader) + verdicts;
  for (size_t block = strip.begin; block < strip.end; ++block) {
    if (at + sizeof(uint16_t) > end) return false;
    at += SignBlockBytes(layout, block, &memory_[at]);
  }
  return at == end;
}

SignMessage::Writer::Writer(const SignLayout& layout, SignMessage& message, SignHeader header,
                            const std::vector<SignVerdict>& verdicts)
    : layout_(layout), message_(message), header_(header) {
  header_.bytes = sizeof(SignHeader);
  for (const SignVerdict verdict : verdicts)
    message_.memory_[header_.bytes++] = static_cast<uint8_t>(verdict);
}

SignMessage::Writer::~Writer() {
  wire::Store(header_, message_.memory_.get());
}

void SignMessage::Writer::Write(size_t block, BlockRef from) {
  const auto append = [this](const void* data, size_t bytes) {
    std::memcpy(message_.memory_.get() + header_.bytes, data, bytes);
    header_.bytes += bytes;
  };
  if (from.exact != nullptr)
    return append(from.exact, sizeof(uint16_t) * layout_.exact_count(block));
  auto scale = static_cast<uint16_t>(std::bit_cast<uint32_t>(std::abs(from.signs->scale)) >> 16);
  if (scale != 0 ? IsWide(*from.signs) : PrunedIn(from) != SignPlane()) scale |= kWideMark;
  append(&scale, sizeof(scale));
  if (PlanesAfter(scale) > 0) append(&from.signs->negative, kSignPlaneBytes);
  if (PlanesAfter(scale) > 1) append(&from.signs->positive, kSignPlaneBytes);
}

void SignMessage::Writer::Append(const SignMessage& part) {
  const ConstBytes blocks = part.bytes().subspan(sizeof(SignHeader));
  std::memcpy(message_.memory_.get() + header_.bytes, blocks.data(), blocks.size());
  header_.bytes += blocks.size();
}

void SignMessage::Reader::Skip(BlockRange blocks) {
  for (size_t block = blocks.begin; block < blocks.end; ++block)
    at_ += SignBlockBytes(layout_, block, at_);
}

void SignMessage::Reader::Read(size_t block, BlockRef into) {
  const auto take = [this](void* data, size_t bytes) {
    std::memcpy(data, std::exchange(at_, at_ + bytes), bytes);
  };
  if (into.exact != nullptr) {
    *into.exact = {};
    return take(into.exact, sizeof(uint16_t) * layout_.exact_count(block));
  }
  uint16_t scale = 0;
  take(&scale, sizeof(scale));
  SignBlock& signs = *into.signs = {};
  signs.scale = FloatOfBf16(scale & ~kWideMark);
  if (PlanesAfter(scale) == 0) return;
  take(&signs.negative, kSignPlaneBytes);
  if (PlanesAfter(scale) > 1) return take(&signs.positive, kSignPlaneBytes);
  for (size_t i = 0; i < kSignPlaneBytes; ++i) signs.positive[i] = ~signs.negative[i];
}

std::shared_ptr<SignMessage> SignMessagePool::Take() {
  std::unique_ptr<SignMessage> message;
  if (MutexLock lock(&mu_); !kept_.empty()) {
    message = std::move(kept_.back());
    kept_.pop_back();
  }
  if (message == nullptr) message = std::make_unique<SignMessage>(capacity_);
  // A message that is shorter than a header then fails Holds.
  wire::Store(SignHeader(), message->room().data());
  return {message.release(), [pool = shared_from_this()](SignMessage* ended) {
            std::unique_ptr<SignMessage> owned(ended);
            MutexLock lock(&pool->mu_);
            if (pool->kept_.size() < pool->max_kept_) pool->kept_.push_back(std::move(owned));
          }};
}

}  // namespace gg
