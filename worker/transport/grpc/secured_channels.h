// SPDX-License-Identifier: Apache-2.0
//
// The secured connections of one job, which outlive its views: a view, or a checkpoint, begins new streams on them. Certificates are
// shown when a connection is made, so that one that has expired meanwhile does not end a job whose members are all there.
//
// Thread-safety: the loop's thread only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SECURED_CHANNELS_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SECURED_CHANNELS_H_

#include <grpcpp/channel.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "security/grpc/tls.h"

namespace gg {

class SecuredChannels {
 public:
  SecuredChannels(std::shared_ptr<const Tls> tls, absl::Duration connect_timeout,
                  absl::Duration silence)
      : tls_(std::move(tls)), connect_timeout_(connect_timeout), silence_(silence) {}

  // To the worker with the certificate of `identity` at `uri` (DialTarget::uri): the connection that stands, or a new one.
  std::shared_ptr<grpc::Channel> To(const std::string& uri, const std::string& identity);
  // Likewise, but always a new one, which ends with its last user.
  std::shared_ptr<grpc::Channel> Make(const std::string& uri, const std::string& identity) const;
  // A view has begun that has no other members. Who comes back later gets a new connection: the old one may be dead without a word.
  void KeepOnly(const std::set<std::string>& uris);

 private:
  const std::shared_ptr<const Tls> tls_;
  const absl::Duration connect_timeout_, silence_;
  std::map<std::pair<std::string, std::string>, std::shared_ptr<grpc::Channel>> channels_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_SECURED_CHANNELS_H_
