// SPDX-License-Identifier: Apache-2.0
#include "security/openssl_exit.h"

#include <openssl/crypto.h>

namespace gg {

void SkipOpenSslCleanup() {
  OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);
}

}  // namespace gg
