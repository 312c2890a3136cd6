// SPDX-License-Identifier: Apache-2.0
//
// JoinService: issues join tokens, and certificates to their holders. The gate has checked the
// roles.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_JOIN_SERVICE_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_JOIN_SERVICE_H_

#include <functional>
#include <string>
#include <utility>
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "coordinator/service/loop.h"
#include "gossipgrad/v1/join_service.grpc.pb.h"

namespace gg {

struct JoinOptions {
  std::string ca_directory;              // "" = the coordinator issues nothing
  std::function<std::string()> address;  // HOST:PORT at which others reach it
  std::function<void(bool warning, absl::string_view line)> log;
  CoordinatorLoop* loop;
};

class JoinServiceImpl final : public gossipgrad::v1::JoinService::Service {
 public:
  explicit JoinServiceImpl(JoinOptions options) : options_(std::move(options)) {}

  grpc::Status CreateToken(grpc::ServerContext* context,
                           const gossipgrad::v1::CreateTokenRequest* request,
                           gossipgrad::v1::CreateTokenResponse* response) override;
  grpc::Status Join(grpc::ServerContext* context, const gossipgrad::v1::JoinRequest* request,
                    gossipgrad::v1::JoinResponse* response) override;
  grpc::Status Revoke(grpc::ServerContext* context, const gossipgrad::v1::RevokeRequest* request,
                      gossipgrad::v1::RevokeResponse* response) override;

 private:
  // Returns the name of the certificate that the CA has issued to this user or worker, or "".
  std::string IssuedTo(const std::string& name) const;
  absl::Status CheckAuthority() const;

  const JoinOptions options_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_JOIN_SERVICE_H_
