// SPDX-License-Identifier: Apache-2.0
//
// OpenSSL frees its state when the process exits, while gRPC's threads may still be using it. That
// can turn a finished command into a crash, so the programs leave the memory to the kernel.
//
// Thread-safety: call it from main() before any thread starts. It changes the whole process.
#ifndef GOSSIPGRAD_SECURITY_OPENSSL_EXIT_H_
#define GOSSIPGRAD_SECURITY_OPENSSL_EXIT_H_

namespace gg {

// Has no effect once OpenSSL is in use. Only ShrinkIdleTlsConnections may come earlier, and it must.
// If OpenSSL cannot start, its first use reports that.
void SkipOpenSslCleanup();

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_OPENSSL_EXIT_H_
