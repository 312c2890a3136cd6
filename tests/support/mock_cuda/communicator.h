// SPDX-License-Identifier: Apache-2.0
//
// One rank of an NCCL communicator. A call returns only when its peers have made it too. So ranks
// that use their communicators in different orders always hang, where real GPUs only sometimes do.
// In the streams' time, the calls of one communicator run one after the other.
// Thread-safety: one thread at a time, as in NCCL.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_COMMUNICATOR_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_COMMUNICATOR_H_

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "tests/support/mock_cuda/channel.h"
#include "tests/support/mock_cuda/devices.h"
#include "tests/support/mock_cuda/link.h"
#include "tests/support/mock_cuda/reduction.h"
#include "tests/support/mock_cuda/timeline.h"

namespace gg::mock_cuda {

inline constexpr int kAllRanks = -1;

// Says which parts travel where. Without a reduction, a rank puts those that it gets side by side.
struct Pattern {
  const char* name;
  bool scatters = false;  // The input has a part for each rank.
  std::optional<Reduction> reduction = {};
  int source = kAllRanks;
  int target = kAllRanks;
};

struct Buffers {
  const void* input;
  void* output;
  size_t count;  // The values of one part.
  int type;
};

// A send or a receive.
struct Transfer {
  bool is_send;
  int peer;
  const void* data;
  size_t bytes;
};

class Communicator {
 public:
  Communicator(std::string id, int rank, int size, int device);
  ~Communicator();

  // Every rank must call this first. It returns false if the GPU lacks the memory.
  bool Connect();

  // Every rank must call this. Those with one color get a new communicator, which they own and must
  // connect. A negative color gives null.
  Communicator* Split(int color, int key);

  // Every rank must call this with the same pattern, count and type.
  void Run(const Pattern& pattern, const Buffers& buffers, Stream& stream);

  // Runs the transfers of one group as one call. Only their peers take part.
  void Exchange(const std::vector<Transfer>& transfers, Stream& stream);

  int rank() const { return rank_; }
  int size() const { return size_; }

 private:
  template <typename Value>
  std::vector<Value> GatherOnHost(const std::string& call, Value own);

  bool IsRemote(int peer) const { return gpus_[peer].machine != gpus_[rank_].machine; }
  Traffic TrafficOf(const Pattern& pattern, double part_bytes) const;
  void Use(Stream& stream, const Access& access) const;
  double Begin(Stream& stream) const;
  void End(Stream& stream, double begin_seconds, Traffic traffic);

  const std::string id_;
  const int rank_;
  const int size_;
  const int device_;
  std::deque<Channel> outgoing_;  // By rank, as are the next two.
  std::deque<Channel> incoming_;
  std::vector<GpuId> gpus_;
  void* memory_ = nullptr;  // It lies outside torch's cache.
  int splits_ = 0;
  double idle_seconds_ = 0;  // When the last call ends.
};

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_COMMUNICATOR_H_
