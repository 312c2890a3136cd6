# SPDX-License-Identifier: Apache-2.0
# The .cu sources are compiled once more, as C++, by tests/support/cuda_on_host.
set(kernels
    batch_norm.cu bias.cu binary.cu dropout.cu layer_norm.cu loss.cu loss_scale.cu lrn.cu moves.cu padding.cu pooling.cu reduce.cu
    shape_ops.cu softmax.cu tensors.cu unary.cu vectors.cu)
gg_library(kernels/cuda/ops
  SRCS
    ${kernels}
    channels_last.cc cudnn/convolution.cc cudnn/convolution_tuner.cc cuda_kernel.cc cudnn/cudnn_activation.cc cudnn/cudnn_batch_norm.cc cudnn/cudnn_lrn.cc cudnn/cudnn_ops.cc
    cudnn/cudnn_pooling.cc cudnn/descriptors.cc identity.cc linear.cc matmul.cc old_glibc.cc prepare.cc products.cc
  DEPS core model model/ops kernels kernels/reference/ops kernels/cuda/base
  EXT cuda
  ABSL status statusor strings span cleanup time)
# No contraction to fused multiply-add: weights that are mixed on different devices have the same bits.
target_compile_options(gg_kernels_cuda_ops PRIVATE
  "$<$<COMPILE_LANGUAGE:CUDA>:--extended-lambda;--expt-relaxed-constexpr;-fmad=false>")
