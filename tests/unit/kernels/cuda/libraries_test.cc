// SPDX-License-Identifier: Apache-2.0
//
// What a machine without an NVIDIA GPU, or with half of NVIDIA's software, is told.
#include "kernels/cuda/base/libraries.h"

#include <dlfcn.h>

#include <cstdio>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/base/first_gpu.h"
#include "kernels/device.h"
#include "tests/support/nvml_on_host.h"

namespace gg::cuda {
namespace {

using Opened = std::vector<std::shared_ptr<SharedLibrary>>;

void ExpectUnavailable(const absl::Status& status, std::initializer_list<const char*> parts) {
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable) << status;
  for (const char* part : parts) {
    EXPECT_TRUE(absl::StrContains(status.message(), part)) << part << " in " << status;
  }
}

TEST(CudaLibraries, AMissingLibraryIsNamed) {
  Opened opened;
  DriverTable driver;
  ExpectUnavailable(OpenDriver("libnot-there.so.1", driver, opened),
                    {"no NVIDIA GPU", "libnot-there.so.1", "driver"});
  CublasTable cublas;
  ExpectUnavailable(OpenCublas("libnot-there.so.2", cublas, opened),
                    {"cuBLAS", "libnot-there.so.2"});
  CudnnTable cudnn;
  ExpectUnavailable(OpenCudnn("libnot-there.so.3", cudnn, opened), {"cuDNN", "libnot-there.so.3"});
  EXPECT_TRUE(opened.empty());
}

TEST(CudaLibraries, ALibraryWithoutAFunctionNamesIt) {
  Opened opened;
  CudnnTable cudnn;
  ExpectUnavailable(OpenCudnn("libm.so.6", cudnn, opened),
                    {"libm.so.6 has no function cudnnCreate", "newer"});
  EXPECT_TRUE(opened.empty());
}

// Opening it needs no GPU. Skipped, with the loader's words, where only its headers are: the library is opened at run time and optional.
TEST(CudaLibraries, TheInstalledCudnnHasAllFunctions) {
  const std::string name = absl::StrCat("libcudnn.so.", CUDNN_MAJOR);
  if (const auto library = SharedLibrary::Open(name); !library.ok())
    GTEST_SKIP() << library.status();
  Opened opened;
  CudnnTable cudnn;
  ASSERT_EQ(OpenCudnn(name, cudnn, opened), absl::OkStatus());
  const CudnnRelease release = ReadCudnnRelease(*opened.back()).value();
  EXPECT_EQ(release.version / 10000, CUDNN_MAJOR);
  EXPECT_EQ(CheckCudnnRelease({"H200", 90, CUDART_VERSION}, release, CUDART_VERSION),
            absl::OkStatus());
}

TEST(CudaLibraries, AFunctionThatIsThereIsFound) {
  auto library = SharedLibrary::Open("libm.so.6");
  ASSERT_TRUE(library.ok()) << library.status();
  double (*cosine)(double) = nullptr;
  ASSERT_TRUE((*library)->Resolve("cos", cosine).ok());
  EXPECT_EQ(cosine(0), 1);
}

TEST(CudaLibraries, TheGpuIsKnownByWhatToolsCallIt) {
  EXPECT_EQ(UuidOfFirstGpu(*SharedLibrary::Open(GG_NVML_ON_HOST).value()), kGpuOnHostUuid);
  EXPECT_EQ(UuidOfFirstGpu(*SharedLibrary::Open("libm.so.6").value()), "");  // too old to tell
}

// A driver whose answers are the arguments.
template <CUresult kInit, int kDevices, int kVersion>
DriverTable Driver() {
  DriverTable table;
  table.cuInit = [](unsigned) { return kInit; };
  table.cuGetErrorName = [](CUresult, const char** name) {
    *name = "CUDA_ERROR_NO_DEVICE";
    return CUDA_SUCCESS;
  };
  table.cuGetErrorString = [](CUresult, const char** text) {
    *text = "no CUDA-capable device is detected";
    return CUDA_SUCCESS;
  };
  table.cuDeviceGetCount = [](int* count) {
    *count = kDevices;
    return CUDA_SUCCESS;
  };
  table.cuDriverGetVersion = [](int* version) {
    *version = kVersion;
    return CUDA_SUCCESS;
  };
  return table;
}

TEST(CudaLibraries, WithoutAGpuTheDriversWordsAreRepeated) {
  ExpectUnavailable(
      CheckGpu(Driver<CUDA_ERROR_NO_DEVICE, 0, CUDART_VERSION>()),
      {"no NVIDIA GPU: cuInit says CUDA_ERROR_NO_DEVICE", "no CUDA-capable device is detected"});
  ExpectUnavailable(CheckGpu(Driver<CUDA_SUCCESS, 0, CUDART_VERSION>()),
                    {"no NVIDIA GPU", "CUDA_VISIBLE_DEVICES"});
}

TEST(CudaLibraries, AnOlderDriverIsToldFromNoGpu) {
  ExpectUnavailable(CheckGpu(Driver<CUDA_SUCCESS, 1, 11040>()), {"11.4", "update the driver"});
  // Of the same major version, older or newer: runs.
  EXPECT_TRUE(CheckGpu(Driver<CUDA_SUCCESS, 1, CUDART_VERSION / 1000 * 1000>()).ok());
  EXPECT_TRUE(CheckGpu(Driver<CUDA_SUCCESS, 1, CUDART_VERSION + 1000>()).ok());
}

TEST(CudaLibraries, TheDriverTellsTheGenerationOfEachGpu) {
  DriverTable driver = Driver<CUDA_SUCCESS, 2, 12040>();
  driver.cuDeviceGet = [](CUdevice* gpu, int index) {
    *gpu = index;
    return index < 2 ? CUDA_SUCCESS : CUDA_ERROR_INVALID_DEVICE;
  };
  driver.cuDeviceGetName = [](char* name, int size, CUdevice gpu) {
    std::snprintf(name, static_cast<size_t>(size), "model %d", gpu);
    return CUDA_SUCCESS;
  };
  driver.cuDeviceGetAttribute = [](int* value, CUdevice_attribute attribute, CUdevice gpu) {
    *value = attribute == CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR ? 6 + gpu : 5;
    return CUDA_SUCCESS;
  };
  const GpuTraits gpu = ReadGpuTraits(driver, 1).value();
  EXPECT_EQ(gpu.name, "model 1");
  EXPECT_EQ(gpu.compute_capability, 75);
  EXPECT_EQ(gpu.driver, 12040);
  ExpectUnavailable(ReadGpuTraits(driver, 2).status(), {"GPU 2"});
}

TEST(CudaLibraries, AGpuWithoutKernelsIsToldHowToBuildThem) {
  const KernelCode code = {.toolkit = 13000, .machine = {80}, .ptx = {90}};
  ExpectUnavailable(
      CheckKernelCode({"Tesla P100", 60, 13000}, code),
      {"Tesla P100 (compute capability 6.0)", "CUDA 12, cuDNN 9.10", "ARCHITECTURES=60"});
  ExpectUnavailable(CheckKernelCode({"T4", 75, 13000}, code),
                    {"build with -DGG_CUDA_ARCHITECTURES=75"});
  for (const int capability : {80, 89, 90, 120}) {
    EXPECT_EQ(CheckKernelCode({"GPU", capability, 13000}, code), absl::OkStatus());
  }
  for (const int capability : {80, 90}) {
    EXPECT_FALSE(
        CheckKernelCode({"GPU", capability, 13000}, {.toolkit = 13000, .machine = {86}}).ok());
  }
}

TEST(CudaLibraries, OnlyPtxNeedsADriverAsNewAsTheToolkit) {
  const KernelCode code = {.toolkit = 12090, .machine = {80}, .ptx = {50}};
  EXPECT_EQ(CheckKernelCode({"A100", 80, 12040}, code), absl::OkStatus());
  ExpectUnavailable(CheckKernelCode({"T4", 75, 12040}, code),
                    {"PTX of CUDA 12.9", "CUDA 12.4", "update the driver", "ARCHITECTURES=75"});
  EXPECT_EQ(CheckKernelCode({"T4", 75, 12090}, code), absl::OkStatus());
}

TEST(CudaLibraries, CudnnMustFitTheGpuAndTheToolkit) {
  const GpuTraits pascal = {"Tesla P100", 60, 12090}, turing = {"T4", 75, 12090};
  EXPECT_EQ(CheckCudnnRelease(pascal, {91002, 12090}, 12040), absl::OkStatus());
  EXPECT_EQ(CheckCudnnRelease(turing, {91100, 12090}, 12040), absl::OkStatus());
  ExpectUnavailable(CheckCudnnRelease(pascal, {91100, 12090}, 12040),
                    {"cuDNN 9.11 does not support Tesla P100", "cuDNN 9.10"});
  ExpectUnavailable(CheckCudnnRelease(turing, {91900, 13010}, 12040),
                    {"cuDNN 9.19 is made for CUDA 13", "cuDNN for CUDA 12"});
}

TEST(CudaLibraries, ALibraryStaysLoaded) {
  ASSERT_TRUE(SharedLibrary::Open(GG_NVML_ON_HOST).ok());
  EXPECT_NE(dlopen(GG_NVML_ON_HOST, RTLD_NOW | RTLD_NOLOAD), nullptr);
}

TEST(CudaLibraries, ErrorsHaveTheirCodes) {
  using absl::StatusCode;
  EXPECT_TRUE(StatusOf(cudaSuccess, "x").ok());
  EXPECT_TRUE(StatusOf(CUBLAS_STATUS_SUCCESS, "x").ok());
  EXPECT_TRUE(StatusOf(CUDNN_STATUS_SUCCESS, "x").ok());
  const std::pair<absl::Status, StatusCode> cases[] = {
      {StatusOf(cudaErrorMemoryAllocation, "x"), StatusCode::kResourceExhausted},
      {StatusOf(cudaErrorNoDevice, "x"), StatusCode::kUnavailable},
      {StatusOf(cudaErrorNoKernelImageForDevice, "x"), StatusCode::kUnavailable},
      {StatusOf(cudaErrorIllegalAddress, "x"), StatusCode::kInternal},
      {StatusOf(cudaErrorInvalidValue, "x"), StatusCode::kInternal},
      {StatusOf(CUBLAS_STATUS_ALLOC_FAILED, "x"), StatusCode::kResourceExhausted},
      {StatusOf(CUBLAS_STATUS_NOT_SUPPORTED, "x"), StatusCode::kUnimplemented},
      {StatusOf(CUBLAS_STATUS_ARCH_MISMATCH, "x"), StatusCode::kUnavailable},
      {StatusOf(CUBLAS_STATUS_INVALID_VALUE, "x"), StatusCode::kInternal},
      {StatusOf(CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED, "x"),
       StatusCode::kResourceExhausted},
      {StatusOf(CUDNN_STATUS_NOT_SUPPORTED_SHAPE, "x"), StatusCode::kUnimplemented},
      {StatusOf(CUDNN_STATUS_NOT_SUPPORTED_ARCH_MISMATCH, "x"), StatusCode::kUnavailable},
      {StatusOf(CUDNN_STATUS_SUBLIBRARY_LOADING_FAILED, "x"), StatusCode::kUnavailable},
      {StatusOf(CUDNN_STATUS_BAD_PARAM, "x"), StatusCode::kInternal}};
  for (const auto& [status, code] : cases) {
    EXPECT_EQ(status.code(), code) << status;
    EXPECT_TRUE(absl::StartsWith(status.message(), "x: ")) << status;
  }
  EXPECT_TRUE(absl::StrContains(StatusOf(cudaErrorIllegalAddress, "x").message(), "restart it"));
}

// One binary starts on every machine: where no GPU is, the device says so, and nothing else changes.
TEST(CudaLibraries, WhereTheDeviceCannotBeItSaysWhy) {
  const auto device = MakeDevice("cuda", {});
  if (!device.ok()) ExpectUnavailable(device.status(), {"NVIDIA"});
  EXPECT_TRUE(MakeDevice("auto", {}).ok());
}

}  // namespace
}  // namespace gg::cuda
