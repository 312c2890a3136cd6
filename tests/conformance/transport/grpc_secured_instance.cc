// SPDX-License-Identifier: Apache-2.0
#include "tests/conformance/transport/grpc_secured_world.h"

namespace gg {
namespace {

TransportCase MakeCase(bool unix_socket) {
  return {.name = unix_socket ? "unix" : "tls",
          .make_world = [=] { return std::make_unique<SecuredWorld>(unix_socket); },
          .path_bytes = 60 << 20,
          .describes = unix_socket ? "grpc over unix socket" : "grpc over tcp 127.0.0.1:"};
}

TransportCase SharedMemoryCase() {
  return {.name = "sharedMemory",
          .make_world = [] { return std::make_unique<SecuredWorld>(true, true); },
          .path_bytes = 40 << 20,
          .describes = "grpc over shared memory"};
}

INSTANTIATE_TEST_SUITE_P(SecuredGrpc, TransportConformance,
                         ::testing::Values(MakeCase(false), MakeCase(true), SharedMemoryCase()),
                         [](const auto& param_info) { return param_info.param.name; });

}  // namespace
}  // namespace gg
