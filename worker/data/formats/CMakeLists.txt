# SPDX-License-Identifier: Apache-2.0
gg_library(worker/data/formats
  SRCS byte_stream.cc cache_file.cc cifar.cc class_targets.cc class_tree.cc data_folder.cc found_data.cc idx.cc idx_names.cc
       image_folder.cc label_lists.cc listing.cc name_words.cc pixel_files.cc record_index.cc shard_count.cc synthetic.cc task.cc
       text_encoding.cc
  DEPS core core/spec worker/data worker/data/image
  PRIVATE_EXT zlib
  ABSL algorithm_container function_ref span status statusor str_format strings time)
add_subdirectory(npy)
add_subdirectory(table)
add_subdirectory(csv)
add_subdirectory(parquet)
add_subdirectory(webdataset)
add_subdirectory(registry)
