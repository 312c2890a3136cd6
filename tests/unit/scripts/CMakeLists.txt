# SPDX-License-Identifier: Apache-2.0
# The scripts that install, lint and test. They do not depend on the compiler's options, so sanitizer builds leave them out.
if(GG_SANITIZE OR GG_COMPONENTS)
  return()
endif()
find_program(GG_SCRIPTS_PYTHON python3 REQUIRED)
foreach(name install lint steps)
  add_test(NAME scripts_${name}_test COMMAND ${GG_SCRIPTS_PYTHON} -B -m unittest -v ${name}_test
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(scripts_${name}_test PROPERTIES LABELS unit TIMEOUT 300 ENVIRONMENT "GG_BUILD_DIR=${PROJECT_BINARY_DIR}")
endforeach()
set_tests_properties(scripts_lint_test PROPERTIES LABELS lint)  # it needs the linters
