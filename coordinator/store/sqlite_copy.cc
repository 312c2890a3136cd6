// SPDX-License-Identifier: Apache-2.0
#include "coordinator/store/sqlite_copy.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr int kPagesAtOnce = 64;  // of 4 KiB
constexpr size_t kPartBytes = 256 << 10;

class SqliteCopy final : public StoreCopy {
 public:
  explicit SqliteCopy(std::string path) : path_(std::move(path)) {}
  SqliteCopy(const SqliteCopy&) = delete;
  SqliteCopy& operator=(const SqliteCopy&) = delete;
  ~SqliteCopy() override {
    EndBackup();
    if (file_ >= 0) close(file_);
  }

  absl::Status Begin(sqlite3* from) {
    std::string name = absl::StrCat(path_, "-snapshot-XXXXXX");
    file_ = mkostemp(name.data(), O_CLOEXEC);
    if (file_ < 0) return SystemFailed(errno);
    int code = sqlite3_open_v2(name.c_str(), &to_, SQLITE_OPEN_READWRITE, nullptr);
    if (code == SQLITE_OK) {
      code = sqlite3_exec(to_, "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF", nullptr, nullptr,
                          nullptr);
    }
    unlink(name.c_str());
    if (code != SQLITE_OK) return SqliteFailed(code);
    backup_ = sqlite3_backup_init(to_, "main", from, "main");
    return backup_ != nullptr ? absl::OkStatus() : SqliteFailed(sqlite3_errcode(to_));
  }

  absl::StatusOr<std::optional<std::string>> Next() override {
    if (backup_ != nullptr) {
      const int code = sqlite3_backup_step(backup_, kPagesAtOnce);
      if (code != SQLITE_OK && code != SQLITE_DONE) return SqliteFailed(code);
      if (code == SQLITE_DONE) EndBackup();
      return std::make_optional<std::string>();
    }
    std::string part(kPartBytes, '\0');
    const ssize_t got = read(file_, part.data(), part.size());
    if (got < 0) return SystemFailed(errno);
    if (got == 0) return std::optional<std::string>();
    part.resize(static_cast<size_t>(got));
    return std::make_optional(std::move(part));
  }

 private:
  void EndBackup() {
    sqlite3_backup_finish(std::exchange(backup_, nullptr));
    sqlite3_close(std::exchange(to_, nullptr));
  }

  absl::Status Failed(bool full, const char* why) const {
    return absl::Status(
        full ? absl::StatusCode::kResourceExhausted : absl::StatusCode::kUnavailable,
        absl::StrCat("store ", path_, ": making a snapshot: ", why,
                     ": its directory must be writable and have room for a second copy"));
  }
  absl::Status SystemFailed(int error) const {
    return Failed(error == ENOSPC || error == EDQUOT, std::strerror(error));
  }
  absl::Status SqliteFailed(int code) const {
    return Failed(code == SQLITE_FULL, sqlite3_errstr(code));
  }

  const std::string path_;
  int file_ = -1;
  sqlite3* to_ = nullptr;             // writes file_
  sqlite3_backup* backup_ = nullptr;  // null once file_ is whole
};

}  // namespace

absl::StatusOr<std::unique_ptr<StoreCopy>> BeginSqliteCopy(sqlite3* db, const std::string& path) {
  auto copy = std::make_unique<SqliteCopy>(path);
  GG_RETURN_IF_ERROR(copy->Begin(db));
  return std::unique_ptr<StoreCopy>(std::move(copy));
}

}  // namespace gg
