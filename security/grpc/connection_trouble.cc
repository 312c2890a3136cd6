// SPDX-License-Identifier: Apache-2.0
#include "security/grpc/connection_trouble.h"

#include "absl/strings/match.h"

namespace gg {
namespace {

struct Sign {
  absl::string_view text;  // of gRPC or OpenSSL
  absl::string_view advice;
  bool certain = true;
};
constexpr char kClosed[] =
    "the server closed the connection at once: it is shutting down, or it requires a certificate "
    "of its cluster: name yours with --tls; if you did, it may have expired or belong to another "
    "cluster";
constexpr Sign kSigns[] = {
    {"wrong version number",
     "the server does not use TLS: start it with --tls as well, or omit --tls here if the cluster "
     "is not secured"},
    {"certificate verify failed",
     "the server's certificate has expired, or was not issued by ca.crt in the --tls directory "
     "here"},
    {"verification check failed",
     "the server has an unexpected identity: does the address belong to the cluster of --tls?"},
    {"Socket closed", kClosed, false},
    {"Connection reset by peer", kClosed, false},
};

}  // namespace

ConnectionTrouble TroubleWithCertificates(absl::string_view message) {
  // A connection that stood and broke is another matter.
  if (!absl::StrContains(message, "failed to connect")) return {};
  for (const Sign& sign : kSigns) {
    if (absl::StrContains(message, sign.text)) return {std::string(sign.advice), sign.certain};
  }
  return {};
}

}  // namespace gg
