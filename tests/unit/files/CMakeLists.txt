# SPDX-License-Identifier: Apache-2.0
gg_test(files_test SRCS archive_test.cc store_test.cc DEPS core files security ABSL status statusor strings time LABELS unit)
