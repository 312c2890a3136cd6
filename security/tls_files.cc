// SPDX-License-Identifier: Apache-2.0
#include "security/tls_files.h"

#include <openssl/x509_vfy.h>

#include <algorithm>
#include <ctime>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/status.h"
#include "platform/file.h"
#include "security/mac.h"
#include "security/openssl.h"

namespace gg {
namespace {

constexpr size_t kMostBytes = 1 << 20;  // a bundle of many authorities

absl::StatusOr<std::string> Read(const std::string& path) {
  absl::StatusOr<std::string> text = platform::ReadFile(path, kMostBytes);
  if (text.ok()) return text;
  return absl::Status(text.status().code(),
                      absl::StrCat(text.status().message(),
                                   "; a --tls directory holds tls.crt, tls.key and ca.crt, as "
                                   "written by `ggctl certs issue`"));
}

std::vector<openssl::X509Ptr> ReadAll(absl::string_view pem) {
  const openssl::Bio bio = openssl::OpenText(pem);
  std::vector<openssl::X509Ptr> all;
  while (openssl::X509Ptr one = openssl::ReadCertificate(bio.get())) all.push_back(std::move(one));
  openssl::TakeError();  // the end of the text is one
  return all;
}

// Whether one of `authorities` stands behind the first of `chain`. Times are not looked at.
absl::Status CheckSigned(const std::vector<openssl::X509Ptr>& chain,
                         const std::vector<openssl::X509Ptr>& authorities) {
  const openssl::Store store(X509_STORE_new());
  for (const openssl::X509Ptr& authority : authorities) {
    X509_STORE_add_cert(store.get(), authority.get());
  }
  STACK_OF(X509)* between = sk_X509_new_null();  // borrows what `chain` owns
  for (size_t i = 1; i < chain.size(); ++i) sk_X509_push(between, chain[i].get());
  const openssl::StoreContext context(X509_STORE_CTX_new());
  X509_STORE_CTX_init(context.get(), store.get(), chain.front().get(), between);
  X509_STORE_CTX_set_flags(context.get(), X509_V_FLAG_NO_CHECK_TIME);
  const bool ok = X509_verify_cert(context.get()) == 1;
  const std::string why =
      ok ? "" : X509_verify_cert_error_string(X509_STORE_CTX_get_error(context.get()));
  sk_X509_free(between);
  openssl::TakeError();
  return ok ? absl::OkStatus() : absl::InvalidArgumentError(why);
}

std::string At(absl::Time time) {
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", time, absl::UTCTimeZone());
}

absl::Status CheckTimes(const Certificate& certificate, const std::string& path, absl::Time now) {
  if (now > certificate.not_after) {
    return absl::FailedPreconditionError(absl::StrCat("the certificate in ", path, " expired at ",
                                                      At(certificate.not_after), ": replace it"));
  }
  if (now < certificate.not_before) {
    return absl::FailedPreconditionError(
        absl::StrCat("the certificate in ", path, " is not valid before ",
                     At(certificate.not_before), "; is the clock of this machine right?"));
  }
  return absl::OkStatus();
}

}  // namespace

TlsFiles TlsFiles::In(const std::string& folder) {
  return {absl::StrCat(folder, "/tls.crt"), absl::StrCat(folder, "/tls.key"),
          absl::StrCat(folder, "/ca.crt")};
}

absl::StatusOr<TlsIdentity> ReadTlsFiles(const TlsFiles& files, absl::Span<const Role> any_of,
                                         absl::Time now) {
  GG_ASSIGN_OR_RETURN(std::string text, Read(files.certificate));
  GG_ASSIGN_OR_RETURN(std::string key_text, Read(files.key));
  GG_ASSIGN_OR_RETURN(std::string authority_text, Read(files.authority));
  absl::StatusOr<Certificate> certificate = ParseCertificate(text);
  if (!certificate.ok()) return Annotate(certificate.status(), files.certificate);
  const openssl::Key key = openssl::ReadKey(key_text);
  if (key == nullptr) {
    return absl::InvalidArgumentError(absl::StrCat(
        files.key, " holds no private key in PEM form without a password: ", openssl::TakeError()));
  }
  const std::vector<openssl::X509Ptr> chain = ReadAll(text);
  if (X509_check_private_key(chain.front().get(), key.get()) != 1) {
    openssl::TakeError();
    return absl::InvalidArgumentError(
        absl::StrCat("the key in ", files.key, " does not belong to the certificate in ",
                     files.certificate, ": use a key and certificate that were issued together"));
  }
  const std::vector<openssl::X509Ptr> authorities = ReadAll(authority_text);
  if (authorities.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat(files.authority, " holds no certificate in PEM form"));
  }
  if (const absl::Status is_signed = CheckSigned(chain, authorities); !is_signed.ok()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the certificate in ", files.certificate, " was not issued by the CA in ", files.authority,
        " (", is_signed.message(), "): take both from the same cluster"));
  }
  GG_RETURN_IF_ERROR(CheckTimes(*certificate, files.certificate, now));
  if (std::none_of(any_of.begin(), any_of.end(), [&](Role r) { return certificate->Has(r); })) {
    const auto add = [](std::string* out, Role role) {
      absl::StrAppend(out, kRolePrefix, Name(role));
    };
    return absl::PermissionDeniedError(absl::StrCat(
        "the certificate in ", files.certificate, " is that of ", certificate->Describe(),
        "; its organisation must be ", absl::StrJoin(any_of, " or ", add)));
  }
  return TlsIdentity{*std::move(certificate), std::move(text), std::move(key_text),
                     std::move(authority_text)};
}

absl::StatusOr<std::string> DeriveViewSecret(const TlsFiles& files) {
  GG_ASSIGN_OR_RETURN(const std::string text, Read(files.key));
  const openssl::Key key = openssl::ReadKey(text);
  unsigned char* bytes = nullptr;
  const int size = key == nullptr ? -1 : i2d_PrivateKey(key.get(), &bytes);
  if (size <= 0) {
    return absl::InvalidArgumentError(
        absl::StrCat(files.key, " holds no private key in PEM form: ", openssl::TakeError()));
  }
  std::string secret =
      Mac(absl::string_view(reinterpret_cast<char*>(bytes), size), {"gossipgrad view keys"});
  OPENSSL_clear_free(bytes, size);
  return secret;
}

}  // namespace gg
