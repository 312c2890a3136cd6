# SPDX-License-Identifier: Apache-2.0
gg_library(kernels/codec SRCS codec.cc)

# The Python package loads this library from lib/gossipgrad, beside the directory of the programs.
add_library(gossipgrad_codec MODULE codec.cc)
target_link_libraries(gossipgrad_codec PRIVATE gg_compile_settings)
target_link_options(gossipgrad_codec PRIVATE LINKER:--as-needed)
set_target_properties(gossipgrad_codec PROPERTIES
  LIBRARY_OUTPUT_DIRECTORY "${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/../lib/gossipgrad")
# Without traps, the compiler may compute both sides of a choice, and so vectorises it.
set_source_files_properties(codec.cc PROPERTIES COMPILE_OPTIONS "${GG_HOT_OPTIONS};-fno-trapping-math;-funroll-loops")
