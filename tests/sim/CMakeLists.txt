# SPDX-License-Identifier: Apache-2.0
if(GG_BUILD_TESTS AND TARGET gg_test_sim)
  set(deps core core/schedule core/metrics kernels/reference worker/nn worker/collective worker/data worker/exchange worker/trade worker/transport)
  gg_test(sim_methods_test
    SRCS sim_async_test.cc sim_consensus_test.cc sim_encoding_test.cc sim_mean_test.cc sim_methods_test.cc sim_partners_test.cc
         sim_schedules_test.cc sim_sgp_test.cc sim_signs_test.cc
    DEPS ${deps} coordinator/state SUPPORT sim LABELS sim TURNS TIMEOUT 900)
  gg_test(sim_exchange_test
    SRCS sim_clock_test.cc sim_damage_test.cc sim_disorder_test.cc sim_exchange_test.cc sim_fresh_test.cc sim_frozen_test.cc sim_guard_test.cc
         sim_loss_test.cc sim_pacing_test.cc sim_ring_test.cc
    DEPS ${deps} SUPPORT threads LABELS sim TURNS TIMEOUT 900)
  target_compile_definitions(sim_exchange_test PRIVATE GG_SIM_TESTDATA="${CMAKE_CURRENT_SOURCE_DIR}/testdata")
  # Hands a turn from thread to thread some million times: slow where others want the processors.
  gg_test(sim_epochs_test SRCS sim_epochs_test.cc sim_streaming_test.cc DEPS ${deps} SUPPORT sim LABELS sim TURNS TIMEOUT 1800)
endif()
if(GG_BUILD_TESTS AND TARGET gg_test_network AND TARGET gg_coordinator_service AND TARGET gg_worker_daemon)
  gg_test(sim_faults_test SRCS cluster/sim_coordinator.cc cluster/sim_daemon.cc cluster/sim_fabric.cc cluster/sim_faults_test.cc cluster/sim_job.cc cluster/sim_ledger.cc
          DEPS core core/metrics core/spec kernels coordinator/service coordinator/state coordinator/store proto/codec worker/control worker/daemon worker/data worker/exchange worker/transport
          ABSL strings time SUPPORT network LABELS sim TURNS TIMEOUT 2400)
  # The coordinator and the kernels each have an Event.
  set_source_files_properties(cluster/sim_coordinator.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  # The first 40 schedules of faults try every method, with and without corrupt messages; two use checkpoints.
  set(seeds 40)
  if(GG_SANITIZE)
    set(seeds 12)  # each takes ten times as long
  else()
    # Each GG_SEED has the next 240 to itself.
    foreach(first 41 101 161 221)
      set(range "$((${first} + 240 * (\${GG_SEED:-1} - 1))):60")
      add_test(NAME sim_faults_from_${first}
               COMMAND sh -c "GG_SIM_SEEDS=${range} exec \"$0\" '--gtest_filter=*AJobComes*'" $<TARGET_FILE:sim_faults_test>)
      set_tests_properties(sim_faults_from_${first} PROPERTIES LABELS sweep TIMEOUT 2400)
    endforeach()
    gg_part_needs(sweep sim_faults_test)
  endif()
  set_property(TEST sim_faults_test APPEND PROPERTY ENVIRONMENT "GG_SIM_SEEDS=1:${seeds}")
endif()
