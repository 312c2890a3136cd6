# SPDX-License-Identifier: Apache-2.0
gg_library(files/storage
  SRCS aws_credentials.cc aws_profile.cc disk_storage.cc file_io.cc s3_bucket.cc s3_connection.cc s3_signature.cc
  DEPS core platform security
  PRIVATE_EXT boost curl json
  ABSL status statusor strings str_format time span cleanup)
