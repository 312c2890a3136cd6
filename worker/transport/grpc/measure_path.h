// SPDX-License-Identifier: Apache-2.0
//
// Measures a long path to another worker for `ggctl doctor`, by filling one connection.
// Thread-safety: thread-safe. It blocks the caller.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_MEASURE_PATH_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_MEASURE_PATH_H_

#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "security/grpc/tls.h"
#include "worker/transport/grpc/address.h"
#include "worker/transport/grpc/path_meter.h"

namespace gg {

// Sends for `duration`, or until `is_cancelled`, which is polled. `tls` is null for plain text.
// Returns nothing if the path is short, the time is too short for it, or the peer refuses.
std::optional<PathReport> MeasurePath(const DialTarget& target, const Tls* tls,
                                      absl::Duration duration,
                                      absl::FunctionRef<bool()> is_cancelled);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_MEASURE_PATH_H_
