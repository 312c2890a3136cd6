// SPDX-License-Identifier: Apache-2.0
#include "security/tls_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "security/mac.h"
#include "tests/support/test_authority.h"

namespace gg {
namespace {

using absl::StatusCode;
using testing::HasSubstr;

class TlsFilesTest : public testing::Test {
 protected:
  absl::Status Check(const std::string& folder) {
    return ReadTlsFiles(TlsFiles::In(folder), {Role::kWorker}, RealClock().Now()).status();
  }
  void Expect(const absl::Status& status, StatusCode code, const std::string& text) {
    EXPECT_EQ(status.code(), code) << status;
    EXPECT_THAT(std::string(status.message()), HasSubstr(text));
  }
  static void Write(const std::string& path, const std::string& text) {
    std::ofstream(path, std::ios::trunc) << text;
  }

  const TestAuthority authority_, other_;
};

TEST_F(TlsFilesTest, EachMistakeHasItsSentence) {
  const std::string good = authority_.Issue(Role::kWorker, "w");
  EXPECT_EQ(Check(good), absl::OkStatus());

  Expect(Check("/nowhere"), StatusCode::kNotFound, "ggctl certs issue");
  Expect(Check(authority_.Issue(Role::kWorker, "old", absl::Hours(1), absl::Hours(2))),
         StatusCode::kFailedPrecondition, "expired at");
  Expect(Check(authority_.Issue(Role::kWorker, "early", absl::Hours(9), -absl::Hours(2))),
         StatusCode::kFailedPrecondition, "not valid before");
  Expect(Check(authority_.Issue(Role::kSubmit, "ann")), StatusCode::kPermissionDenied,
         "ann (submit); its organisation must be gossipgrad:worker");

  const std::string stranger = other_.Issue(Role::kWorker, "w");
  Write(stranger + "/ca.crt", ContentsOf(good + "/ca.crt"));
  Expect(Check(stranger), StatusCode::kInvalidArgument, "not issued by the CA");

  const std::string mixed = authority_.Issue(Role::kWorker, "mixed");
  Write(mixed + "/tls.key", ContentsOf(good + "/tls.key"));
  Expect(Check(mixed), StatusCode::kInvalidArgument, "does not belong to the certificate");
  Write(mixed + "/tls.key", "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n");
  Expect(Check(mixed), StatusCode::kInvalidArgument, "holds no private key");

  const std::string empty = authority_.Issue(Role::kWorker, "empty");
  Write(empty + "/ca.crt", "");
  Expect(Check(empty), StatusCode::kInvalidArgument, "ca.crt holds no certificate");
  Write(empty + "/tls.crt", "nonsense");
  Expect(Check(empty), StatusCode::kInvalidArgument, "tls.crt");
}

TEST_F(TlsFilesTest, AnAuthorityThatIsReplacedCanStandBesideTheNewOne) {
  const std::string folder = authority_.Issue(Role::kWorker, "w");
  Write(folder + "/ca.crt",
        ContentsOf(other_.folder() + "/ca.crt") + ContentsOf(folder + "/ca.crt"));
  EXPECT_EQ(Check(folder), absl::OkStatus());
}

TEST_F(TlsFilesTest, TheSecretOfViewsFollowsFromTheKeyAlone) {
  const TlsFiles first = TlsFiles::In(authority_.Issue(Role::kCoordinator, "a"));
  const auto secret = DeriveViewSecret(first);
  ASSERT_TRUE(secret.ok()) << secret.status();
  EXPECT_EQ(secret->size(), kMacBytes);
  EXPECT_EQ(*DeriveViewSecret(first), *secret);
  EXPECT_NE(*DeriveViewSecret(TlsFiles::In(authority_.Issue(Role::kCoordinator, "b"))), *secret);
  EXPECT_THAT(ContentsOf(first.key), testing::Not(HasSubstr(*secret)));
}

}  // namespace
}  // namespace gg
