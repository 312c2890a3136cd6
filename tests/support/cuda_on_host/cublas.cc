// SPDX-License-Identifier: Apache-2.0
//
// Products as cuBLAS defines them: column-major, C = alpha op(A) op(B) + beta C.
#include <cstddef>
#include <optional>

#include "kernels/cuda/base/launch.h"
#include "tests/support/cuda_on_host/elements.h"
#include "tests/support/cuda_on_host/gpu.h"
#include "tests/support/cuda_on_host/libraries_on_host.h"

namespace gg::cuda_on_host {
namespace {

std::optional<DataType> CublasTypeOf(cudaDataType type) {
  switch (type) {
    case CUDA_R_16BF:
      return DataType::kBfloat16;
    case CUDA_R_16F:
      return DataType::kFloat16;
    case CUDA_R_32F:
      return DataType::kFloat32;
    default:
      return std::nullopt;
  }
}

struct Handle {
  cudaStream_t stream = nullptr;
  cublasMath_t math = CUBLAS_DEFAULT_MATH;
};

Handle& HandleOf(cublasHandle_t handle) {
  return *reinterpret_cast<Handle*>(handle);
}

double RoundedTo(DataType type, double value) {
  alignas(float) std::byte element[sizeof(float)];
  Set(type, element, 0, static_cast<float>(value));
  return Get(type, element, 0);
}

cublasStatus_t Gemm(cublasHandle_t handle, cublasOperation_t op_a, cublasOperation_t op_b,
                    int64_t m, int64_t n, int64_t k, const void* alpha, const void* a,
                    cudaDataType a_type, int64_t lda, long long a_step, const void* b,
                    cudaDataType b_type, int64_t ldb, long long b_step, const void* beta, void* c,
                    cudaDataType c_type, int64_t ldc, long long c_step, int64_t count,
                    cublasComputeType_t compute, cublasGemmAlgo_t) {
  const auto ta = CublasTypeOf(a_type), tb = CublasTypeOf(b_type), tc = CublasTypeOf(c_type);
  if (handle == nullptr) return CUBLAS_STATUS_NOT_INITIALIZED;
  if (!ta || !tb || !tc || ta != tb || (tc != ta && tc != DataType::kFloat32)) {
    return CUBLAS_STATUS_NOT_SUPPORTED;
  }
  const bool tf32 = compute == CUBLAS_COMPUTE_32F_FAST_TF32;
  if (compute != CUBLAS_COMPUTE_32F && !(tf32 && ta == DataType::kFloat32)) {
    return CUBLAS_STATUS_NOT_SUPPORTED;
  }
  if (ta == DataType::kBfloat16 && ComputeCapability() < 80) return CUBLAS_STATUS_NOT_SUPPORTED;
  if (m < 0 || n < 0 || k < 0 || lda < (op_a == CUBLAS_OP_N ? m : k) ||
      ldb < (op_b == CUBLAS_OP_N ? k : n) || ldc < m) {
    return CUBLAS_STATUS_INVALID_VALUE;
  }
  const float scale = *static_cast<const float*>(alpha), keep = *static_cast<const float*>(beta);
  // cuBLAS may cut a sum into parts, and keep those in the type of the result.
  const bool in_parts =
      tc != DataType::kFloat32 &&
      (HandleOf(handle).math & CUBLAS_MATH_DISALLOW_REDUCED_PRECISION_REDUCTION) == 0;
  Enqueue(HandleOf(handle).stream, [=, ta = *ta, tb = *tb, tc = *tc] {
    for (int64_t batch = 0; batch < count; ++batch) {
      for (int64_t j = 0; j < n; ++j) {
        for (int64_t i = 0; i < m; ++i) {
          double sum = 0;
          for (int64_t t = 0; t < k; ++t) {
            const int64_t at_a = batch * a_step + (op_a == CUBLAS_OP_N ? i + t * lda : t + i * lda);
            const int64_t at_b = batch * b_step + (op_b == CUBLAS_OP_N ? t + j * ldb : j + t * ldb);
            if (in_parts && t == k / 2) sum = RoundedTo(tc, sum);
            sum += Factor(ta, tf32, a, at_a) * Factor(tb, tf32, b, at_b);
          }
          const int64_t at = batch * c_step + i + j * ldc;
          // With beta zero, what lies in C is not read.
          const float before = keep == 0 ? 0 : keep * Get(tc, c, at);
          Set(tc, c, at, scale * static_cast<float>(sum) + before);
        }
      }
    }
  });
  return CUBLAS_STATUS_SUCCESS;
}

}  // namespace

cuda::CublasTable Cublas() {
  cuda::CublasTable table;
  table.cublasCreate_v2 = [](cublasHandle_t* handle) {
    *handle = reinterpret_cast<cublasHandle_t>(new Handle());
    return CUBLAS_STATUS_SUCCESS;
  };
  table.cublasDestroy_v2 = [](cublasHandle_t handle) {
    delete &HandleOf(handle);
    return CUBLAS_STATUS_SUCCESS;
  };
  table.cublasSetStream_v2 = [](cublasHandle_t handle, cudaStream_t stream) {
    HandleOf(handle).stream = stream;
    return CUBLAS_STATUS_SUCCESS;
  };
  table.cublasSetMathMode = [](cublasHandle_t handle, cublasMath_t math) {
    HandleOf(handle).math = math;
    return CUBLAS_STATUS_SUCCESS;
  };
  table.cublasSetWorkspace_v2 = [](cublasHandle_t, void*, size_t) { return CUBLAS_STATUS_SUCCESS; };
  table.cublasGemmStridedBatchedEx_64 = Gemm;
  return table;
}

}  // namespace gg::cuda_on_host
