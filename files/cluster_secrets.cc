// SPDX-License-Identifier: Apache-2.0
#include "files/cluster_secrets.h"

#include <algorithm>
#include <cstring>
#include <fstream>
#include <string>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr size_t kScanBytes = 1 << 20;
constexpr size_t kScanOverlap = 64;  // No mark is longer.
constexpr absl::string_view kKeyMarks[] = {
    // Every key that a cluster issues begins so, in PEM and in a join token: P-256 in PKCS #8.
    "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQg",
    // The first line of a key in a Kubernetes Secret, which encodes PEM in Base64.
    "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0t",
    "LS0tLS1CRUdJTiBSU0EgUFJJVkFURSBLRVktLS0t",
    "LS0tLS1CRUdJTiBFQyBQUklWQVRFIEtFWS0tLS0t",
};

std::string ReadNext(std::istream& file, size_t bytes) {
  std::string data(bytes, '\0');
  file.read(data.data(), static_cast<std::streamsize>(bytes));
  data.resize(static_cast<size_t>(file.gcount()));
  return data;
}

// A new store has its header only in its write-ahead log (coordinator/store/README.md).
bool IsStoreFile(const fs::path& path) {
  constexpr size_t kHeaderInLog = 56;
  constexpr size_t kApplicationIdInHeader = 68;
  constexpr size_t kHeadBytes = 128;
  if (std::error_code none; !fs::is_regular_file(path, none)) return false;
  std::ifstream file(path, std::ios::binary);
  std::string head = ReadNext(file, kHeadBytes);
  head.resize(kHeadBytes);
  const auto has_header_at = [&](size_t offset) {
    return head.substr(offset).starts_with("SQLite format 3") &&
           head.substr(offset + kApplicationIdInHeader).starts_with("GGst");
  };
  return has_header_at(0) || has_header_at(kHeaderInLog);
}

bool HasKeyMark(absl::string_view text) {
  return std::ranges::any_of(kKeyMarks, [text](absl::string_view mark) {
    return memmem(text.data(), text.size(), mark.data(), mark.size()) != nullptr;
  });
}

bool HoldsPrivateKey(const fs::path& path, size_t bytes_per_read) {
  std::ifstream file(path, std::ios::binary);
  std::string text = ReadNext(file, bytes_per_read);
  if (text.starts_with("-----BEGIN ") && absl::StrContains(text, "PRIVATE KEY-----")) return true;
  for (;;) {
    // As ParseJoinToken does, for wrapped lines and UTF-16.
    std::erase_if(text, [](unsigned char c) { return c <= ' ' || c == '\\'; });
    if (HasKeyMark(text)) return true;
    if (!file) return false;
    text.erase(0, text.size() - std::min(text.size(), kScanOverlap));
    text += ReadNext(file, bytes_per_read);
  }
}

}  // namespace

bool HoldsClusterSecret(const fs::path& path) {
  std::error_code none;
  if (!fs::is_directory(path, none)) {
    const size_t bytes = std::min<uintmax_t>(fs::file_size(path, none), kScanBytes) + 1;
    return IsStoreFile(path) || HoldsPrivateKey(path, bytes);
  }
  // FILE.files and FILE.secrets.
  const std::string store = fs::path(path).replace_extension();
  return path.has_extension() && (IsStoreFile(store) || IsStoreFile(store + "-wal"));
}

}  // namespace gg
