// SPDX-License-Identifier: Apache-2.0
//
// Views on their way to workers. What all recipients share is prepared once. A view of more than
// kMaxPlainMembers is packed, as a change where the recipient has the one before, and has tickets in
// place of pair keys if all members have TLS. Keys and tickets are neither in the state nor in the
// store: a coordinator that restarts with the same private key makes the same.
// Thread-safety: for the loop thread.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_WIRE_VIEW_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_WIRE_VIEW_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/state/cluster_state.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "proto/codec/view_packing.h"
#include "security/signing_key.h"

namespace gg {

inline constexpr int kMaxPlainMembers = 64;

// What the worker at the end of one stream has, as its Register says.
struct ViewRecipient {
  uint64_t checksum = 0;  // of the members that it has once it has read all that was sent
  std::string public_key = "";
};

class WireView {
 public:
  // `secret`: "" = connections are not secured. `previous` may be null.
  WireView(const Job& job, const View& view, std::string secret, const WireView* previous);

  uint64_t number() const { return number_; }
  bool large() const { return list_.members.size() > kMaxPlainMembers; }
  // Messages must reach the recipient in the order of these calls. A joining worker, which has rank
  // -1, gets no keys yet.
  void Write(Rank rank, ViewRecipient* recipient, gossipgrad::v1::View* out);

 private:
  const std::string job_id_;
  const uint64_t number_;
  const std::string secret_;
  std::optional<SigningKey> issuer_;  // set if the members get tickets
  std::vector<std::string> ids_;
  MemberList list_;
  uint64_t base_ = 0;  // checksum of what change_ builds on; 0 = there is no change_
  std::string change_;
  std::string whole_;  // packed when first needed
};

// The newest view of each job that has workers.
class WireViews {
 public:
  explicit WireViews(std::string secret) : secret_(std::move(secret)) {}

  std::shared_ptr<WireView> Of(const Job& job, const View& view);
  // After a restart: lets the next view be a change from the present one, which workers still have.
  void Recall(const ClusterState& state);
  void ForgetEnded(const ClusterState& state);

 private:
  const std::string secret_;
  std::map<std::string, std::shared_ptr<WireView>> newest_;  // by job id
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_WIRE_VIEW_H_
