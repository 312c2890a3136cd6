// SPDX-License-Identifier: Apache-2.0
//
// What every call on a secured server passes before anybody reads it: the role of its caller (access.h), how many requests that
// caller makes, and a deadline, by which gRPC ends a request that trickles in.
// Thread-safety: thread-safe, never blocks.
#ifndef GOSSIPGRAD_SECURITY_GRPC_GATE_H_
#define GOSSIPGRAD_SECURITY_GRPC_GATE_H_

#include <grpcpp/security/auth_metadata_processor.h>

#include <functional>
#include <map>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/sync.h"
#include "security/certificate.h"

namespace gg {

struct GateOptions {
  double requests_per_second = 100;  // of one caller, by the name in its certificate
  double burst = 200;                // requests
  absl::Duration longest_request = absl::Minutes(10);
  // Gets a Certificate::Subject. It may be null, and must not block.
  std::function<bool(const std::string&)> is_revoked = nullptr;
};

class Gate final : public grpc::AuthMetadataProcessor {
 public:
  explicit Gate(const GateOptions& options) : options_(options) {}

  bool IsBlocking() const override { return false; }
  grpc::Status Process(const InputMetadata& metadata, grpc::AuthContext* context,
                       OutputMetadata* consumed, OutputMetadata* response) override;

  // kPermissionDenied: the role; kInvalidArgument: no deadline, or one too far away; kResourceExhausted: too many requests.
  // `timeout` is that of the call, infinite where it has none.
  absl::Status Admit(const Certificate& caller, absl::string_view method, absl::Duration timeout,
                     absl::Time now);
  // Callers that have not got back all their requests yet, and some of those that have.
  size_t counted_callers();

 private:
  struct Budget {
    double left = 0;
    absl::Time as_of;
  };
  bool Spend(const std::string& caller, absl::Time now);

  const GateOptions options_;
  Mutex mu_;
  // By caller; who has used nothing of it is not there.
  std::map<std::string, Budget> budgets_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_GRPC_GATE_H_
