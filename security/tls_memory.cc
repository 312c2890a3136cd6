// SPDX-License-Identifier: Apache-2.0
#include "security/tls_memory.h"

#include <openssl/crypto.h>
#include <openssl/ssl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>
#include <memory>

namespace gg {
namespace {

// Each half of the BIO pair between gRPC and OpenSSL. Small records use only its start.
constexpr size_t kBioBufferBytes = size_t{17} * 1024;

// malloc hands out pages that are resident from an earlier use. These are given back until needed.
void* AllocateForOpenSsl(size_t size, const char* /*file*/, int /*line*/) {
  void* const block = std::malloc(size);
  if (block == nullptr || size != kBioBufferBytes) return block;
  const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  void* first = block;
  if (std::align(page, page, first, size) != nullptr) {
    madvise(first, size - size % page, MADV_DONTNEED);
  }
  return block;
}

void* ReallocateForOpenSsl(void* block, size_t size, const char* /*file*/, int /*line*/) {
  return std::realloc(block, size);
}

void FreeForOpenSsl(void* block, const char* /*file*/, int /*line*/) {
  std::free(block);
}

// In OpenSSL 3.0, SSL_new calls it last, when the connection has its context's settings.
void OnNewConnection(void* parent, void* /*data*/, CRYPTO_EX_DATA* /*all*/, int /*index*/,
                     long /*number*/, void* /*pointer*/) {
  SSL* const connection = static_cast<SSL*>(parent);
  SSL_set_mode(connection, SSL_MODE_RELEASE_BUFFERS);
  // Each ticket costs a copy of the peer's certificate.
  SSL_set_num_tickets(connection, 0);
}

}  // namespace

void ShrinkIdleTlsConnections() {
  CRYPTO_set_mem_functions(AllocateForOpenSsl, ReallocateForOpenSsl, FreeForOpenSsl);
  // OpenSSL 3.6 calls it before the connection is initialised, which crashes.
  constexpr unsigned long kOpenSsl31 = 0x30100000;
  if (OpenSSL_version_num() >= kOpenSsl31) return;
  SSL_get_ex_new_index(0, nullptr, OnNewConnection, nullptr, nullptr);
}

}  // namespace gg
