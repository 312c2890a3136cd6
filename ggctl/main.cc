// SPDX-License-Identifier: Apache-2.0
#include <grpcpp/version_info.h>
#include <signal.h>

#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "core/memory_limit.h"
#include "ggctl/cli.h"
#include "platform/cpu_quota.h"
#include "security/openssl_exit.h"

#if GRPC_CPP_VERSION_MAJOR == 1 && GRPC_CPP_VERSION_MINOR < 65
#include <grpc/support/log.h>
#define GG_GRPC_LOGS_BY_ITSELF 1
#else
#include "absl/log/globals.h"
#endif

namespace {

// What it would write to standard error, again and again while it tries, is in the error of the call as well.
void SilenceGrpc() {
  if (std::getenv("GRPC_VERBOSITY") != nullptr) return;
#ifdef GG_GRPC_LOGS_BY_ITSELF
  gpr_set_log_function([](gpr_log_func_args*) {});
#else
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#endif
}

}  // namespace

int main(int argc, char** argv) {
  // A closed pipe behind us ends the output, not the clean-up of child processes.
  signal(SIGPIPE, SIG_IGN);
  SilenceGrpc();
  gg::SkipOpenSslCleanup();
  gg::SetMemoryLimit(static_cast<int64_t>(gg::CgroupMemoryLimit()));
  return gg::RunGgctl(std::vector<std::string>(argv + 1, argv + argc), std::cout, std::cerr);
}
