# SPDX-License-Identifier: Apache-2.0
gg_test(worker_nn_test
  SRCS param_arena_test.cc models_test.cc hooks_test.cc evaluate_test.cc dropout_test.cc batch_norm_test.cc
       fallback_test.cc blocks_test.cc loss_test.cc step_memory_test.cc
  DEPS core core/spec kernels kernels/reference kernels/registry model model/ops model/zoo worker/nn worker/nn/models worker/nn/plan
  LABELS unit TURNS)
# Its own binary: it replaces the allocation functions of the whole program.
gg_test(worker_nn_allocation_test
  SRCS allocation_test.cc ../../../support/allocations.cc
  DEPS core core/spec kernels kernels/registry platform worker/nn worker/nn/models worker/optim
  LABELS unit TURNS)
# Of its own: it writes files with the messages of ONNX.
gg_test(worker_nn_onnx_test
  SRCS onnx_training_test.cc
  DEPS kernels kernels/registry model model/onnx worker/nn worker/nn/plan
  LABELS unit TURNS)
target_link_libraries(worker_nn_onnx_test PRIVATE gg_model_onnx_messages)
add_subdirectory(plan)
