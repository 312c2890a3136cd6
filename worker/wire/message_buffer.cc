// SPDX-License-Identifier: Apache-2.0
#include "worker/wire/message_buffer.h"

#include <utility>

#include "absl/memory/memory.h"
#include "core/status.h"
#include "kernels/direct_memory.h"
#include "worker/wire/host_queue.h"

namespace gg {

class MessageBuffer::Twin final : public DeviceTwin {
 public:
  Twin(Device& device, DirectMemory& direct, Flat shared)
      : device_(device), direct_(direct), shared_(shared) {}

  absl::StatusOr<Bytes> Allocate() override {
    GG_ASSIGN_OR_RETURN(pages_, direct_.Allocate(shared_.size() * sizeof(float)));
    return pages();
  }
  absl::StatusOr<int> Export() override { return direct_.Export(pages()); }

  void CopyToHost(size_t offset, size_t bytes, Done done) override {
    absl::StatusOr<std::shared_ptr<Event>> copied = Copy(offset, bytes);
    if (!copied.ok()) return done(copied.status());
    copies_.Post(*std::move(copied), std::move(done));
  }

  Flat floats() const { return pages_->floats().first(shared_.size()); }
  absl::Status SeeWrites() { return direct_.SeeWrites(); }

 private:
  Bytes pages() const { return {static_cast<uint8_t*>(pages_->data()), pages_->bytes()}; }

  absl::StatusOr<std::shared_ptr<Event>> Copy(size_t offset, size_t bytes) {
    // Hardly any message needs it, so it is made for the first one.
    if (stream_ == nullptr) {
      GG_ASSIGN_OR_RETURN(stream_, device_.MakeStream());
    }
    GG_RETURN_IF_ERROR(device_.CopyBytes(*stream_, pages().data() + offset,
                                         reinterpret_cast<uint8_t*>(shared_.data()) + offset,
                                         bytes));
    return stream_->Record();
  }

  Device& device_;
  DirectMemory& direct_;
  const Flat shared_;
  std::unique_ptr<Buffer> pages_;
  std::unique_ptr<Stream> stream_;
  HostQueue copies_;  // last: its end waits for them
};

MessageBuffer::MessageBuffer() = default;
MessageBuffer::~MessageBuffer() = default;

absl::StatusOr<std::unique_ptr<MessageBuffer>> MessageBuffer::AllocateUnlent(Device& device,
                                                                             size_t floats) {
  auto buffer = absl::WrapUnique(new MessageBuffer());
  GG_ASSIGN_OR_RETURN(buffer->shared_, device.AllocateShared(floats * sizeof(float)));
  buffer->values_ = buffer->shared_->floats().first(floats);
  return buffer;
}

absl::StatusOr<std::unique_ptr<MessageBuffer>> MessageBuffer::Allocate(Device& device,
                                                                       PeerGroup& group,
                                                                       size_t floats) {
  GG_ASSIGN_OR_RETURN(auto buffer, AllocateUnlent(device, floats));
  const Bytes shared(static_cast<uint8_t*>(buffer->shared_->data()), floats * sizeof(float));
  DirectMemory* const direct = DirectMemoryOf(device);
  if (direct == nullptr) {
    buffer->prepared_ = group.Prepare(shared);
    return buffer;
  }
  buffer->twin_ = std::make_unique<Twin>(device, *direct, buffer->values_);
  buffer->prepared_ = group.PrepareTwin(shared, *buffer->twin_);
  const bool used = buffer->prepared_ != nullptr && buffer->prepared_->has_twin();
  if (!used) buffer->twin_ = nullptr;
  return buffer;
}

Flat MessageBuffer::Outgoing(Rank to) {
  if (twin_ != nullptr) {
    on_device_ = to < 0 || prepared_->SendsFromTwin(to);
    values_ = on_device_ ? twin_->floats() : shared_->floats().first(values_.size());
  }
  return values_;
}

Flat MessageBuffer::Expect() {
  if (twin_ != nullptr) {
    prepared_->Expect();
    on_device_ = false;
    values_ = shared_->floats().first(values_.size());
  }
  return values_;
}

absl::Status MessageBuffer::Arrive() {
  if (twin_ == nullptr || !prepared_->ReceivedInTwin()) return absl::OkStatus();
  values_ = twin_->floats();
  on_device_ = true;
  return twin_->SeeWrites();
}

}  // namespace gg
