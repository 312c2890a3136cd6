# SPDX-License-Identifier: Apache-2.0
if(GG_BUILD_TESTS AND TARGET gg_test_sim)
  foreach(name async consensus damage disorder encoding exchange frozen guard loss mean methods no_wait pacing partners schedules sgp)
    gg_test(sim_${name}_test SRCS sim_${name}_test.cc
            DEPS core core/schedule core/metrics kernels/reference worker/nn worker/collective worker/exchange worker/transport
            SUPPORT sim LABELS sim TURNS)
  endforeach()
  target_link_libraries(sim_async_test PRIVATE gg_coordinator_state)
  target_link_libraries(sim_consensus_test PRIVATE gg_coordinator_state)
  target_link_libraries(sim_pacing_test PRIVATE gg_test_threads)
  target_compile_definitions(sim_exchange_test PRIVATE GG_SIM_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
  gg_test(sim_ring_test SRCS sim_ring_test.cc DEPS core core/metrics worker/data worker/trade worker/transport
          SUPPORT network LABELS sim TURNS)
  foreach(name epochs streaming)
    gg_test(sim_${name}_test SRCS sim_${name}_test.cc
      DEPS core core/metrics worker/data worker/exchange worker/trade worker/transport SUPPORT sim LABELS sim TURNS
      TIMEOUT 900)  # hands a turn from thread to thread some million times: slow where others want the processors
  endforeach()
  gg_test(sim_clock_test SRCS sim_clock_test.cc DEPS core SUPPORT network LABELS sim TURNS)
endif()
if(GG_BUILD_TESTS AND TARGET gg_test_network AND TARGET gg_coordinator_service AND TARGET gg_worker_daemon)
  gg_test(sim_faults_test SRCS cluster/sim_coordinator.cc cluster/sim_daemon.cc cluster/sim_fabric.cc cluster/sim_faults_test.cc cluster/sim_job.cc cluster/sim_ledger.cc
          DEPS core core/metrics core/spec kernels coordinator/service coordinator/state coordinator/store proto/codec worker/control worker/daemon worker/data worker/exchange worker/transport
          ABSL strings time SUPPORT network LABELS sim TURNS TIMEOUT 2400)
  # Coordinator and worker have names in common.
  set_target_properties(sim_faults_test PROPERTIES UNITY_BUILD OFF)
  # A thousand schedules of faults. The first 40 try every method, with and without corrupt messages; two use checkpoints.
  set(seeds 40)
  if(GG_SANITIZE)
    set(seeds 12)  # each takes ten times as long
  else()
    foreach(first 41 281 521 761)
      add_test(NAME sim_faults_from_${first} COMMAND sim_faults_test --gtest_filter=*AJobComes*)
      set_tests_properties(sim_faults_from_${first} PROPERTIES LABELS sweep TIMEOUT 2400 ENVIRONMENT "GG_SIM_SEEDS=${first}:240")
    endforeach()
  endif()
  set_property(TEST sim_faults_test APPEND PROPERTY ENVIRONMENT "GG_SIM_SEEDS=1:${seeds}")
endif()
