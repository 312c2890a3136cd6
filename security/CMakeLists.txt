# SPDX-License-Identifier: Apache-2.0
gg_library(security
  SRCS access.cc authority.cc certificate.cc join_token.cc mac.cc openssl.cc openssl_exit.cc sha256.cc signing_key.cc tls_files.cc tls_memory.cc view_keyring.cc view_ticket.cc view_token.cc
  DEPS core platform
  ABSL status statusor strings time span
  PRIVATE_EXT openssl)
if(TARGET gg_proto)
  add_subdirectory(grpc)
endif()
