// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <array>
#include <utility>

#include "core/status.h"
#include "kernels/host_buffer.h"
#include "worker/exchange/fresh/replica.h"

namespace gg::fresh {
namespace {

// Messages in the host's memory, which are complete when they are sent.
class HostSlots final : public MessageSlots {
 public:
  using MessageSlots::MessageSlots;

  absl::StatusOr<std::unique_ptr<Buffer>> AllocateShared(size_t bytes) override {
    return AllocateHost(bytes);
  }
};

class HostReplica final : public Replica {
 public:
  HostReplica(Device& device, Stream& stream, Vectors vectors)
      : device_(device), stream_(stream), vectors_(vectors) {}

  bool has_first_moments() const override { return !vectors_.first.empty(); }
  bool has_second_moments() const override { return !vectors_.second.empty(); }

  absl::StatusOr<std::shared_ptr<MessageSlots>> Attach(std::vector<Layout> buckets) override {
    buckets_ = std::move(buckets);
    size_t longest = 0;
    for (const Layout& layout : buckets_) {
      resolutions_.emplace_back(layout);
      longest = std::max(longest, layout.range.count);
    }
    if (!device_.uses_host_memory()) {
      for (std::unique_ptr<Buffer>& buffer : staging_) {
        GG_ASSIGN_OR_RETURN(buffer, device_.AllocateShared(longest * sizeof(float)));
      }
    }
    return std::make_shared<HostSlots>(device_);
  }

  absl::Status WriteWeights(int bucket, Flat message) override {
    GG_ASSIGN_OR_RETURN(const Flat weights, Fetch(bucket, vectors_.weights, 0));
    resolutions_[bucket].BeforeUpdate(buckets_[bucket], weights);
    fresh::WriteWeights(buckets_[bucket], weights, resolutions_[bucket].max_steps(), message);
    return absl::OkStatus();
  }

  absl::Status WriteMoments(int bucket, Flat message) override {
    GG_ASSIGN_OR_RETURN(const Flat first, Fetch(bucket, vectors_.first, 0));
    GG_ASSIGN_OR_RETURN(const Flat second, Fetch(bucket, vectors_.second, 1));
    fresh::WriteMoments(buckets_[bucket], first, second, message);
    return absl::OkStatus();
  }

  absl::Status WriteUpdate(int bucket, ConstFlat sent, bool is_first, Flat message) override {
    GG_ASSIGN_OR_RETURN(const Flat weights, Fetch(bucket, vectors_.weights, 0));
    if (is_first) resolutions_[bucket].AfterUpdate(buckets_[bucket], weights);
    fresh::WriteUpdate(buckets_[bucket], weights, sent, message);
    return absl::OkStatus();
  }

  absl::Status MixMoments(int bucket, absl::Span<const Pair> moments) override {
    GG_ASSIGN_OR_RETURN(const Flat first, Fetch(bucket, vectors_.first, 0));
    GG_ASSIGN_OR_RETURN(const Flat second, Fetch(bucket, vectors_.second, 1));
    fresh::MixMoments(buckets_[bucket], moments, first, second);
    GG_RETURN_IF_ERROR(PutBack(bucket, first, vectors_.first));
    return PutBack(bucket, second, vectors_.second);
  }

  absl::Status MixWeights(int bucket, Pair sent, Pair updates) override {
    GG_ASSIGN_OR_RETURN(const Flat weights, Fetch(bucket, vectors_.weights, 0));
    fresh::MixWeights(buckets_[bucket], sent, updates, weights);
    return PutBack(bucket, weights, vectors_.weights);
  }

 private:
  // Returns the bucket's part of `vector`, or a copy of it in that staging buffer.
  absl::StatusOr<Flat> Fetch(int bucket, Flat vector, size_t staging) {
    if (vector.empty()) return vector;
    const Flat part = buckets_[bucket].range.Of(vector);
    if (device_.uses_host_memory()) return part;
    const Flat copy = staging_[staging]->floats().first(part.size());
    GG_RETURN_IF_ERROR(device_.Copy(stream_, part, copy));
    GG_RETURN_IF_ERROR(stream_.Synchronize());
    return copy;
  }

  absl::Status PutBack(int bucket, ConstFlat fetched, Flat vector) {
    if (vector.empty() || device_.uses_host_memory()) return absl::OkStatus();
    return device_.Copy(stream_, fetched, buckets_[bucket].range.Of(vector));
  }

  Device& device_;
  Stream& stream_;
  const Vectors vectors_;
  std::vector<Layout> buckets_;
  std::vector<Resolution> resolutions_;  // by bucket
  std::array<std::unique_ptr<Buffer>, 2> staging_;
};

}  // namespace

std::shared_ptr<Replica> MakeHostReplica(Device& device, Stream& stream, Vectors vectors) {
  return std::make_shared<HostReplica>(device, stream, vectors);
}

}  // namespace gg::fresh
