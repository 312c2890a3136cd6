// SPDX-License-Identifier: Apache-2.0
#include "security/grpc/tls.h"

#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <functional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"

namespace gg {
namespace {

using grpc::experimental::ExternalCertificateVerifier;
using grpc::experimental::TlsCustomVerificationCheckRequest;

constexpr unsigned int kRefreshSeconds = 2;

// After the handshake, in which the authority was checked.
class ServerCheck final : public ExternalCertificateVerifier {
 public:
  ServerCheck(Role role, std::string name) : role_(role), name_(std::move(name)) {}

  bool Verify(TlsCustomVerificationCheckRequest* request, std::function<void(grpc::Status)>,
              grpc::Status* status) override {
    const grpc::string_ref pem = request->peer_cert();
    const absl::Status checked = Check(absl::string_view(pem.data(), pem.size()));
    *status =
        grpc::Status(static_cast<grpc::StatusCode>(checked.code()), std::string(checked.message()));
    return true;  // at once
  }
  void Cancel(TlsCustomVerificationCheckRequest*) override {}

 private:
  absl::Status Check(absl::string_view pem) const {
    const absl::StatusOr<Certificate> server = ParseCertificate(pem);
    if (!server.ok()) return Annotate(server.status(), "the server");
    if (server->Has(role_) && (name_.empty() || server->name == name_)) return absl::OkStatus();
    return absl::PermissionDeniedError(
        absl::StrCat("the server is ", server->Describe(), ", expected was ",
                     name_.empty() ? "one" : name_, " with role ", Name(role_)));
  }

  const Role role_;
  const std::string name_;
};

using Provider = std::shared_ptr<grpc::experimental::CertificateProviderInterface>;

// Newer gRPC takes one provider for the CA and one for the identity, and deprecates the old calls.
template <typename Options>
void Watch(const Provider& provider, Options* options) {
  if constexpr (requires { options->set_root_certificate_provider(provider); }) {
    options->set_root_certificate_provider(provider);
    options->set_identity_certificate_provider(provider);
  } else {
    options->set_certificate_provider(provider);
    options->watch_root_certs();
    options->watch_identity_key_cert_pairs();
  }
}

template <typename Options = grpc::experimental::TlsServerCredentialsOptions>
Options ServerTlsOptions(const Provider& provider) {
  if constexpr (requires { Options::Create(provider); }) {
    return *Options::Create(provider);  // fails only for a null provider
  } else {
    return Options(provider);
  }
}

std::string CertificateAndKey(const TlsIdentity& identity) {
  return absl::StrCat(identity.certificate, "\n", identity.key);
}

bool IsSame(const TlsIdentity& a, const TlsIdentity& b) {
  return a.certificate == b.certificate && a.key == b.key && a.authority == b.authority;
}

}  // namespace

Tls::Tls(Source source, TlsIdentity identity, Copies copies)
    : source_(std::move(source)),
      name_(identity.own.name),
      provider_(std::make_shared<grpc::experimental::FileWatcherCertificateProvider>(
          copies.identity.path(), copies.identity.path(), copies.authority.path(),
          kRefreshSeconds)),
      own_(identity.own),
      refresher_(&Tls::KeepFresh, this, std::move(identity), copies) {}

Tls::~Tls() {
  {
    MutexLock lock(&monitor_.mu);
    ending_ = true;
    monitor_.changed.NotifyAll();
  }
  refresher_.join();
}

absl::StatusOr<std::shared_ptr<const Tls>> Tls::Open(const std::string& folder,
                                                     absl::Span<const Role> any_of,
                                                     OnUnsound on_unsound) {
  Source source{TlsFiles::In(folder), {any_of.begin(), any_of.end()}, std::move(on_unsound)};
  GG_ASSIGN_OR_RETURN(TlsIdentity identity, ReadTlsFiles(source.files, any_of, RealClock().Now()));
  GG_ASSIGN_OR_RETURN(const MemoryFile own, MemoryFile::Make(CertificateAndKey(identity)));
  GG_ASSIGN_OR_RETURN(const MemoryFile authority, MemoryFile::Make(identity.authority));
  return std::shared_ptr<const Tls>(
      new Tls(std::move(source), std::move(identity), {own, authority}));
}

bool Tls::EndsWithin(absl::Duration time) {
  MutexLock lock(&monitor_.mu);
  return RealClock().Await(
      monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return ending_; },
      RealClock().Now() + time);
}

absl::StatusOr<TlsIdentity> Tls::ReadAgain() const {
  GG_ASSIGN_OR_RETURN(TlsIdentity fresh,
                      ReadTlsFiles(source_.files, source_.any_of, RealClock().Now()));
  if (fresh.own.name == name_) return fresh;
  return absl::FailedPreconditionError(
      absl::StrCat("the certificate in ", source_.files.certificate, " is that of ", fresh.own.name,
                   ", and others know this process as ", name_, ": restart it to change the name"));
}

// gRPC ends the process at an empty key, and a file that is being written is empty for a moment.
void Tls::KeepFresh(TlsIdentity used, Copies copies) {
  std::string told;
  while (!EndsWithin(absl::Seconds(kRefreshSeconds))) {
    absl::StatusOr<TlsIdentity> fresh = ReadAgain();
    absl::Status state = fresh.status();
    if (state.ok() && !IsSame(*fresh, used)) {
      state = Take(*fresh, copies);
      if (state.ok()) used = *std::move(fresh);
    }
    {
      MutexLock lock(&monitor_.mu);
      sound_ = state.ok();
    }
    if (!state.ok() && state.message() != told && source_.on_unsound) {
      source_.on_unsound(Annotate(state, "what was read of --tls before stays in use"));
    }
    told = std::string(state.message());
  }
}

absl::Status Tls::Take(const TlsIdentity& fresh, Copies& copies) {
  GG_RETURN_IF_ERROR(copies.authority.Replace(fresh.authority));
  GG_RETURN_IF_ERROR(copies.identity.Replace(CertificateAndKey(fresh)));
  MutexLock lock(&monitor_.mu);
  own_ = fresh.own;
  return absl::OkStatus();
}

Certificate Tls::own() const {
  MutexLock lock(&monitor_.mu);
  return own_;
}

bool Tls::FilesAreSound() const {
  MutexLock lock(&monitor_.mu);
  return sound_;
}

double Tls::SecondsLeft() const {
  return absl::ToDoubleSeconds(own().not_after - RealClock().Now());
}

std::shared_ptr<grpc::ServerCredentials> Tls::ForServer(const GateOptions& gate) const {
  auto options = ServerTlsOptions(provider_);
  Watch(provider_, &options);
  options.set_cert_request_type(GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  auto credentials = grpc::experimental::TlsServerCredentials(options);
  credentials->SetAuthMetadataProcessor(std::make_shared<Gate>(gate));
  return credentials;
}

std::shared_ptr<grpc::ChannelCredentials> Tls::ForClient(Role role, const std::string& name) const {
  grpc::experimental::TlsChannelCredentialsOptions options;
  Watch(provider_, &options);
  options.set_certificate_verifier(ExternalCertificateVerifier::Create<ServerCheck>(role, name));
  options.set_check_call_host(false);
  return grpc::experimental::TlsCredentials(options);
}

absl::StatusOr<Certificate> CallerOf(const grpc::AuthContext& context) {
  const std::vector<grpc::string_ref> pem =
      context.FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME);
  if (pem.empty()) return absl::UnauthenticatedError("the connection has no certificate");
  return ParseCertificate(absl::string_view(pem.front().data(), pem.front().size()));
}

std::string CallerName(const grpc::AuthContext& context) {
  absl::StatusOr<Certificate> caller = CallerOf(context);
  return caller.ok() ? std::move(caller->name) : "";
}

}  // namespace gg
