# SPDX-License-Identifier: Apache-2.0
gg_test(files_test SRCS archive_test.cc listed_store_test.cc saved_files_test.cc storage_test.cc store_test.cc tree_builder_test.cc DEPS core files files/storage security ABSL status statusor strings time LABELS unit)
