# SPDX-License-Identifier: Apache-2.0
add_subdirectory(image)
gg_library(worker/data
  SRCS bad_records.cc batch_source.cc record_pool.cc sample_decoder.cc sample_loader.cc shard_store.cc shards.cc
  DEPS core core/spec worker/data/image worker/samples
  ABSL status statusor strings time span core_headers function_ref)
add_subdirectory(formats)
