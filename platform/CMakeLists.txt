# SPDX-License-Identifier: Apache-2.0
gg_library(platform
  SRCS affinity.cc allocator.cc ca_bundle.cc cache_folder.cc cpu_features.cc cpu_list.cc cpu_quota.cc denormals.cc end_signals.cc file.cc file_limit.cc file_lock.cc host.cc listen.cc network.cc gpu/nvidia.cc gpu/nvml.cc gpu/pci.cc parallel.cc pause_meter.cc placed_thread.cc placement.cc spawn.cc topology.cc
  DEPS core
  ABSL status statusor strings time span function_ref)
target_link_libraries(${compiled_in} PRIVATE ${CMAKE_DL_LIBS})
