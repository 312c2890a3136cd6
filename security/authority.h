// SPDX-License-Identifier: Apache-2.0
//
// An authority of one's own, for clusters that have no other: a key and a certificate in a folder, and certificates that it signs.
// Keys are P-256. Files can be read by their owner alone, and take the place of older ones in one piece.
// Thread-safety: thread-safe for different folders.
#ifndef GOSSIPGRAD_SECURITY_AUTHORITY_H_
#define GOSSIPGRAD_SECURITY_AUTHORITY_H_

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "security/certificate.h"
#include "security/tls_files.h"

namespace gg {

// Writes ca.crt and ca.key, for ten years. kAlreadyExists: `folder` has an authority, whose certificates would be worth nothing any
// more. kUnavailable: it cannot be written.
absl::Status MakeAuthority(const std::string& folder, absl::Time now);

struct CertificateWish {
  std::string name;  // letters, digits and . _ - @; also that of the folder
  Role role = Role::kObserve;
  std::vector<std::string> hosts = {};           // names and addresses, beside localhost
  absl::Duration valid = absl::Hours(24 * 365);  // a second to ten years
};

// Writes tls.crt, tls.key and ca.crt to `folder`/`wish.name`, and returns that folder. kInvalidArgument: the wish;
// kAlreadyExists: that folder has a certificate without that role; kNotFound: there is no authority in `folder`; kUnavailable: it cannot be written.
absl::StatusOr<std::string> IssueCertificate(const std::string& folder, const CertificateWish& wish,
                                             absl::Time now);

// Its two halves, for a certificate that travels between them.
absl::StatusOr<TlsIdentity> SignCertificate(const std::string& folder, const CertificateWish& wish,
                                            absl::Time now);
absl::Status WriteTlsFiles(const std::string& directory, const TlsIdentity& identity);

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_AUTHORITY_H_
