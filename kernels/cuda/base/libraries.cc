// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/base/libraries.h"

#include <array>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/base/direct_table.h"

namespace gg::cuda {
namespace {

using Opened = std::vector<std::shared_ptr<SharedLibrary>>;

#define GG_RESOLVE(name) GG_RETURN_IF_ERROR(library.Resolve(#name, table.name));

absl::Status ResolveAll(const SharedLibrary& library, DriverTable& table) {
  GG_CUDA_DRIVER_FUNCTIONS(GG_RESOLVE)
  return absl::OkStatus();
}
absl::Status ResolveAll(const SharedLibrary& library, CublasTable& table) {
  GG_CUBLAS_FUNCTIONS(GG_RESOLVE)
  return absl::OkStatus();
}
absl::Status ResolveAll(const SharedLibrary& library, CudnnTable& table) {
  GG_CUDNN_FUNCTIONS(GG_RESOLVE)
  return absl::OkStatus();
}
#undef GG_RESOLVE

template <typename Table>
absl::Status OpenTable(const std::string& name, Table& table, Opened& opened) {
  GG_ASSIGN_OR_RETURN(auto library, SharedLibrary::Open(name));
  GG_RETURN_IF_ERROR(ResolveAll(*library, table));
  opened.push_back(std::move(library));
  return absl::OkStatus();
}

std::string NameOf(const DriverTable& driver, CUresult result) {
  const char *name = nullptr, *text = nullptr;
  driver.cuGetErrorName(result, &name);
  driver.cuGetErrorString(result, &text);
  return absl::StrCat(name == nullptr ? "an error without a name" : name, " (",
                      text == nullptr ? "no text" : text, ")");
}

absl::Status NoGpu(absl::string_view reason) {
  return absl::UnavailableError(absl::StrCat("no NVIDIA GPU: ", reason));
}

absl::StatusOr<std::shared_ptr<const Libraries>> OpenForGpu(int index, DriverTable& driver) {
  auto libraries = std::make_shared<Libraries>();
  GG_RETURN_IF_ERROR(OpenDriver("libcuda.so.1", driver, libraries->opened));
  GG_RETURN_IF_ERROR(CheckGpu(driver));
  GG_ASSIGN_OR_RETURN(const GpuTraits gpu, ReadGpuTraits(driver, index));
  GG_RETURN_IF_ERROR(CheckKernelCode(gpu, BuiltKernelCode()));
  libraries->runtime = LinkedRuntime();
  GG_RETURN_IF_ERROR(OpenCublas(absl::StrCat("libcublas.so.", CUBLAS_VER_MAJOR), libraries->cublas,
                                libraries->opened));
  GG_RETURN_IF_ERROR(
      OpenCudnn(absl::StrCat("libcudnn.so.", CUDNN_MAJOR), libraries->cudnn, libraries->opened));
  GG_ASSIGN_OR_RETURN(const CudnnRelease cudnn, ReadCudnnRelease(*libraries->opened.back()));
  GG_RETURN_IF_ERROR(CheckCudnnRelease(gpu, cudnn, CUDART_VERSION));
  libraries->compute_capability = gpu.compute_capability;
  libraries->gpu_name = gpu.name;
  libraries->cudnn_version = cudnn.version;
  return libraries;
}

}  // namespace

RuntimeTable LinkedRuntime() {
  RuntimeTable table;
#define GG_TAKE(name) table.name = &::name;
  GG_CUDA_RUNTIME_FUNCTIONS(GG_TAKE)
#undef GG_TAKE
  table.cudaMalloc = [](void** pointer, size_t bytes) { return ::cudaMalloc(pointer, bytes); };
  table.cudaHostAlloc = [](void** pointer, size_t bytes, unsigned int flags) {
    return ::cudaHostAlloc(pointer, bytes, flags);
  };
  table.cudaEventCreateWithFlags = [](cudaEvent_t* event, unsigned int flags) {
    return ::cudaEventCreateWithFlags(event, flags);
  };
  return table;
}

absl::Status OpenDriver(const std::string& name, DriverTable& table, Opened& opened) {
  const absl::Status status = OpenTable(name, table, opened);
  if (status.ok()) return status;
  return NoGpu(absl::StrCat(status.message(), "; it comes with NVIDIA's driver"));
}

absl::Status OpenCublas(const std::string& name, CublasTable& table, Opened& opened) {
  return Annotate(OpenTable(name, table, opened),
                  "device cuda needs cuBLAS on the library search path");
}

absl::Status OpenCudnn(const std::string& name, CudnnTable& table, Opened& opened) {
  return Annotate(OpenTable(name, table, opened),
                  "device cuda needs cuDNN on the library search path");
}

absl::Status CheckGpu(const DriverTable& driver) {
  if (const CUresult result = driver.cuInit(0); result != CUDA_SUCCESS) {
    return NoGpu(absl::StrCat("cuInit says ", NameOf(driver, result)));
  }
  int count = 0;
  if (const CUresult result = driver.cuDeviceGetCount(&count); result != CUDA_SUCCESS) {
    return NoGpu(absl::StrCat("cuDeviceGetCount says ", NameOf(driver, result)));
  }
  if (count < 1) return NoGpu("the driver knows none (CUDA_VISIBLE_DEVICES may hide them)");
  int version = 0;
  if (const CUresult result = driver.cuDriverGetVersion(&version); result != CUDA_SUCCESS) {
    return NoGpu(absl::StrCat("cuDriverGetVersion says ", NameOf(driver, result)));
  }
  // A driver runs machine code of all minor versions of its major version.
  if (version / 1000 < CUDART_VERSION / 1000) {
    return absl::UnavailableError(absl::StrCat(
        "device cuda: the NVIDIA driver is made for CUDA ", CudaVersionText(version),
        ", this program for ", CudaVersionText(CUDART_VERSION), ": update the driver"));
  }
  return absl::OkStatus();
}

absl::StatusOr<GpuTraits> ReadGpuTraits(const DriverTable& driver, int index) {
  CUdevice gpu = 0;
  std::array<char, 256> name = {};
  int major = 0, minor = 0, version = 0;
  // The elements of a braced list are evaluated in order.
  for (const CUresult result :
       {driver.cuDeviceGet(&gpu, index),
        driver.cuDeviceGetName(name.data(), static_cast<int>(name.size()) - 1, gpu),
        driver.cuDeviceGetAttribute(&major, CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR, gpu),
        driver.cuDeviceGetAttribute(&minor, CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR, gpu),
        driver.cuDriverGetVersion(&version)}) {
    if (result != CUDA_SUCCESS) {
      return NoGpu(absl::StrCat("about GPU ", index, " the driver says ", NameOf(driver, result)));
    }
  }
  return GpuTraits{name.data(), 10 * major + minor, version};
}

absl::StatusOr<CudnnRelease> ReadCudnnRelease(const SharedLibrary& cudnn) {
  decltype(&::cudnnGetVersion) version = nullptr;
  decltype(&::cudnnGetCudartVersion) toolkit = nullptr;
  GG_RETURN_IF_ERROR(cudnn.Resolve("cudnnGetVersion", version));
  GG_RETURN_IF_ERROR(cudnn.Resolve("cudnnGetCudartVersion", toolkit));
  return CudnnRelease{static_cast<int>(version()), static_cast<int>(toolkit())};
}

absl::StatusOr<std::shared_ptr<const Libraries>> OpenLibraries() {
  DriverTable driver;
  return OpenForGpu(0, driver);
}

absl::Status CheckVisibleGpus() {
  DriverTable driver;
  int count = 1;
  for (int index = 0; index < count; ++index) {
    GG_ASSIGN_OR_RETURN(const auto libraries, OpenForGpu(index, driver));
    driver.cuDeviceGetCount(&count);  // CheckGpu has seen it succeed
  }
  return absl::OkStatus();
}

}  // namespace gg::cuda
