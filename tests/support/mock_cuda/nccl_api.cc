// SPDX-License-Identifier: Apache-2.0
//
// The functions of libnccl that torch calls.
#include <nccl.h>
#include <unistd.h>

#include <cstdio>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "tests/support/mock_cuda/communicator.h"
#include "tests/support/mock_cuda/memory.h"

namespace gg::mock_cuda {
namespace {

// What a thread has asked for since its outermost ncclGroupStart.
struct Group {
  int depth = 0;
  std::vector<std::function<void()>> calls;
  std::map<std::pair<ncclComm_t, Stream*>, std::vector<Transfer>> transfers;
};
thread_local Group group;

// Torch makes an operation with a factor just before the call that uses it.
constexpr auto kScaledSum = static_cast<ncclRedOp_t>(ncclNumOps);
thread_local double sum_factor = 1;

Communicator& CommunicatorOf(ncclComm_t handle) {
  return *reinterpret_cast<Communicator*>(handle);
}

Reduction ReductionOf(ncclRedOp_t operation) {
  return operation == kScaledSum ? Reduction{ncclSum, sum_factor} : Reduction{operation};
}

ncclResult_t RunUnlessInGroup() {
  if (group.depth > 0) return ncclSuccess;
  for (const auto& call : group.calls) call();
  group = {};
  return ncclSuccess;
}

ncclResult_t AddCollective(Pattern pattern, Buffers buffers, ncclComm_t comm, cudaStream_t handle) {
  Stream* stream = &timeline().Resolve(handle);
  group.calls.push_back([=] { CommunicatorOf(comm).Run(pattern, buffers, *stream); });
  return RunUnlessInGroup();
}

ncclResult_t AddTransfer(Transfer transfer, ncclComm_t comm, cudaStream_t handle) {
  Stream* stream = &timeline().Resolve(handle);
  std::vector<Transfer>* transfers = &group.transfers[{comm, stream}];
  if (transfers->empty()) {
    group.calls.push_back([=] { CommunicatorOf(comm).Exchange(*transfers, *stream); });
  }
  transfers->push_back(transfer);
  return RunUnlessInGroup();
}

ncclResult_t ConnectAs(ncclComm_t* handle, Communicator* communicator) {
  *handle = nullptr;
  if (communicator != nullptr && !communicator->Connect()) {
    delete communicator;
    return ncclUnhandledCudaError;
  }
  *handle = reinterpret_cast<ncclComm_t>(communicator);
  return ncclSuccess;
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming)
extern "C" {

// Collectives and transfers.

ncclResult_t ncclAllReduce(const void* input, void* output, size_t count, ncclDataType_t type,
                           ncclRedOp_t operation, ncclComm_t comm, cudaStream_t stream) {
  const Pattern pattern = {.name = "all-reduce", .reduction = ReductionOf(operation)};
  return AddCollective(pattern, {input, output, count, type}, comm, stream);
}

ncclResult_t ncclReduce(const void* input, void* output, size_t count, ncclDataType_t type,
                        ncclRedOp_t operation, int root, ncclComm_t comm, cudaStream_t stream) {
  const Pattern pattern = {.name = "reduce", .reduction = ReductionOf(operation), .target = root};
  return AddCollective(pattern, {input, output, count, type}, comm, stream);
}

ncclResult_t ncclReduceScatter(const void* input, void* output, size_t count, ncclDataType_t type,
                               ncclRedOp_t operation, ncclComm_t comm, cudaStream_t stream) {
  const Pattern pattern = {
      .name = "reduce-scatter", .scatters = true, .reduction = ReductionOf(operation)};
  return AddCollective(pattern, {input, output, count, type}, comm, stream);
}

ncclResult_t ncclAllGather(const void* input, void* output, size_t count, ncclDataType_t type,
                           ncclComm_t comm, cudaStream_t stream) {
  const Pattern pattern = {.name = "all-gather"};
  return AddCollective(pattern, {input, output, count, type}, comm, stream);
}

ncclResult_t ncclAlltoAll(const void* input, void* output, size_t count, ncclDataType_t type,
                          ncclComm_t comm, cudaStream_t stream) {
  const Pattern pattern = {.name = "all-to-all", .scatters = true};
  return AddCollective(pattern, {input, output, count, type}, comm, stream);
}

ncclResult_t ncclGather(const void* input, void* output, size_t count, ncclDataType_t type,
                        int root, ncclComm_t comm, cudaStream_t stream) {
  const Pattern pattern = {.name = "gather", .target = root};
  return AddCollective(pattern, {input, output, count, type}, comm, stream);
}

ncclResult_t ncclScatter(const void* input, void* output, size_t count, ncclDataType_t type,
                         int root, ncclComm_t comm, cudaStream_t stream) {
  const Pattern pattern = {.name = "scatter", .scatters = true, .source = root};
  return AddCollective(pattern, {input, output, count, type}, comm, stream);
}

ncclResult_t ncclBroadcast(const void* input, void* output, size_t count, ncclDataType_t type,
                           int root, ncclComm_t comm, cudaStream_t stream) {
  const Pattern pattern = {.name = "broadcast", .source = root};
  return AddCollective(pattern, {input, output, count, type}, comm, stream);
}

ncclResult_t ncclBcast(void* data, size_t count, ncclDataType_t type, int root, ncclComm_t comm,
                       cudaStream_t stream) {
  return ncclBroadcast(data, data, count, type, root, comm, stream);
}

ncclResult_t ncclSend(const void* data, size_t count, ncclDataType_t type, int peer,
                      ncclComm_t comm, cudaStream_t stream) {
  return AddTransfer({/*is_send=*/true, peer, data, count * ValueBytes(type)}, comm, stream);
}

ncclResult_t ncclRecv(void* data, size_t count, ncclDataType_t type, int peer, ncclComm_t comm,
                      cudaStream_t stream) {
  return AddTransfer({/*is_send=*/false, peer, data, count * ValueBytes(type)}, comm, stream);
}

ncclResult_t ncclGroupStart() {
  ++group.depth;
  return ncclSuccess;
}

ncclResult_t ncclGroupEnd() {
  --group.depth;
  return RunUnlessInGroup();
}

ncclResult_t ncclRedOpCreatePreMulSum(ncclRedOp_t* operation, void* factor, ncclDataType_t type,
                                      ncclScalarResidence_t, ncclComm_t) {
  *operation = kScaledSum;
  sum_factor = ReadValue(OnHost(factor), type);
  return ncclSuccess;
}

ncclResult_t ncclRedOpDestroy(ncclRedOp_t, ncclComm_t) {
  return ncclSuccess;
}

// Communicators.

ncclResult_t ncclGetUniqueId(ncclUniqueId* id) {
  std::snprintf(id->internal, sizeof id->internal, "%d-%.9f", gettid(), NowSeconds());
  return ncclSuccess;
}

ncclResult_t ncclCommInitRankConfig(ncclComm_t* comm, int size, ncclUniqueId id, int rank,
                                    ncclConfig_t*) {
  return ConnectAs(comm, new Communicator(id.internal, rank, size, EnsureContext()));
}

ncclResult_t ncclCommSplit(ncclComm_t comm, int color, int key, ncclComm_t* part, ncclConfig_t*) {
  return ConnectAs(part, CommunicatorOf(comm).Split(color, key));
}

ncclResult_t ncclCommCount(ncclComm_t comm, int* size) {
  *size = CommunicatorOf(comm).size();
  return ncclSuccess;
}

ncclResult_t ncclCommUserRank(ncclComm_t comm, int* rank) {
  *rank = CommunicatorOf(comm).rank();
  return ncclSuccess;
}

ncclResult_t ncclCommGetAsyncError(ncclComm_t, ncclResult_t* error) {
  *error = ncclSuccess;
  return ncclSuccess;
}

ncclResult_t ncclCommRegister(ncclComm_t, void* data, size_t, void** handle) {
  *handle = data;
  return ncclSuccess;
}

ncclResult_t ncclCommDeregister(ncclComm_t, void*) {
  return ncclSuccess;
}

ncclResult_t ncclCommFinalize(ncclComm_t) {
  return ncclSuccess;
}

ncclResult_t ncclCommDestroy(ncclComm_t comm) {
  delete reinterpret_cast<Communicator*>(comm);
  return ncclSuccess;
}

// It frees nothing, because another thread may be inside a call.
ncclResult_t ncclCommAbort(ncclComm_t) {
  return ncclSuccess;
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)

}  // namespace gg::mock_cuda
