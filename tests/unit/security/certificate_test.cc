// SPDX-License-Identifier: Apache-2.0
#include "security/certificate.h"

#include <gtest/gtest.h>
#include <openssl/ec.h>
#include <openssl/pem.h>

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "security/openssl.h"

namespace gg {
namespace {

// Returns how a certificate with these entries in its subject is described.
std::string DescribeSubject(const std::vector<std::pair<const char*, std::string>>& subject) {
  const openssl::Key key(EVP_EC_gen("P-256"));
  const openssl::X509Ptr x509(X509_new());
  for (const auto& [field, value] : subject) {
    X509_NAME_add_entry_by_txt(X509_get_subject_name(x509.get()), field, MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(value.c_str()), -1, -1, 0);
  }
  X509_gmtime_adj(X509_getm_notBefore(x509.get()), 0);
  X509_gmtime_adj(X509_getm_notAfter(x509.get()), 1);
  X509_set_pubkey(x509.get(), key.get());
  X509_sign(x509.get(), key.get(), EVP_sha256());
  const openssl::Bio pem(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509(pem.get(), x509.get());
  char* text = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(pem.get(), &text));
  const absl::StatusOr<Certificate> parsed = ParseCertificate({text, size});
  return parsed.ok() ? parsed->Describe() : parsed.status().ToString();
}

TEST(CertificateTest, TheCommonNameIsARoleOnlyWithoutAnOrganisation) {
  EXPECT_EQ(DescribeSubject({{"CN", "gossipgrad:admin"}}), "gossipgrad:admin (admin)");
  EXPECT_EQ(DescribeSubject({{"CN", "admin"}}), "admin (no role)");
  EXPECT_EQ(DescribeSubject({{"O", "gossipgrad:observe"}, {"CN", "gossipgrad:admin"}}),
            "gossipgrad:admin (observe)");
  EXPECT_EQ(DescribeSubject({{"O", "example"}, {"CN", "gossipgrad:admin"}}),
            "gossipgrad:admin (no role)");
}

}  // namespace
}  // namespace gg
