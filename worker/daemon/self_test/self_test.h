// SPDX-License-Identifier: Apache-2.0
//
// The parts of `ggctl doctor --self-test` that need a worker's devices and transports. ggctl runs
// each in a process of its own, and enforces its deadline.
// Thread-safety: call from main().
#ifndef GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_SELF_TEST_H_
#define GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_SELF_TEST_H_

#include <string>

namespace gg {

// `part`: versions; fp32, tf32, bf16 or fp16 for the kernels of `device`; copy; shared-memory; grpc.
// Prints progress to standard error, then one JSON document with "result" (passed, failed or
// skipped), "summary" and "details" to standard output. Returns the exit code: 1 if it failed.
int RunSelfTestPart(const std::string& part, const std::string& device, int threads);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_SELF_TEST_H_
