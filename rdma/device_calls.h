// SPDX-License-Identifier: Apache-2.0
//
// Calls that opening and describing devices share.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_RDMA_DEVICE_CALLS_H_
#define GOSSIPGRAD_RDMA_DEVICE_CALLS_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "rdma/devices.h"
#include "rdma/verbs_table.h"

namespace gg::rdma {

// "WHAT: No such device", with the status code that fits. Some drivers return errors negated, some set errno: `error` may be
// either, 0 counts as EIO.
absl::Status VerbsError(int error, absl::string_view what);

absl::Status ForEachDevice(const VerbsTable& verbs,
                           absl::FunctionRef<void(ibv_device*, absl::string_view name)> use);
absl::StatusOr<ibv_context*> OpenDevice(const VerbsTable& verbs, ibv_device* device,
                                        absl::string_view name);
absl::StatusOr<ibv_device_attr> QueryDevice(const VerbsTable& verbs, ibv_context* context);
// Fills in all but name and problem.
absl::Status DescribeOpened(const VerbsTable& verbs, ibv_context* context,
                            DeviceDescription& description);
DeviceLimits LimitsOf(const ibv_device_attr& attributes);
// Makes reads of `fd` return at once.
absl::Status SetNonBlocking(int fd);

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_DEVICE_CALLS_H_
