# SPDX-License-Identifier: Apache-2.0
add_subdirectory(storage)
gg_library(files
  SRCS archive.cc artifact.cc backup.cc block_store.cc block_transfer.cc bucket_records.cc bucket_recovery.cc channel.cc client.cc cluster_secrets.cc download.cc file_list.cc
       git_files.cc job_logs.cc local_files.cc retention.cc saved_files.cc selection.cc store.cc store_layout.cc tree.cc
       tree_builder.cc
  DEPS core files/storage platform proto security security/grpc
  EXT grpc zlib
  PRIVATE_EXT xxhash
  ABSL status statusor strings str_format time span cleanup)
