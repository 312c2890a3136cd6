// SPDX-License-Identifier: Apache-2.0
//
// One process's end of secured gRPC connections: mutual TLS with the three files of tls_files.h, which are read again every
// two seconds. A new set is used once it is sound as a whole; until then, the one before. A connection that stands keeps the
// certificate that it was made with.
//
// Clients know a server by the role and the name in its certificate, not by the name of its host: all certificates of a cluster
// come from one authority, and a coordinator is reached by service names, forwarded ports and addresses that change.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_SECURITY_GRPC_TLS_H_
#define GOSSIPGRAD_SECURITY_GRPC_TLS_H_

#include <grpcpp/security/auth_context.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/security/tls_certificate_provider.h>

#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "core/clock.h"
#include "security/certificate.h"
#include "security/grpc/gate.h"
#include "security/grpc/memory_file.h"
#include "security/tls_files.h"

namespace gg {

// Whoever uses its credentials for longer than a moment keeps the object: with it ends the reading.
class Tls {
 public:
  // Told, in a sentence for the log, why the files cannot be used now: once for each reason, on a thread of its own.
  using OnUnsound = std::function<void(const absl::Status&)>;

  // `folder` as for TlsFiles::In. Errors as of ReadTlsFiles, and kUnavailable: no memory, or too many open files.
  static absl::StatusOr<std::shared_ptr<const Tls>> Open(const std::string& folder,
                                                         absl::Span<const Role> any_of,
                                                         OnUnsound on_unsound = nullptr);
  ~Tls();

  const std::string& name() const { return name_; }  // in this process's certificate
  Certificate own() const;                           // the one in use
  // Until the certificate in use expires: negative once it has.
  double SecondsLeft() const;
  // Whether the files could be used when they were read last.
  bool FilesAreSound() const;

  // Takes connections from whoever has a certificate of the same authority, and calls as Gate lets through.
  std::shared_ptr<grpc::ServerCredentials> ForServer(const GateOptions& gate) const;
  // Speaks to servers whose certificate has `role`, and `name` unless that is empty.
  std::shared_ptr<grpc::ChannelCredentials> ForClient(Role role, const std::string& name) const;

 private:
  struct Source {
    TlsFiles files;
    std::vector<Role> any_of;
    OnUnsound on_unsound;
  };
  // What gRPC watches in place of the user's files.
  struct Copies {
    MemoryFile identity;  // certificate and key in one, so that they change together
    MemoryFile authority;
  };

  Tls(Source source, TlsIdentity identity, Copies copies);
  void KeepFresh(TlsIdentity used, Copies copies);
  absl::StatusOr<TlsIdentity> ReadAgain() const;
  absl::Status Take(const TlsIdentity& fresh, Copies& copies);
  bool EndsWithin(absl::Duration time);

  const Source source_;
  const std::string name_;
  const std::shared_ptr<grpc::experimental::FileWatcherCertificateProvider> provider_;
  mutable Monitor monitor_;
  Certificate own_ ABSL_GUARDED_BY(monitor_.mu);
  bool sound_ ABSL_GUARDED_BY(monitor_.mu) = true;
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
  std::thread refresher_;
};

// Who is at the other end of a call. kUnauthenticated: the connection has no certificate.
absl::StatusOr<Certificate> CallerOf(const grpc::AuthContext& context);
// The name alone; "" = not known.
std::string CallerName(const grpc::AuthContext& context);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_GRPC_TLS_H_
