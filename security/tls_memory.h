// SPDX-License-Identifier: Apache-2.0
//
// For a server with thousands of quiet TLS connections. gRPC leaves OpenSSL four buffers of 17 KB
// for each and has no setting for them, so this goes through OpenSSL's own hooks.
// Thread-safety: call from main() before anything uses OpenSSL; changes the whole process.
#ifndef GOSSIPGRAD_SECURITY_TLS_MEMORY_H_
#define GOSSIPGRAD_SECURITY_TLS_MEMORY_H_

namespace gg {

// Best effort: if OpenSSL refuses, or gRPC has a TLS library of its own, connections only take more
// memory. Sessions can no longer be resumed, which none of our clients does.
void ShrinkIdleTlsConnections();

}  // namespace gg

#endif  // GOSSIPGRAD_SECURITY_TLS_MEMORY_H_
