// SPDX-License-Identifier: Apache-2.0
#include "rdma/completion.h"

#include <gtest/gtest.h>

namespace gg::rdma {
namespace {

TEST(Completion, ErrorsSayWhatWithWhomAndWhatToDo) {
  EXPECT_TRUE(CompletionError({}, "x").ok());
  const absl::Status gone =
      CompletionError({.status = WorkStatus::kRetriesExceeded, .vendor_error = 0x81},
                      "block 3 to rank 2 (worker-c)");
  EXPECT_EQ(gone.code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(gone.message(),
            "block 3 to rank 2 (worker-c): transport retry counter exceeded (verbs status 12, "
            "vendor's 0x81): the peer does not "
            "answer: it has ended or closed the connection, a cable or port is down, a switch "
            "or firewall drops RDMA (RoCE v2: "
            "UDP port 4791), or --rdma-pkey or --rdma-traffic-class does not fit the fabric");
  EXPECT_EQ(CompletionError({.status = WorkStatus::kFlushed}, "x").code(),
            absl::StatusCode::kCancelled);
  EXPECT_EQ(CompletionError({.status = WorkStatus::kRemoteAccess}, "x").code(),
            absl::StatusCode::kInternal);
  EXPECT_EQ(CompletionError({.status = static_cast<WorkStatus>(99)}, "x").message(),
            "x: unknown error (verbs status 99): see dmesg");
}

}  // namespace
}  // namespace gg::rdma
