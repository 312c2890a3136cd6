# SPDX-License-Identifier: Apache-2.0
gg_test(worker_data_test SRCS batch_source_test.cc deal_test.cc sample_loader_test.cc shard_store_test.cc shards_test.cc
        DEPS core worker/data LABELS unit)
foreach(part formats image npy webdataset)
  add_subdirectory(${part})
endforeach()
