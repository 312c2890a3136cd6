// SPDX-License-Identifier: Apache-2.0
#include "files/storage/aws_credentials.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/time/clock.h"
#include "core/clock.h"
#include "core/status.h"
#include "files/storage/aws_profile.h"
#include "files/storage/object_storage.h"
#include "files/storage/s3_connection.h"
#include "files/storage/s3_xml.h"
#include "platform/file.h"

namespace gg::s3 {
namespace {

constexpr absl::Duration kRereadInterval = absl::Seconds(1);
constexpr absl::Duration kMinRenewalInterval = absl::Seconds(30);

absl::StatusOr<std::string> ReadToken(const std::string& path) {
  const absl::StatusOr<std::string> text = platform::ReadFile(path, 64 << 10);
  if (!text.ok()) return absl::FailedPreconditionError(text.status().message());
  return std::string(absl::StripAsciiWhitespace(*text));
}

absl::StatusOr<Credentials> Checked(Credentials credentials, const std::string& source) {
  if (credentials.key_id.empty() || credentials.secret.empty())
    return absl::FailedPreconditionError(source +
                                         " must give both the access key and the secret key");
  return credentials;
}

absl::StatusOr<Credentials> Temporary(absl::FunctionRef<std::string(const char*)> field,
                                      const char* token_name) {
  Credentials credentials{field("AccessKeyId"), field("SecretAccessKey"), field(token_name)};
  if (!absl::ParseTime(absl::RFC3339_full, field("Expiration"), &credentials.expiry, nullptr))
    credentials.expiry = absl::Now() + kSignedUrlLife;
  return Checked(credentials, "the credential service");
}

absl::StatusOr<Credentials> FromWebIdentity(const std::string& token_file,
                                            const std::string& region) {
  GG_ASSIGN_OR_RETURN(const std::string token, ReadToken(token_file));
  const std::string session = Variable({"AWS_ROLE_SESSION_NAME"});
  const std::string form = QueryOf({{"Action", "AssumeRoleWithWebIdentity"},
                                    {"RoleArn", Variable({"AWS_ROLE_ARN"})},
                                    {"RoleSessionName", session.empty() ? "gossipgrad" : session},
                                    {"Version", "2011-06-15"},
                                    {"WebIdentityToken", token}});
  std::string url = Variable({"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"});
  if (url.empty()) url = "https://" + AwsHost("sts", region);
  std::string answer;
  const Request request = {
      .method = "POST",
      .url = url,
      .body = form,
      .headers = {"Content-Type: application/x-www-form-urlencoded"},
      .advice =
          "check the role's ARN, that IAM has the cluster's OIDC provider, and that the role's "
          "trust policy names the coordinator's service account"};
  GG_RETURN_IF_ERROR(Annotate(Connection().Send(request, answer), "assuming AWS_ROLE_ARN"));
  const Xml xml = ParseXml(answer);
  const std::string path =
      "AssumeRoleWithWebIdentityResponse.AssumeRoleWithWebIdentityResult.Credentials.";
  return Temporary([&](const char* name) { return TextAt(xml, path + name); }, "SessionToken");
}

absl::StatusOr<Credentials> FromContainer(const std::string& url) {
  std::string token = Variable({"AWS_CONTAINER_AUTHORIZATION_TOKEN"});
  if (const std::string file = Variable({"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"});
      !file.empty()) {
    GG_ASSIGN_OR_RETURN(token, ReadToken(file));
  }
  std::string answer;
  const Request request = {.method = "GET",
                           .url = url,
                           .headers = {"Authorization: " + token},
                           .advice =
                               "on EKS, check the Pod Identity association of the coordinator's "
                               "service account, and that its role trusts pods.eks.amazonaws.com"};
  GG_RETURN_IF_ERROR(
      Annotate(Connection().Send(request, answer), "AWS_CONTAINER_CREDENTIALS_FULL_URI"));
  const auto json = nlohmann::json::parse(answer, nullptr, /*allow_exceptions=*/false);
  const auto field = [&](const char* name) {
    const auto found = json.find(name);
    return found != json.end() && found->is_string() ? found->get<std::string>() : "";
  };
  return Temporary(field, "Token");
}

absl::StatusOr<Credentials> Search(const std::string& region) {
  if (!Variable({"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"}).empty()) {
    return Checked({Variable({"AWS_ACCESS_KEY_ID"}), Variable({"AWS_SECRET_ACCESS_KEY"}),
                    Variable({"AWS_SESSION_TOKEN"})},
                   "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  if (const std::string file = Variable({"AWS_WEB_IDENTITY_TOKEN_FILE"}); !file.empty())
    return FromWebIdentity(file, region);
  GG_ASSIGN_OR_RETURN(Fields profile, ReadProfile());
  if (profile.contains("aws_access_key_id") && !profile.contains("role_arn")) {
    return Checked({profile["aws_access_key_id"], profile["aws_secret_access_key"],
                    profile["aws_session_token"]},
                   "the AWS profile");
  }
  if (const std::string url = Variable({"AWS_CONTAINER_CREDENTIALS_FULL_URI"}); !url.empty())
    return FromContainer(url);
  return absl::FailedPreconditionError(
      "found no key: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or put them into "
      "~/.aws/credentials. "
      "Instance roles, SSO, and a profile's role_arn and credential_process are not supported");
}

}  // namespace

std::string AwsHost(const std::string& service, const std::string& region) {
  return absl::StrCat(service, ".", region, ".amazonaws.com",
                      region.starts_with("cn-") ? ".cn" : "");
}

absl::StatusOr<Credentials> CredentialSource::Get(const std::string& region) {
  MutexLock lock(&mu_);
  if (RealClock().Now() < next_search_) return known_;
  const absl::StatusOr<Credentials> found = Search(region);
  // A file may be in the middle of a rotation, and a service may be away.
  if (found.ok() || !known_.ok() || known_->expiry < absl::Now()) known_ = found;
  const bool is_temporary = known_.ok() && known_->expiry != absl::InfiniteFuture();
  next_search_ =
      RealClock().Now() +
      (is_temporary ? std::max(known_->expiry - kSignedUrlLife - absl::Now(), kMinRenewalInterval)
                    : kRereadInterval);
  return known_;
}

}  // namespace gg::s3
