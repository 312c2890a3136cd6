# SPDX-License-Identifier: Apache-2.0
# Install step of the wheel (GgInstall.cmake): copies every library that the programs of programs_dir link, except glibc's,
# into libraries_dir. This is no job for auditwheel, because `pip install .` must give the same self-contained result and
# has no step after the build. `compiled_in` has a file of each library that is part of the programs themselves.
cmake_policy(VERSION 4.4)
file(GET_RUNTIME_DEPENDENCIES
     EXECUTABLES "${programs_dir}/ggctl" "${programs_dir}/gg-coordinator" "${programs_dir}/gg-worker"
     RESOLVED_DEPENDENCIES_VAR libraries
     PRE_EXCLUDE_REGEXES "^ld-linux" "^lib(c|m|mvec|dl|rt|pthread|resolv|util)\\.so")
file(MAKE_DIRECTORY "${libraries_dir}")
foreach(library IN LISTS libraries)
  cmake_path(GET library FILENAME soname)
  file(COPY_FILE "${library}" "${libraries_dir}/${soname}")  # follows links, which a wheel cannot hold
  # conda-forge ships GCC's libraries with debug information, a tenth of the wheel.
  if(soname MATCHES "^lib(stdc|gcc_s|gomp)")
    execute_process(COMMAND "${strip}" --strip-debug "${libraries_dir}/${soname}" COMMAND_ERROR_IS_FATAL ANY)
  endif()
endforeach()
execute_process(COMMAND "${python}" "${CMAKE_CURRENT_LIST_DIR}/write_notices.py" "${licenses_dir}" ${libraries} ${compiled_in}
                COMMAND_ERROR_IS_FATAL ANY)
