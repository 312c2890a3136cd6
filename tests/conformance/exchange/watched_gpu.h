// SPDX-License-Identifier: Apache-2.0
//
// The emulated GPU, with counters for the calls that stall a real one, and with faults on demand.
// Thread-safety: thread-safe. The state is global, so tests set it while no device works.
#ifndef GOSSIPGRAD_TESTS_CONFORMANCE_EXCHANGE_WATCHED_GPU_H_
#define GOSSIPGRAD_TESTS_CONFORMANCE_EXCHANGE_WATCHED_GPU_H_

#include <atomic>
#include <memory>

#include "kernels/cuda/cuda_device.h"
#include "tests/support/cuda_on_host/card.h"
#include "tests/support/cuda_on_host/libraries_on_host.h"

namespace gg {

struct WatchedGpu {
  static inline std::atomic<int> host_functions = 0;
  static inline thread_local int stream_waits = 0;  // by the calling thread
  // As after a fault in a kernel: host functions never run, and events report the error.
  static inline std::atomic<bool> faulted = false;
  static inline std::atomic<bool> flush_fails = false;

  static std::unique_ptr<Device> Make() {
    static const cuda::RuntimeTable kPlain = cuda_on_host::Runtime();
    auto libraries = std::make_shared<cuda::Libraries>(*cuda_on_host::AllLibraries());
    cuda::RuntimeTable& runtime = libraries->runtime;
    runtime.cudaLaunchHostFunc = [](cudaStream_t stream, cudaHostFn_t function, void* data) {
      ++host_functions;
      return faulted ? cudaSuccess : kPlain.cudaLaunchHostFunc(stream, function, data);
    };
    runtime.cudaStreamQuery = [](cudaStream_t stream) {
      ++stream_waits;
      return kPlain.cudaStreamQuery(stream);
    };
    runtime.cudaEventQuery = [](cudaEvent_t event) {
      return faulted ? cudaErrorIllegalAddress : kPlain.cudaEventQuery(event);
    };
    cuda::DirectTable direct = cuda_on_host::Direct();
    direct.cudaDeviceFlushGPUDirectRDMAWrites = [](cudaFlushGPUDirectRDMAWritesTarget,
                                                   cudaFlushGPUDirectRDMAWritesScope) {
      return flush_fails ? cudaErrorNotSupported : cuda_on_host::SeeCardWrites();
    };
    return MakeCudaDevice({}, libraries, direct, "GPU-watched").value();
  }
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_CONFORMANCE_EXCHANGE_WATCHED_GPU_H_
