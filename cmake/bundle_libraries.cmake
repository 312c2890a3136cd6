# SPDX-License-Identifier: Apache-2.0
# Install step of the wheel (GgInstall.cmake): copies every library that the programs of programs_dir link, except glibc's,
# into libraries_dir, and the licences that Debian has for them into licenses_dir. This is no job for auditwheel, because
# `pip install .` must give the same self-contained result and has no step after the build.
file(GET_RUNTIME_DEPENDENCIES
     EXECUTABLES "${programs_dir}/ggctl" "${programs_dir}/gg-coordinator" "${programs_dir}/gg-worker"
     RESOLVED_DEPENDENCIES_VAR libraries
     PRE_EXCLUDE_REGEXES "^ld-linux" "^lib(c|m|mvec|dl|rt|pthread|resolv|util)\\.so")
file(MAKE_DIRECTORY "${libraries_dir}" "${licenses_dir}")
foreach(library IN LISTS libraries)
  cmake_path(GET library FILENAME soname)
  file(COPY_FILE "${library}" "${libraries_dir}/${soname}")  # follows links, which a wheel cannot hold

  execute_process(COMMAND dpkg-query --search "*/${soname}" OUTPUT_VARIABLE owner ERROR_QUIET)
  string(REGEX MATCH "^[^:]+" package "${owner}")
  if(library MATCHES "^(/usr)?/lib" AND EXISTS "/usr/share/doc/${package}/copyright")
    file(COPY_FILE "/usr/share/doc/${package}/copyright" "${licenses_dir}/${package}")
  endif()
endforeach()
