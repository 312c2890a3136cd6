// SPDX-License-Identifier: Apache-2.0
#include "files/storage/s3_signature.h"

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "security/sha256.h"

namespace gg::s3 {
namespace {

constexpr char kAlgorithm[] = "AWS4-HMAC-SHA256";

std::string Escape(absl::string_view text, absl::string_view plain) {
  std::string escaped;
  for (const char c : text) {
    if (absl::ascii_isalnum(c) || absl::StrContains(plain, c)) {
      escaped += c;
    } else {
      absl::StrAppendFormat(&escaped, "%%%02X", static_cast<uint8_t>(c));
    }
  }
  return escaped;
}

}  // namespace

std::string QueryOf(const Fields& fields) {
  std::string query;
  for (const auto& [name, value] : fields)
    absl::StrAppend(&query, query.empty() ? "" : "&", name, "=", Escape(value, "-._~"));
  return query;
}

std::string SignUrl(UnsignedUrl url, const Credentials& credentials, const std::string& region,
                    absl::Time now, absl::Duration life) {
  const std::string time = absl::FormatTime("%Y%m%dT%H%M%SZ", now, absl::UTCTimeZone());
  const std::string scope = absl::StrCat(time.substr(0, 8), "/", region, "/s3/aws4_request");
  url.headers["host"] = url.origin.substr(url.origin.find("://") + 3);
  std::string headers;
  std::string header_names;
  for (const auto& [name, value] : url.headers) {
    absl::StrAppend(&headers, name, ":", value, "\n");
    absl::StrAppend(&header_names, header_names.empty() ? "" : ";", name);
  }
  url.query["X-Amz-Algorithm"] = kAlgorithm;
  url.query["X-Amz-Credential"] = absl::StrCat(credentials.key_id, "/", scope);
  url.query["X-Amz-Date"] = time;
  url.query["X-Amz-Expires"] = absl::StrCat(absl::ToInt64Seconds(life));
  url.query["X-Amz-SignedHeaders"] = header_names;
  if (!credentials.session_token.empty())
    url.query["X-Amz-Security-Token"] = credentials.session_token;

  const std::string path = Escape(url.path, "-._~/");
  const std::string query = QueryOf(url.query);
  const std::string request = absl::StrCat(url.method, "\n", path, "\n", query, "\n", headers, "\n",
                                           header_names, "\nUNSIGNED-PAYLOAD");
  std::string key = "AWS4" + credentials.secret;
  for (const absl::string_view part : absl::StrSplit(scope, '/')) key = HmacSha256(key, part);
  const std::string signature =
      HmacSha256(key, absl::StrCat(kAlgorithm, "\n", time, "\n", scope, "\n", Sha256Of(request)));
  return absl::StrCat(url.origin, path, "?", query,
                      "&X-Amz-Signature=", absl::BytesToHexString(signature));
}

}  // namespace gg::s3
