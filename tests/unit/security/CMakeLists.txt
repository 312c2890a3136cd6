# SPDX-License-Identifier: Apache-2.0
gg_test(security_test
  SRCS access_test.cc authority_test.cc certificate_test.cc openssl_exit_test.cc tls_files_test.cc view_ticket_test.cc view_token_test.cc
  DEPS core proto security
  EXT openssl
  ABSL status strings time
  LABELS unit)
if(TARGET gg_security_grpc)
  gg_test(security_grpc_test SRCS gate_test.cc DEPS core security security/grpc ABSL status strings time LABELS unit)
endif()
