# SPDX-License-Identifier: Apache-2.0
# The file's messages: nobody but this folder, and its tests, reads them.
gg_need(protobuf)
find_program(GG_PROTOC protoc REQUIRED)
set(gen "${PROJECT_BINARY_DIR}/gen")
add_custom_command(
  OUTPUT "${gen}/model/onnx/onnx.pb.cc" "${gen}/model/onnx/onnx.pb.h"
  COMMAND ${CMAKE_COMMAND} -E make_directory "${gen}"
  COMMAND "${GG_PROTOC}" -I "${PROJECT_SOURCE_DIR}" --cpp_out=${gen} "${CMAKE_CURRENT_SOURCE_DIR}/onnx.proto"
  DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/onnx.proto" VERBATIM)
gg_messages(gg_model_onnx_messages "${gen}/model/onnx/onnx.pb.cc")
target_link_libraries(gg_model_onnx_messages PUBLIC gg_ext_protobuf)

gg_library(model/onnx
  SRCS assembly.cc call.cc decode.cc emitter.cc example_batch.cc export_notes.cc external_data.cc file_input.cc fold.cc fold_moves.cc import.cc lost_parameters.cc mapping/map_elementwise.cc
       mapping/map_layers.cc mapping/map_normalizations.cc mapping/map_parts.cc mapping/map_reductions.cc mapping/map_shapes.cc mapping/map_whole_numbers.cc mapping/map_windows.cc operators.cc record.cc repeats.cc simplify.cc source_model.cc tensor.cc write_unary.cc
       write_window.cc writer.cc message.cc metadata.cc surround.cc
  DEPS core platform model model/ops
  ABSL status statusor strings str_format span node_hash_map flat_hash_map flat_hash_set
  PRIVATE_EXT json)
target_link_libraries(gg_model_onnx PRIVATE gg_model_onnx_messages)
# This folder alone sees protobuf's headers (cmake/GgTargets.cmake).
if(GG_SANITIZE STREQUAL "thread")
  set_target_properties(gg_model_onnx PROPERTIES GG_NOT_INSTRUMENTED TRUE)
endif()
