// SPDX-License-Identifier: Apache-2.0
//
// Which role may call what: one table for all gRPC services of the cluster.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_SECURITY_ACCESS_H_
#define GOSSIPGRAD_SECURITY_ACCESS_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "security/certificate.h"

namespace gg {

// What is special about a method, beside who may call it.
struct MethodRule {
  absl::string_view method;  // "/gossipgrad.v1.JobService/GetJob"
  Role least;                // observe < submit < admin; worker stands apart
  // One question, one answer: it needs a deadline, and counts against the caller's rate.
  bool is_request;
  bool also_workers = false;  // the service itself checks what a worker may do
};

// Null: no service of this release has it.
const MethodRule* FindRule(absl::string_view method);

// kPermissionDenied names the caller, what it has and what it needs. Health checks and reflection are for everybody who has a
// certificate of this cluster; a method that is in no table is for nobody.
absl::Status MayCall(const Certificate& caller, absl::string_view method);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_ACCESS_H_
