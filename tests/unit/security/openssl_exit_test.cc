// SPDX-License-Identifier: Apache-2.0
#include "security/openssl_exit.h"

#include <gtest/gtest.h>
#include <openssl/crypto.h>

#include <cstdlib>

#include "security/tls_memory.h"

namespace gg {
namespace {

bool IsOpenSslUsable() {
  return OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CRYPTO_STRINGS, nullptr) == 1;
}

void UseOpenSslDuringExit() {
  // Handlers run in reverse order, so this one would follow OpenSSL's.
  std::atexit([] { std::_Exit(IsOpenSslUsable() ? 0 : 1); });
  ShrinkIdleTlsConnections();
  SkipOpenSslCleanup();
  IsOpenSslUsable();
  std::exit(2);
}

TEST(OpenSslExit, StaysUsableForThreadsThatOutliveMain) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");  // A new process has not used OpenSSL yet.
  EXPECT_EXIT(UseOpenSslDuringExit(), testing::ExitedWithCode(0), "");
}

}  // namespace
}  // namespace gg
