// SPDX-License-Identifier: Apache-2.0
#include "kernels/choice_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/clock.h"

namespace gg {
namespace {

constexpr absl::Duration kPoll = absl::Milliseconds(20);

}  // namespace

ChoiceFile::ChoiceFile(std::string path, std::string identity)
    : path_(std::move(path)), identity_(std::move(identity)) {}

ChoiceFile::~ChoiceFile() {
  MutexLock lock(&mu_);
  if (file_ >= 0) close(file_);
}

bool ChoiceFile::Open() {
  if (file_ < 0) file_ = open(path_.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0666);
  return file_ >= 0;
}

void ChoiceFile::ReadNew() {
  std::string text;
  std::vector<char> part(size_t{1} << 16);
  for (;;) {
    const ssize_t got =
        pread(file_, part.data(), part.size(), read_ + static_cast<off_t>(text.size()));
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) break;
    text.append(part.data(), static_cast<size_t>(got));
  }
  const size_t end = text.rfind('\n');
  if (end == std::string::npos) return;  // nothing, or a line that is being written
  read_ += static_cast<off_t>(end + 1);
  for (const absl::string_view line :
       absl::StrSplit(absl::string_view(text).substr(0, end), '\n')) {
    const std::vector<absl::string_view> fields = absl::StrSplit(line, '\t');
    size_t choice = 0;
    if (fields.size() != 3 || fields[1] != identity_ || !absl::SimpleAtoi(fields[0], &choice)) {
      continue;
    }
    known_.insert_or_assign(std::string(fields[2]), choice);
  }
}

std::optional<size_t> ChoiceFile::Find(const std::string& key) {
  MutexLock lock(&mu_);
  // Nothing is made here: whoever only looks leaves no file behind.
  if (file_ < 0 && access(path_.c_str(), F_OK) != 0) return std::nullopt;
  if (!Open()) return std::nullopt;
  ReadNew();
  const auto found = known_.find(key);
  return found == known_.end() ? std::nullopt : std::make_optional(found->second);
}

absl::Status ChoiceFile::Lock(absl::Duration patience) {
  int file = -1;
  {
    MutexLock lock(&mu_);
    if (!Open()) return absl::ErrnoToStatus(errno, absl::StrCat("cannot open ", path_));
    file = file_;
    if (std::exchange(waited_in_vain_, true)) patience = absl::ZeroDuration();
  }
  Clock& clock = RealClock();
  const absl::Time until = clock.Now() + patience;
  while (flock(file, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK && errno != EINTR) {
      return absl::UnavailableError(absl::StrCat("cannot lock ", path_));
    }
    if (clock.Now() >= until) {
      return absl::DeadlineExceededError(absl::StrCat(
          path_, " is locked by another process for longer than ", absl::FormatDuration(patience)));
    }
    Monitor nobody;  // tells of a lock that is free
    MutexLock wait(&nobody.mu);
    clock.Await(
        nobody, [] { return false; }, clock.Now() + kPoll);
  }
  MutexLock lock(&mu_);
  waited_in_vain_ = false;
  return absl::OkStatus();
}

void ChoiceFile::Unlock() {
  MutexLock lock(&mu_);
  if (file_ >= 0) flock(file_, LOCK_UN);
}

void ChoiceFile::Add(absl::string_view key, size_t choice) {
  MutexLock lock(&mu_);
  if (file_ < 0) return;
  // A process that died while it wrote may have left half a line.
  char last = '\n';
  const off_t size = lseek(file_, 0, SEEK_END);
  if (size > 0 && pread(file_, &last, 1, size - 1) != 1) return;
  const std::string line =
      absl::StrCat(last == '\n' ? "" : "\n", choice, "\t", identity_, "\t", key, "\n");
  // One write, so that a reader without the lock sees all of it or nothing but its beginning.
  if (write(file_, line.data(), line.size()) == static_cast<ssize_t>(line.size())) {
    known_.insert_or_assign(std::string(key), choice);
  }
}

}  // namespace gg
