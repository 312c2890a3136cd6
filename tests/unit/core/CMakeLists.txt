# SPDX-License-Identifier: Apache-2.0
gg_test(core_test SRCS apportion_test.cc baselines_test.cc clock_test.cc csv_cell_test.cc fail_points_test.cc wait_budget_test.cc rng_test.cc shares_test.cc small_function_test.cc status_test.cc utf8_test.cc worker_id_test.cc DEPS core ABSL span strings LABELS unit)
add_subdirectory(schedule)
foreach(folder spec metrics)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()
