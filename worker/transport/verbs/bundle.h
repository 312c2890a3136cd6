// SPDX-License-Identifier: Apache-2.0
//
// The connections between two members of a view, one for each rail that both can use. Records and small messages go over the first,
// large messages over all. They are made and given up together: what is under way when one breaks is told of again (pair.h).
//
// Thread-safety: the loop's thread only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_VERBS_BUNDLE_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_VERBS_BUNDLE_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/transport/verbs/connection.h"

namespace gg::verbs {

class Bundle {
 public:
  // On those of `devices` whose rail is `wanted` and that have room. Errors: why the first of them has none.
  static absl::StatusOr<std::unique_ptr<Bundle>> Make(const Devices& devices, Loop* loop,
                                                      ConnectionOwner* owner,
                                                      absl::FunctionRef<bool(int rail)> wanted);

  // What the other end must know, as bytes: a rail and its endpoint after the other.
  std::string Endpoints() const;
  // Whether such bytes, which anybody may have sent, name this rail.
  static bool Names(absl::string_view endpoints, int rail);
  // Connects to the other end's, and keeps the rails that it has, too. An error ends the bundle; `rail` is then the culprit.
  absl::Status Connect(absl::string_view endpoints, int* rail);

  Connection& first() const { return *connections_.front(); }
  absl::Span<const std::unique_ptr<Connection>> connections() const { return connections_; }
  Connection* OnRail(int rail) const;  // null: there is none
  std::string DeviceNames() const;     // "mlx5_0 and mlx5_1"

  void Drain();
  bool drained() const;
  void Stop();

 private:
  Bundle() = default;

  std::vector<std::unique_ptr<Connection>> connections_;  // by rail, never empty
};

}  // namespace gg::verbs

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_VERBS_BUNDLE_H_
