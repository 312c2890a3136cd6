// SPDX-License-Identifier: Apache-2.0
//
// Finds the certificates against which HTTPS servers are verified.
// Thread-safety: safe while nobody changes the environment.
#ifndef GOSSIPGRAD_PLATFORM_CA_BUNDLE_H_
#define GOSSIPGRAD_PLATFORM_CA_BUNDLE_H_

#include <string>

namespace gg {

// Returns SSL_CERT_FILE, CURL_CA_BUNDLE, the system's bundle, or "". A libcurl that comes with the
// wheel knows only the path of the machine that built it.
std::string FindCaBundle();

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_CA_BUNDLE_H_
