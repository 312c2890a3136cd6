// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/communicator.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <set>
#include <utility>

#include "tests/support/mock_cuda/memory.h"
#include "tests/support/mock_cuda/report.h"

namespace gg::mock_cuda {
namespace {

std::string Describe(const Pattern& pattern, const Buffers& buffers) {
  std::string text = pattern.name;
  text +=
      " of " + std::to_string(buffers.count) + " values of type " + std::to_string(buffers.type);
  if (pattern.reduction) text += " by operation " + std::to_string(pattern.reduction->operation);
  if (pattern.source != kAllRanks) text += " from rank " + std::to_string(pattern.source);
  if (pattern.target != kAllRanks) text += " to rank " + std::to_string(pattern.target);
  return text;
}

std::string Describe(const Transfer& transfer) {
  return "transfer of " + std::to_string(transfer.bytes) + " bytes";
}

std::string Concatenate(const std::vector<std::string>& parts) {
  std::string whole;
  for (const std::string& part : parts) whole += part;
  return whole;
}

}  // namespace

Communicator::Communicator(std::string id, int rank, int size, int device)
    : id_(std::move(id)), rank_(rank), size_(size), device_(device) {}

Communicator::~Communicator() {
  Release(memory_);
}

template <typename Value>
std::vector<Value> Communicator::GatherOnHost(const std::string& call, Value own) {
  for (Channel& channel : outgoing_) channel.Send(call, &own, sizeof own, 0);
  std::vector<Value> all;
  for (Channel& channel : incoming_) {
    std::memcpy(&all.emplace_back(), channel.Receive(call).bytes.data(), sizeof own);
  }
  return all;
}

bool Communicator::Connect() {
  memory_ = Allocate(device_, 1e6 * Setting("MOCK_CUDA_COMMUNICATOR_MB", 0));
  if (memory_ == nullptr) return false;
  Count("communicators");
  for (int peer = 0; peer < size_; ++peer) {
    outgoing_.emplace_back(id_ + "-rank-" + std::to_string(rank_) + "-to-" + std::to_string(peer));
    incoming_.emplace_back(id_ + "-rank-" + std::to_string(peer) + "-to-" + std::to_string(rank_));
  }
  gpus_ = GatherOnHost("the start of a communicator", IdOf(device_));
  if (std::count(gpus_.begin(), gpus_.end(), gpus_[rank_]) > 1) {
    Fail("collective", "two ranks of a communicator share a GPU");
  }
  return true;
}

Communicator* Communicator::Split(int color, int key) {
  const std::array own = {color, key, rank_};
  int rank = 0;
  int size = 0;
  for (const auto& other : GatherOnHost("split", own)) {
    if (other[0] != color) continue;
    ++size;
    if (other < own) ++rank;
  }
  const std::string id = id_ + "." + std::to_string(splits_++) + "." + std::to_string(color);
  return color < 0 ? nullptr : new Communicator(id, rank, size, device_);
}

void Communicator::Run(const Pattern& pattern, const Buffers& buffers, Stream& stream) {
  const std::string call = Describe(pattern, buffers);
  const size_t part_bytes = buffers.count * ValueBytes(buffers.type);
  const size_t sent_bytes = pattern.source == kAllRanks || pattern.source == rank_ ? part_bytes : 0;
  const size_t stride = pattern.scatters ? sent_bytes : 0;
  double begin = Begin(stream);
  Use(stream, {buffers.input, sent_bytes + (size_ - 1) * stride, false, pattern.name});
  for (int peer = 0; peer < size_; ++peer) {
    outgoing_[peer].Send(call, OnHost(buffers.input) + peer * stride, sent_bytes, begin);
  }

  std::vector<std::string> parts;
  for (Channel& channel : incoming_) {
    Channel::Message message = channel.Receive(call);
    begin = std::max(begin, message.ready_seconds);
    parts.push_back(std::move(message.bytes));
  }
  if (pattern.target == kAllRanks || pattern.target == rank_) {
    const std::string result =
        pattern.reduction ? Reduce(parts, buffers.type, *pattern.reduction) : Concatenate(parts);
    Use(stream, {buffers.output, result.size(), true, pattern.name});
    result.copy(OnHost(buffers.output), result.size());
  }
  End(stream, begin, TrafficOf(pattern, part_bytes));
}

void Communicator::Exchange(const std::vector<Transfer>& transfers, Stream& stream) {
  double begin = Begin(stream);
  double sent_bytes = 0;
  double received_bytes = 0;
  for (const Transfer& transfer : transfers) {
    if (!transfer.is_send) continue;
    Use(stream, {transfer.data, transfer.bytes, false, "send"});
    outgoing_[transfer.peer].Send(Describe(transfer), transfer.data, transfer.bytes, begin);
    if (IsRemote(transfer.peer)) sent_bytes += transfer.bytes;
  }
  for (const Transfer& transfer : transfers) {
    if (transfer.is_send) continue;
    const Channel::Message message = incoming_[transfer.peer].Receive(Describe(transfer));
    begin = std::max(begin, message.ready_seconds);
    Use(stream, {transfer.data, transfer.bytes, true, "receive"});
    message.bytes.copy(OnHost(transfer.data), transfer.bytes);
    if (IsRemote(transfer.peer)) received_bytes += transfer.bytes;
  }
  const double bytes = std::max(sent_bytes, received_bytes);
  End(stream, begin, {bytes, bytes > 0 ? 1 : 0});
}

// An all-to-all goes straight to each peer. The others go around a ring, and an all-reduce does so twice.
Traffic Communicator::TrafficOf(const Pattern& pattern, double part_bytes) const {
  std::set<int> other_machines;
  int remote_ranks = 0;
  for (int peer = 0; peer < size_; ++peer) {
    if (!IsRemote(peer)) continue;
    other_machines.insert(gpus_[peer].machine);
    ++remote_ranks;
  }
  const int hops = other_machines.size();
  if (pattern.scatters && !pattern.reduction) return {part_bytes * remote_ranks, std::min(hops, 1)};
  if (pattern.source != kAllRanks || pattern.target != kAllRanks) return {part_bytes, hops};
  if (pattern.reduction && !pattern.scatters)
    return {2 * part_bytes * (size_ - 1) / size_, 2 * hops};
  return {part_bytes * (size_ - 1), hops};
}

void Communicator::Use(Stream& stream, const Access& access) const {
  if (access.bytes > 0 && DeviceOf(access.begin) != device_) {
    Fail("collective", std::string(access.name) + " has memory of another device");
  }
  timeline().Use(stream, access);
}

double Communicator::Begin(Stream& stream) const {
  Count("collectives");
  return std::max(timeline().Launch(stream), idle_seconds_);
}

void Communicator::End(Stream& stream, double begin_seconds, Traffic traffic) {
  idle_seconds_ = CrossLink(begin_seconds, traffic);
  timeline().BusyUntil(stream, idle_seconds_);
}

}  // namespace gg::mock_cuda
