# SPDX-License-Identifier: Apache-2.0
# What `cmake --install` puts under a prefix. The .deb (CPack) and the wheel (pyproject.toml) hold the same files.
set(programs ggctl gg-coordinator gg-worker)
set(bin bin)
set(prefix "")
if(SKBUILD)
  # pip unpacks these two into the environment's bin/ and into its root, so the layout is the same.
  set(bin "${SKBUILD_SCRIPTS_DIR}")
  set(prefix "${SKBUILD_DATA_DIR}/")
  install(FILES python/gossipgrad.pth DESTINATION "${SKBUILD_PLATLIB_DIR}")
endif()
set(share "${prefix}share")

install(TARGETS ${programs} DESTINATION "${bin}")
install(TARGETS gossipgrad_codec DESTINATION "${prefix}lib/gossipgrad")
install(PROGRAMS ggctl/kubectl-gg ggctl/kubectl_complete-gg DESTINATION "${bin}")
install(DIRECTORY examples DESTINATION "${share}/gossipgrad" USE_SOURCE_PERMISSIONS PATTERN __pycache__ EXCLUDE)
install(PROGRAMS scripts/images-to-idx DESTINATION "${share}/gossipgrad/scripts")
install(FILES deploy/systemd/coordinator.env deploy/systemd/worker.env deploy/systemd/worker-gpu.env
        DESTINATION "${share}/gossipgrad/examples/systemd")
install(FILES deploy/slurm/gossipgrad.sbatch DESTINATION "${share}/gossipgrad/examples/slurm")
install(FILES deploy/systemd/gossipgrad-coordinator.service deploy/systemd/gossipgrad-worker.service deploy/systemd/gossipgrad-worker@.service
        DESTINATION "${prefix}lib/systemd/system")
install(FILES deploy/systemd/gossipgrad.sysusers DESTINATION "${prefix}lib/sysusers.d" RENAME gossipgrad.conf)
install(FILES LICENSE DESTINATION "${share}/doc/gossipgrad" RENAME copyright)

# The programs write their own man pages and completions, so these cannot go out of date.
set(help "${PROJECT_BINARY_DIR}/help")
install(CODE "set(programs_dir [[${CMAKE_RUNTIME_OUTPUT_DIRECTORY}]])
              set(help_dir [[${help}]])
              set(version ${PROJECT_VERSION})")
install(SCRIPT cmake/write_help.cmake)
install(DIRECTORY "${help}/" DESTINATION "${share}")

if(SKBUILD)
  # DT_RPATH, unlike DT_RUNPATH, also serves the libraries' own dependencies and wins over LD_LIBRARY_PATH.
  foreach(program IN LISTS programs)
    # As installed, and as packed, which is where auditwheel looks.
    set_target_properties(${program} PROPERTIES INSTALL_RPATH "$ORIGIN/../lib/gossipgrad;$ORIGIN/../data/lib/gossipgrad")
    target_link_options(${program} PRIVATE LINKER:--disable-new-dtags,--as-needed)
  endforeach()
  set(compiled_in "${GG_CLI11_INCLUDE}/CLI/CLI.hpp" "${GG_BOOST_INCLUDE}/boost/beast.hpp" "${GG_JSON_INCLUDE}/nlohmann/json.hpp"
                  "${GG_VERBS_INCLUDE}/infiniband/verbs.h" ${CUDA_cudart_static_LIBRARY})
  install(CODE "set(libraries_dir [[${prefix}lib/gossipgrad]])
                set(compiled_in [[${compiled_in}]])
                set(strip [[${CMAKE_STRIP}]])
                set(python [[${Python_EXECUTABLE}]])
                set(licenses_dir [[${share}/doc/gossipgrad/licenses]])")
  install(SCRIPT cmake/bundle_libraries.cmake)
  return()
endif()

# Debian's C++ library is older than the compiler's. The loader ignores $ORIGIN in a program that has a file capability.
if(NOT GG_IN_CONDA)
  execute_process(COMMAND "${CMAKE_CXX_COMPILER}" -print-file-name=libstdc++.so OUTPUT_VARIABLE library OUTPUT_STRIP_TRAILING_WHITESPACE)
  file(REAL_PATH "${library}" library)
  install(FILES "${library}" DESTINATION lib/gossipgrad RENAME libstdc++.so.6)
  set_property(TARGET ${programs} APPEND PROPERTY INSTALL_RPATH "$ORIGIN/../lib/gossipgrad" /usr/lib/gossipgrad)
endif()

# Some Kubernetes clusters mount the driver here and rely on LD_LIBRARY_PATH, which the loader ignores once the image's
# gg-worker gains its file capability. DT_RPATH still counts then, also for what the driver opens.
if(GG_HAVE_CUDA)
  foreach(program ggctl gg-worker)
    target_link_options(${program} PRIVATE LINKER:--disable-new-dtags,-rpath,/usr/local/nvidia/lib64)
  endforeach()
endif()

# Not in the system's site-packages, which the virtual environments that have torch do not see.
install(DIRECTORY python/gossipgrad DESTINATION "${share}/gossipgrad/python" PATTERN __pycache__ EXCLUDE)
install(FILES python/sitecustomize.py DESTINATION "${share}/gossipgrad/python")
install(PROGRAMS python/ggrun DESTINATION "${bin}")
install(CODE [[message(STATUS "For `import gossipgrad`, add ${CMAKE_INSTALL_PREFIX}/share/gossipgrad/python to PYTHONPATH")]])

set(CPACK_GENERATOR DEB)
set(CPACK_STRIP_FILES ON)
set(CPACK_PACKAGE_CONTACT "The GossipGraD authors")
set(CPACK_PACKAGE_DESCRIPTION "A coordinator, workers and the ggctl command line for data-parallel training in which
each worker exchanges weights with one or two partners per step.
To train PyTorch scripts, add /usr/share/gossipgrad/python to PYTHONPATH.")
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
    OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION science)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# Opened at run time where they are present.
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "ca-certificates, libopenblas0-openmp, libibverbs1, ibverbs-providers")
set(CPACK_DEBIAN_PACKAGE_SUGGESTS dataset-fashion-mnist)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA "${PROJECT_SOURCE_DIR}/deploy/debian/postinst")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)
