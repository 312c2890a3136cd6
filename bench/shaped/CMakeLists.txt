# SPDX-License-Identifier: Apache-2.0
add_executable(gg-bench-delay delay_line.cc)
target_link_libraries(gg-bench-delay PRIVATE gg_core)
if(GG_BUILD_TESTS)
  gg_part_needs(data gg-bench-delay)
endif()
