// SPDX-License-Identifier: Apache-2.0
#include "telemetry/socket_owner.h"

#include <cstring>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"

namespace gg {
namespace {

// The columns of /proc/net/tcp and tcp6.
constexpr size_t kFromColumn = 1;
constexpr size_t kToColumn = 2;
constexpr size_t kUserColumn = 7;
constexpr size_t kInodeColumn = 9;
// The kernel may skip a row if other sockets close while the table is read.
constexpr int kTableReads = 3;

// Spells an end as tcp6 does: four words in the host's byte order, and the port.
std::string TableTextOf(const SocketEnd& end) {
  std::array<uint32_t, 4> words = {};
  std::memcpy(words.data(), end.address.data(), sizeof(words));
  return absl::StrFormat("%08X%08X%08X%08X:%04X", words[0], words[1], words[2], words[3], end.port);
}

// `prefix` completes the table's addresses to those of tcp6.
std::optional<uid_t> FindOwner(const char* path, const std::string& prefix, const std::string& from,
                               const std::string& to) {
  std::ifstream table(path);
  for (std::string line; std::getline(table, line);) {
    const std::vector<absl::string_view> row = absl::StrSplit(line, ' ', absl::SkipEmpty());
    // A closed socket has no inode, and appears to be root's.
    if (row.size() <= kInodeColumn || row[kInodeColumn] == "0") continue;
    uid_t user = 0;
    if (prefix + std::string(row[kFromColumn]) == from &&
        prefix + std::string(row[kToColumn]) == to && absl::SimpleAtoi(row[kUserColumn], &user))
      return user;
  }
  return std::nullopt;
}

}  // namespace

std::optional<uid_t> OwnerOfTcpSocket(const SocketEnd& from, const SocketEnd& to) {
  constexpr SocketEnd kMapped = {.address = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}};
  constexpr size_t kMappedDigits = 24;
  const std::string mapped = TableTextOf(kMapped).substr(0, kMappedDigits);
  for (int attempt = 0; attempt < kTableReads; ++attempt) {
    auto user = FindOwner("/proc/self/net/tcp", mapped, TableTextOf(from), TableTextOf(to));
    if (!user.has_value())
      user = FindOwner("/proc/self/net/tcp6", "", TableTextOf(from), TableTextOf(to));
    if (user.has_value()) return user;
  }
  return std::nullopt;
}

}  // namespace gg
