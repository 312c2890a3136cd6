# SPDX-License-Identifier: Apache-2.0
gg_test(model_test
  SRCS builder_test.cc fit_test.cc graph_test.cc initial_test.cc op_mistakes_test.cc ops_test.cc window_test.cc zoo_test.cc
  DEPS core model model/ops model/zoo
  ABSL status statusor strings
  LABELS unit TURNS)
target_compile_definitions(model_test PRIVATE GG_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
add_subdirectory(onnx)
add_subdirectory(safetensors)
