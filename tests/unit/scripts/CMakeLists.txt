# SPDX-License-Identifier: Apache-2.0
# The scripts that install, lint and test. They do not depend on the compiler's options, so sanitizer builds leave them out.
if(GG_SANITIZE OR GG_COMPONENTS)
  return()
endif()
find_program(GG_SCRIPTS_PYTHON python3 REQUIRED)
file(GLOB modules CONFIGURE_DEPENDS *_test.py)
foreach(module IN LISTS modules)
  cmake_path(GET module STEM name)
  add_test(NAME scripts_${name} COMMAND ${GG_SCRIPTS_PYTHON} -B -m unittest -v ${name}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(scripts_${name} PROPERTIES LABELS unit TIMEOUT 300 ENVIRONMENT "GG_BUILD_DIR=${PROJECT_BINARY_DIR}")
endforeach()
set_tests_properties(scripts_lint_test PROPERTIES LABELS lint)  # it needs the linters
