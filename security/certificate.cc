// SPDX-License-Identifier: Apache-2.0
#include "security/certificate.h"

#include <openssl/asn1.h>

#include <algorithm>
#include <iterator>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "core/revocation.h"
#include "security/openssl.h"

namespace gg {
namespace {

struct RoleName {
  Role role;
  absl::string_view name;
};
constexpr RoleName kNames[] = {
    {Role::kCoordinator, "coordinator"}, {Role::kWorker, "worker"}, {Role::kObserve, "observe"},
    {Role::kSubmit, "submit"},           {Role::kAdmin, "admin"},   {Role::kJoin, "join"}};

// All values of one kind of entry in the subject, as UTF-8.
std::vector<std::string> SubjectValues(X509* certificate, int nid) {
  X509_NAME* const subject = X509_get_subject_name(certificate);
  std::vector<std::string> values;
  for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, nid, at)) >= 0;) {
    unsigned char* text = nullptr;
    const int size =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (size < 0) continue;
    values.emplace_back(reinterpret_cast<char*>(text), size);
    OPENSSL_free(text);
  }
  return values;
}

}  // namespace

absl::string_view Name(Role role) {
  return kNames[static_cast<size_t>(role)].name;
}

absl::StatusOr<Role> ParseRole(absl::string_view text) {
  for (const RoleName& row : kNames) {
    if (row.name == text) return row.role;
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "no role is called '", text, "'; there are ",
      absl::StrJoin(kAllRoles, ", ",
                    [](std::string* out, Role role) { absl::StrAppend(out, Name(role)); })));
}

bool Certificate::Has(Role role) const {
  return std::find(roles.begin(), roles.end(), role) != roles.end();
}

std::string Certificate::Subject() const {
  return Has(Role::kJoin) ? kTokenSubject + serial : kCertificateSubject + name;
}

std::string Certificate::Describe() const {
  const auto add = [](std::string* out, Role role) { absl::StrAppend(out, Name(role)); };
  return absl::StrCat(name, " (", roles.empty() ? "no role" : absl::StrJoin(roles, ", ", add), ")");
}

absl::StatusOr<Certificate> ParseCertificate(absl::string_view pem) {
  const openssl::X509Ptr x509 = openssl::ReadCertificate(openssl::OpenText(pem).get());
  if (x509 == nullptr) {
    return absl::InvalidArgumentError(
        absl::StrCat("holds no certificate in PEM form: ", openssl::TakeError()));
  }
  Certificate out;
  const std::vector<std::string> names = SubjectValues(x509.get(), NID_commonName);
  if (names.size() != 1 || names.front().empty()) {
    return absl::InvalidArgumentError("holds a certificate without a common name, or with several");
  }
  out.name = names.front();
  std::vector<std::string> organisations = SubjectValues(x509.get(), NID_organizationName);
  // Helm can set only the common name. SignCertificate() refuses such a name, for its colon.
  if (organisations.empty()) organisations = names;
  for (const std::string& organisation : organisations) {
    absl::string_view role = organisation;
    if (!absl::ConsumePrefix(&role, kRolePrefix)) continue;
    // What another release calls a role gives no right here.
    if (const absl::StatusOr<Role> known = ParseRole(role); known.ok() && !out.Has(*known)) {
      out.roles.push_back(*known);
    }
  }
  const ASN1_INTEGER* const serial = X509_get0_serialNumber(x509.get());
  out.serial = absl::BytesToHexString({reinterpret_cast<const char*>(ASN1_STRING_get0_data(serial)),
                                       static_cast<size_t>(ASN1_STRING_length(serial))});
  out.not_before = openssl::ToTime(X509_get0_notBefore(x509.get()));
  out.not_after = openssl::ToTime(X509_get0_notAfter(x509.get()));
  return out;
}

}  // namespace gg
