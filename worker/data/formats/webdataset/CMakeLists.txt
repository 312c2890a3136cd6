# SPDX-License-Identifier: Apache-2.0
gg_library(worker/data/formats/webdataset
  SRCS http_client.cc local_shards.cc remote_shards.cc shard_cache.cc shard_list.cc tar.cc tar_samples.cc waiting.cc
       webdataset.cc
  DEPS core platform core/spec worker/data worker/data/formats
  PRIVATE_EXT curl json xxhash
  ABSL status statusor strings str_format span time function_ref core_headers)
