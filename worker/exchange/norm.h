// SPDX-License-Identifier: Apache-2.0
//
// Norms of messages and models, for the receipt guard.
//
// Thread-safety: thread-safe, apart from the stream.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_NORM_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_NORM_H_

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "kernels/device.h"

namespace gg {

// Euclidean norm of all parts together; NaN or infinite when a value is. In double, where the squares of finite
// floats cannot overflow.
double NormOf(absl::Span<const ConstFlat> parts);
// The same of floats that the host may not reach; it waits for the device.
absl::StatusOr<double> NormOf(Device& device, Stream& stream, absl::Span<const ConstFlat> parts);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_NORM_H_
