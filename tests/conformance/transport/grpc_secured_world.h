// SPDX-License-Identifier: Apache-2.0
//
// gRPC transports with a certificate each, which learn the keys of a view when they join it, as a worker does from its coordinator.
#ifndef GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_GRPC_SECURED_WORLD_H_
#define GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_GRPC_SECURED_WORLD_H_

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "security/view_keyring.h"
#include "security/view_token.h"
#include "tests/conformance/transport/transport_suite.h"
#include "tests/support/test_authority.h"
#include "worker/transport/group_name.h"
#include "worker/transport/grpc/grpc_transport.h"

namespace gg {

inline constexpr char kViewSecret[] = "what only the coordinator has";

class SecuredWorld final : public TransportWorld {
 public:
  explicit SecuredWorld(bool unix_socket, bool shared_memory = false, int connections = 0)
      : unix_socket_(unix_socket), shared_memory_(shared_memory), connections_(connections) {}

  std::unique_ptr<Transport> Make(const TransportOptions& options) override {
    const std::string name = absl::StrCat("host-", names_.size());
    GrpcTransportOptions grpc_options;
    grpc_options.base = options;
    grpc_options.same_host_unix_socket = unix_socket_;
    grpc_options.shared_memory = shared_memory_;
    grpc_options.connections = connections_;
    auto keyring = std::make_shared<ViewKeyring>();
    grpc_options.keyring = keyring;
    auto tls = Tls::Open(authority_.Issue(Role::kWorker, name), {Role::kWorker});
    EXPECT_TRUE(tls.ok()) << tls.status();
    if (!tls.ok()) return nullptr;
    grpc_options.tls = *std::move(tls);
    auto transport = MakeGrpcTransport(grpc_options);
    EXPECT_TRUE(transport.ok()) << transport.status();
    if (!transport.ok()) return nullptr;
    names_[(*transport)->local_address()] = name;
    return std::make_unique<Member>(*this, *std::move(transport), std::move(keyring));
  }

  const TestAuthority& authority() const { return authority_; }
  // What the coordinator would tell the member of `rank`.
  ViewSecrets SecretsOf(absl::string_view job, const View& view, Rank rank) const {
    ViewSecrets secrets;
    std::vector<std::string> ids;
    for (const gg::Member& member : view.members) {
      ids.push_back(member.worker_id);
      const auto name = names_.find(member.address);
      secrets.identities.push_back(name == names_.end() ? "nobody" : name->second);
    }
    secrets.keys = KeysOfMember(kViewSecret, job, view.number, ids, rank);
    return secrets;
  }

 private:
  class Member final : public Transport {
   public:
    Member(const SecuredWorld& world, std::unique_ptr<Transport> transport,
           std::shared_ptr<ViewKeyring> keyring)
        : world_(world), keyring_(std::move(keyring)), transport_(std::move(transport)) {}
    absl::string_view name() const override { return transport_->name(); }
    std::string local_address() const override { return transport_->local_address(); }
    absl::StatusOr<std::unique_ptr<PeerGroup>> Join(absl::string_view job, const View& view,
                                                    Rank self) override {
      if (self >= 0 && self < view.size()) {
        // The coordinator knows of jobs alone.
        const absl::string_view of = JobOfGroup(job);
        keyring_->Learn(of, view.number, world_.SecretsOf(of, view, self));
      }
      return transport_->Join(job, view, self);
    }

   private:
    const SecuredWorld& world_;
    const std::shared_ptr<ViewKeyring> keyring_;
    const std::unique_ptr<Transport> transport_;
  };

  const bool unix_socket_, shared_memory_;
  const int connections_;
  const TestAuthority authority_;
  std::map<std::string, std::string> names_;  // in certificates, by address
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_GRPC_SECURED_WORLD_H_
