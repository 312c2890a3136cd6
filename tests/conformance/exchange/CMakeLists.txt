# SPDX-License-Identifier: Apache-2.0
if(TARGET gg_test_threads)
  set(deps core core/schedule core/metrics kernels/reference worker/arena worker/optim worker/exchange tests/support/inproc)
  set(sizes)
  if(GG_SANITIZE)  # less than half the time: 1, 2, 3, 5 and 8 workers
    set(sizes ENV "GTEST_FILTER=-*_p4:*_p6:*_p7:*_p9")
  endif()
  gg_test(exchange_methods_test SRCS async_methods_test.cc exchange_conformance_test.cc methods_test.cc optimizer_state_test.cc
          signs_test.cc DEPS ${deps} SUPPORT threads LABELS conformance TIMEOUT 900 ${sizes})
  gg_test(exchange_encoding_test SRCS coded_test.cc encoding_collectives_test.cc encoding_partners_test.cc encoding_push_test.cc encoding_test.cc
          DEPS ${deps} worker/wire SUPPORT threads LABELS conformance TIMEOUT 900 ${sizes})
  gg_test(exchange_updates_test SRCS block_kinds_test.cc outer_optimizer_test.cc DEPS ${deps} worker/elastic LABELS conformance)
  if(TARGET cuda_on_host)
    gg_test(exchange_cuda_on_host_test SRCS cuda_on_host_test.cc gpu_stalls_test.cc DEPS ${deps} SUPPORT threads LABELS cuda ${sizes})
    target_link_libraries(exchange_cuda_on_host_test PRIVATE cuda_on_host)
  endif()
  if(TARGET cuda_on_host AND TARGET gg_worker_transport_verbs)
    gg_test(exchange_gpu_direct_test SRCS gpu_direct_test.cc DEPS ${deps} rdma tests/support/fake_rdma worker/transport/verbs SUPPORT threads LABELS cuda)
    target_link_libraries(exchange_gpu_direct_test PRIVATE cuda_on_host)
  endif()
endif()
