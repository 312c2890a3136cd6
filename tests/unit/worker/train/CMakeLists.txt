# SPDX-License-Identifier: Apache-2.0
gg_test(worker_train_test SRCS all_gather_test.cc batch_shares_test.cc checkpoint_clock_test.cc common_stop_test.cc epoch_barrier_test.cc epoch_test.cc explosion_test.cc model_handover_test.cc muster_test.cc norm_meter_test.cc progress_meter_test.cc sample_handover_test.cc standing_test.cc step_loop_test.cc step_phases_test.cc transfer_heartbeat_test.cc
        DEPS core/metrics worker/engine worker/nn worker/optim tests/support/inproc kernels/reference kernels/registry LABELS unit)
target_link_libraries(worker_train_test PRIVATE gg_test_network)
gg_test(worker_train_trainer_test
        SRCS engine_shares_test.cc hybrid_test.cc trainer_bits_test.cc trainer_jobs.cc trainer_scale_test.cc trainer_test.cc view_change_test.cc view_jobs.cc
        DEPS worker/engine worker/nn/models worker/data/formats/registry tests/support/inproc kernels/reference kernels/registry
        LABELS unit TIMEOUT 600)
if(GG_HAVE_CUDA)
  gg_test(worker_train_cuda_on_host_test SRCS trainer_cuda_on_host_test.cc trainer_fp16_test.cc trainer_jobs.cc
          DEPS model/ops worker/engine worker/nn/models worker/data/formats/registry tests/support/inproc kernels
          LABELS cuda TIMEOUT 600)
  target_link_libraries(worker_train_cuda_on_host_test PRIVATE cuda_on_host)
endif()
# Its own binary: it replaces the allocation functions of the whole program.
gg_test(worker_train_allocation_test
        SRCS step_allocation_test.cc trainer_jobs.cc ../../../support/allocations.cc
        DEPS worker/engine worker/nn/models worker/data/formats/registry tests/support/inproc kernels/registry
        LABELS unit)
