// SPDX-License-Identifier: Apache-2.0
#include "security/authority.h"

#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "platform/file.h"
#include "platform/network.h"
#include "security/openssl.h"
#include "security/tls_files.h"

namespace gg {
namespace {

constexpr absl::Duration kAuthorityValid = absl::Hours(24 * 3650);
constexpr absl::Duration kClocksDiffer = absl::Minutes(5);
constexpr size_t kMostNameBytes = 64;  // X.509's bound of a common name
constexpr size_t kMostFileBytes = 1 << 20;

absl::Status SystemError(absl::string_view what, const std::string& path) {
  return absl::UnavailableError(absl::StrCat("cannot ", what, " ", path, ": ", strerror(errno)));
}

absl::Status MakeFolder(const std::string& path) {
  if (mkdir(path.c_str(), 0700) == 0 || errno == EEXIST) return absl::OkStatus();
  return SystemError("create the directory", path);
}

absl::Status WritePrivately(const std::string& path, absl::string_view text) {
  return platform::FillFile(path, 0600,
                            [text](platform::AppendToFile append) { return append(text); });
}

template <typename Write>
std::string ToPem(Write write) {
  const openssl::Bio out(BIO_new(BIO_s_mem()));
  write(out.get());
  char* text = nullptr;
  const long size = BIO_get_mem_data(out.get(), &text);  // NOLINT(google-runtime-int): OpenSSL's
  return std::string(text, static_cast<size_t>(size));
}
std::string ToPem(X509* certificate) {
  return ToPem([&](BIO* out) { PEM_write_bio_X509(out, certificate); });
}
std::string ToPem(EVP_PKEY* key) {
  return ToPem([&](BIO* out) {
    PEM_write_bio_PKCS8PrivateKey(out, key, nullptr, nullptr, 0, nullptr, nullptr);
  });
}

bool AddExtension(X509* certificate, X509* issuer, int nid, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* const extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
  const bool added = extension != nullptr && X509_add_ext(certificate, extension, -1) == 1;
  X509_EXTENSION_free(extension);
  return added;
}

bool AddToSubject(X509* certificate, int nid, const std::string& value) {
  return X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), nid, MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(value.data()),
                                    static_cast<int>(value.size()), -1, 0) == 1;
}

struct Pair {
  openssl::Key key;
  openssl::X509Ptr certificate;
};

// A new key and a certificate for it without extensions and signature. Null where OpenSSL fails, which takes no memory left.
Pair Draft(const std::string& name, const std::string& organisation, absl::Time now,
           absl::Duration valid) {
  Pair made{openssl::Key(EVP_EC_gen("P-256")), openssl::X509Ptr(X509_new())};
  if (made.key == nullptr || made.certificate == nullptr) return {};
  X509* const x509 = made.certificate.get();
  X509_set_version(x509, X509_VERSION_3);
  BIGNUM* const serial = BN_new();
  BN_rand(serial, 127, BN_RAND_TOP_ANY, BN_RAND_BOTTOM_ANY);
  BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x509));
  BN_free(serial);
  ASN1_TIME_set(X509_getm_notBefore(x509), absl::ToTimeT(now - kClocksDiffer));
  ASN1_TIME_set(X509_getm_notAfter(x509), absl::ToTimeT(now + valid));
  X509_set_pubkey(x509, made.key.get());
  if (!AddToSubject(x509, NID_organizationName, organisation) ||
      !AddToSubject(x509, NID_commonName, name)) {
    return {};
  }
  return made;
}

bool IsName(absl::string_view text, absl::string_view also) {
  return !text.empty() && text.size() <= kMostNameBytes && text.front() != '.' &&
         std::all_of(text.begin(), text.end(), [&](char c) {
           return absl::ascii_isalnum(static_cast<unsigned char>(c)) || also.find(c) != also.npos;
         });
}

// "DNS:localhost,IP:127.0.0.1,...", OpenSSL's way of writing a list of hosts.
absl::StatusOr<std::string> AlternativeNames(const std::vector<std::string>& hosts) {
  std::string text = "DNS:localhost,IP:127.0.0.1,IP:::1";
  for (const std::string& host : hosts) {
    const bool is_address = IsIpAddress(host);
    if (!is_address && !IsName(host, ".-*")) {
      return absl::InvalidArgumentError(
          absl::StrCat("'", host, "' is neither an address nor a host name"));
    }
    absl::StrAppend(&text, is_address ? ",IP:" : ",DNS:", host);
  }
  return text;
}

absl::Status CheckWish(const CertificateWish& wish) {
  if (!IsName(wish.name, "._-@")) {
    return absl::InvalidArgumentError(
        absl::StrCat("'", wish.name, "' is not a valid certificate name: 1 to ", kMostNameBytes,
                     " letters, digits and . _ - @, not . at the start"));
  }
  if (wish.valid < absl::Seconds(1) || wish.valid > kAuthorityValid) {
    return absl::InvalidArgumentError(
        absl::StrCat("a certificate cannot be valid for ", absl::FormatDuration(wish.valid),
                     ": the range is one second to ten years, the lifetime of its CA"));
  }
  return absl::OkStatus();
}

// A renewal has the role of before: a daemon with another one would end at its next start, and nobody knows who still uses it.
absl::Status CheckReplaced(const TlsFiles& files, const CertificateWish& wish) {
  const absl::StatusOr<std::string> text = platform::ReadFile(files.certificate, kMostFileBytes);
  const absl::StatusOr<Certificate> before = ParseCertificate(text.value_or(""));
  if (!before.ok() || before->Has(wish.role)) return absl::OkStatus();
  return absl::AlreadyExistsError(
      absl::StrCat(files.certificate, " is the certificate of ", before->Describe(),
                   ", and would be overwritten by one ", "with role ", Name(wish.role),
                   ": choose another name, or remove the directory if it is not needed"));
}

absl::Status NotSigned() {
  return absl::InternalError(
      absl::StrCat("the certificate could not be made: ", openssl::TakeError()));
}

absl::StatusOr<Pair> ReadAuthority(const std::string& folder, std::string* pem) {
  const std::string certificate = absl::StrCat(folder, "/ca.crt"),
                    key = absl::StrCat(folder, "/ca.key");
  absl::StatusOr<std::string> text = platform::ReadFile(certificate, kMostFileBytes);
  absl::StatusOr<std::string> key_text = platform::ReadFile(key, kMostFileBytes);
  for (const absl::Status& status : {text.status(), key_text.status()}) {
    if (status.ok()) continue;
    return absl::Status(status.code(), absl::StrCat(status.message(), "; `ggctl certs init ",
                                                    folder, "` creates a CA there"));
  }
  Pair authority{openssl::ReadKey(*key_text),
                 openssl::ReadCertificate(openssl::OpenText(*text).get())};
  if (authority.key == nullptr || authority.certificate == nullptr) {
    return absl::InvalidArgumentError(
        absl::StrCat(authority.key == nullptr ? key : certificate,
                     " is corrupt or password-protected: ", openssl::TakeError()));
  }
  *pem = *std::move(text);
  return authority;
}

}  // namespace

absl::Status MakeAuthority(const std::string& folder, absl::Time now) {
  GG_RETURN_IF_ERROR(MakeFolder(folder));
  const std::string certificate = absl::StrCat(folder, "/ca.crt"),
                    key = absl::StrCat(folder, "/ca.key");
  if (access(certificate.c_str(), F_OK) == 0 || access(key.c_str(), F_OK) == 0) {
    return absl::AlreadyExistsError(
        absl::StrCat(folder,
                     " already holds a CA, and a new one would invalidate its certificates: use "
                     "it, or name another directory"));
  }
  const Pair made = Draft("gossipgrad authority", "gossipgrad", now, kAuthorityValid);
  if (made.key == nullptr) return NotSigned();
  X509* const x509 = made.certificate.get();
  X509_set_issuer_name(x509, X509_get_subject_name(x509));
  if (!AddExtension(x509, x509, NID_basic_constraints, "critical,CA:TRUE") ||
      !AddExtension(x509, x509, NID_key_usage, "critical,keyCertSign,cRLSign") ||
      !AddExtension(x509, x509, NID_subject_key_identifier, "hash") ||
      X509_sign(x509, made.key.get(), EVP_sha256()) == 0) {
    return NotSigned();
  }
  GG_RETURN_IF_ERROR(WritePrivately(key, ToPem(made.key.get())));
  return WritePrivately(certificate, ToPem(x509));
}

absl::StatusOr<TlsIdentity> SignCertificate(const std::string& folder, const CertificateWish& wish,
                                            absl::Time now) {
  GG_RETURN_IF_ERROR(CheckWish(wish));
  GG_ASSIGN_OR_RETURN(const std::string hosts, AlternativeNames(wish.hosts));
  std::string authority_text;
  GG_ASSIGN_OR_RETURN(const Pair authority, ReadAuthority(folder, &authority_text));
  const Pair made = Draft(wish.name, absl::StrCat(kRolePrefix, Name(wish.role)), now, wish.valid);
  if (made.key == nullptr) return NotSigned();
  X509* const x509 = made.certificate.get();
  X509* const issuer = authority.certificate.get();
  X509_set_issuer_name(x509, X509_get_subject_name(issuer));
  if (!AddExtension(x509, issuer, NID_basic_constraints, "critical,CA:FALSE") ||
      !AddExtension(x509, issuer, NID_key_usage, "critical,digitalSignature") ||
      !AddExtension(x509, issuer, NID_ext_key_usage, "serverAuth,clientAuth") ||
      !AddExtension(x509, issuer, NID_subject_alt_name, hosts) ||
      !AddExtension(x509, issuer, NID_authority_key_identifier, "keyid") ||
      X509_sign(x509, authority.key.get(), EVP_sha256()) == 0) {
    return NotSigned();
  }
  GG_ASSIGN_OR_RETURN(Certificate own, ParseCertificate(ToPem(x509)));
  return TlsIdentity{std::move(own), ToPem(x509), ToPem(made.key.get()), std::move(authority_text)};
}

absl::Status WriteTlsFiles(const std::string& directory, const TlsIdentity& identity) {
  const TlsFiles files = TlsFiles::In(directory);
  GG_RETURN_IF_ERROR(MakeFolder(directory));
  GG_RETURN_IF_ERROR(WritePrivately(files.authority, identity.authority));
  GG_RETURN_IF_ERROR(WritePrivately(files.key, identity.key));
  return WritePrivately(files.certificate, identity.certificate);
}

absl::StatusOr<std::string> IssueCertificate(const std::string& folder, const CertificateWish& wish,
                                             absl::Time now) {
  GG_ASSIGN_OR_RETURN(const TlsIdentity identity, SignCertificate(folder, wish, now));
  const std::string out = absl::StrCat(folder, "/", wish.name);
  GG_RETURN_IF_ERROR(CheckReplaced(TlsFiles::In(out), wish));
  GG_RETURN_IF_ERROR(WriteTlsFiles(out, identity));
  return out;
}

}  // namespace gg
