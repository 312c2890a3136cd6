# SPDX-License-Identifier: Apache-2.0
# Real daemons as processes, driven from Python's standard library through ggctl.
if(NOT GG_BUILD_TESTS OR NOT TARGET ggctl OR NOT TARGET gg-worker OR NOT TARGET gg-coordinator)
  return()
endif()
# The system's own, because the packages of scripts/packages are installed for it; another one may come first in PATH.
find_program(GG_SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
if(GG_SYSTEM_PYTHON)
  set(Python3_EXECUTABLE ${GG_SYSTEM_PYTHON})
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)

set(slow 0)
if(GG_SANITIZE)
  set(slow 1)  # bounds on how long something takes are stretched
endif()

# gg_cluster_test(MODULE CLASS LABEL TIMEOUT [WAITS]): one unittest class is one ctest entry. Its processes fill the machine, so it
# runs alone, unless it WAITS: then it spends most of its time on leases, renewals and other timers, beside another test.
function(gg_cluster_test module class label timeout)
  string(REPLACE "test_" "" short ${module})
  set(name cluster_${short}_${class})
  add_test(NAME ${name}
           COMMAND ${Python3_EXECUTABLE} -B -m unittest -v ${module}.${class}
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set(alone ON)
  if("WAITS" IN_LIST ARGN AND NOT GG_SANITIZE)
    set(alone OFF)
  endif()
  set_tests_properties(${name} PROPERTIES
    LABELS ${label} TIMEOUT ${timeout} RUN_SERIAL ${alone}
    ENVIRONMENT "GG_BIN_DIR=${PROJECT_BINARY_DIR}/bin;GG_SOURCE_DIR=${PROJECT_SOURCE_DIR};GG_SLOW=${slow};GOSSIPGRAD_CACHE_DIR=${PROJECT_BINARY_DIR}/cache")
endfunction()

gg_cluster_test(test_runs Runs cluster 400)
gg_cluster_test(test_jobs Jobs cluster 300 WAITS)
gg_cluster_test(test_methods Methods cluster 1500)
gg_cluster_test(test_hybrid Hybrid cluster 400)
gg_cluster_test(test_verdicts Verdicts cluster 600)
gg_cluster_test(test_metrics Metrics cluster 400)
gg_cluster_test(test_faults Kills cluster 400)
gg_cluster_test(test_faults Frozen cluster 300)
gg_cluster_test(test_faults KillsByState cluster 300 WAITS)
gg_cluster_test(test_faults Environment cluster 300 WAITS)
gg_cluster_test(test_checkpoints Restarts cluster 600)
gg_cluster_test(test_checkpoints Interrupted cluster 400)
gg_cluster_test(test_checkpoints ChangedJob cluster 400)
gg_cluster_test(test_checkpoints WithoutACoordinator cluster 600)
gg_cluster_test(test_outer Resumes cluster 600)
gg_cluster_test(test_outer Joins cluster 300)
gg_cluster_test(test_pause Pausing cluster 600)
gg_cluster_test(test_stragglers Stragglers cluster 900)
gg_cluster_test(test_slow_links SlowLinks cluster 600 WAITS)
gg_cluster_test(test_logs Logs cluster 400)
gg_cluster_test(test_elastic Losses cluster 900)
gg_cluster_test(test_elastic ByHand cluster 900)
gg_cluster_test(test_elastic RollingRestart cluster 900 WAITS)
gg_cluster_test(test_elastic OnFashionMnist data 900)
gg_cluster_test(test_real_data Formats cluster 300)
gg_cluster_test(test_real_data OnDaemons cluster 400)
gg_cluster_test(test_remote_data Remote cluster 400 WAITS)
gg_cluster_test(test_bad_input BadData cluster 300)
gg_cluster_test(test_bad_input BadJobFile cluster 120)
gg_cluster_test(test_own_model Refusals cluster 300)
gg_cluster_test(test_own_model OnFashionMnist data 600)
gg_cluster_test(test_terminal OnATerminal cluster 300)
gg_cluster_test(test_top Top cluster 300)
gg_cluster_test(test_completion Shells cluster 300)
gg_cluster_test(test_operate Operate cluster 300)
gg_cluster_test(test_doctor OnOneMachine cluster 300)
gg_cluster_test(test_doctor OnSeveralMachines cluster 300)
gg_cluster_test(test_self_test SelfTest cluster 600)
gg_cluster_test(test_security Secured cluster 600 WAITS)
gg_cluster_test(test_shm SharedMemory cluster 300)
gg_cluster_test(test_page Served cluster 300)
gg_cluster_test(test_restart ByHand cluster 400 WAITS)
gg_cluster_test(test_restart Defaults cluster 30)
gg_cluster_test(test_upgrade Upgrade cluster 300)
gg_cluster_test(test_training Reproducible data 600)
gg_cluster_test(test_training Scaling data 600)
gg_cluster_test(test_training MainJob train 600)
gg_cluster_test(test_training Accuracy sweep 2400)
gg_cluster_test(test_rdma OverRdma verbs 1300)

# How scripts/chaos judges a cluster; nothing is started.
add_test(NAME chaos_excuses_test
         COMMAND ${Python3_EXECUTABLE} -B -m unittest -v excuses_test ledger_test
         WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/tests/chaos)
set_tests_properties(chaos_excuses_test PROPERTIES LABELS unit TIMEOUT 60)
