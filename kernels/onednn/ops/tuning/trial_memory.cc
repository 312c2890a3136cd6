// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/tuning/trial_memory.h"

#include <utility>

#include "core/status.h"
#include "kernels/host_buffer.h"

namespace gg::onednn {
namespace {

// A larger piece is left for who needs it.
constexpr size_t kMostWaste = 2;

class Lent final : public Buffer {
 public:
  Lent(void* data, size_t bytes) : data_(data), bytes_(bytes) {}
  void* data() override { return data_; }
  size_t bytes() const override { return bytes_; }

 private:
  void* const data_;
  const size_t bytes_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<Buffer>> TrialMemory::Lend(size_t bytes) {
  Piece* best = nullptr;
  for (Piece& piece : pieces_) {
    const size_t size = piece.buffer->bytes();
    if (piece.lent || size < bytes || size > kMostWaste * bytes) continue;
    if (best == nullptr || size < best->buffer->bytes()) best = &piece;
  }
  if (best == nullptr) {
    GG_ASSIGN_OR_RETURN(auto buffer, AllocateHost(bytes));
    pieces_.push_back({std::move(buffer), false});
    best = &pieces_.back();
  }
  best->lent = true;
  return std::make_unique<Lent>(best->buffer->data(), bytes);
}

void TrialMemory::Next() {
  for (Piece& piece : pieces_) piece.lent = false;
}

}  // namespace gg::onednn
