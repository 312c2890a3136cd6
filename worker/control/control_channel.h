// SPDX-License-Identifier: Apache-2.0
//
// A worker's connection to the coordinator. Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_CONTROL_CONTROL_CHANNEL_H_
#define GOSSIPGRAD_WORKER_CONTROL_CONTROL_CHANNEL_H_

#include <grpcpp/channel.h>

#include <memory>
#include <string>

#include "absl/time/time.h"

namespace gg {

class Tls;

// Shares its connection with no other channel. `tls`: null = not secured. `slack`: how much longer
// than usual the coordinator may take to answer.
std::shared_ptr<grpc::Channel> MakeControlChannel(const std::string& coordinator, const Tls* tls,
                                                  absl::Duration slack);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CONTROL_CONTROL_CHANNEL_H_
