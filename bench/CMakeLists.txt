# SPDX-License-Identifier: Apache-2.0
# Measuring programs; scripts/bench builds and runs them. They may use any folder.
add_subdirectory(data)
add_subdirectory(engine)
add_subdirectory(kernels)
add_subdirectory(shaped)
if(TARGET gg_worker_transport_grpc)
  add_subdirectory(collectives)
  add_subdirectory(coordinator)
  add_subdirectory(link)
endif()
