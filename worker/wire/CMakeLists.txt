# SPDX-License-Identifier: Apache-2.0
gg_library(worker/wire
  SRCS encoding.cc float_link.cc half.cc host_queue.cc int8.cc message_buffer.cc prepared_buffer.cc topk.cc widening.cc
  DEPS core kernels worker/transport
  ABSL any_invocable core_headers memory status statusor strings time)
# Else the compiler keeps a branch around the one addition of the loop to fp16, and makes no vector code.
set_source_files_properties(half.cc TARGET_DIRECTORY ${compiled_in} PROPERTIES COMPILE_OPTIONS -fno-trapping-math)
