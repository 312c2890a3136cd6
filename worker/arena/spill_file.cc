// SPDX-License-Identifier: Apache-2.0
#include "worker/arena/spill_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <functional>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr uint64_t kMaxBytesInMemory = 16 << 20;
constexpr size_t kSpillPieceBytes = 4 << 20;

absl::Status NoRoom(absl::string_view where, int error) {
  return absl::ResourceExhaustedError(
      absl::StrCat("cannot keep a copy of the model's state in ", where, ": ", std::strerror(error),
                   "; give gg-worker a --cache-dir with room for it"));
}

}  // namespace

absl::StatusOr<std::shared_ptr<SpillFile>> SpillFile::Create(
    const std::vector<std::string>& directories, uint64_t bytes) {
  for (const std::string& directory : directories) {
    struct statvfs disk = {};
    if (bytes <= kMaxBytesInMemory || statvfs(directory.c_str(), &disk) != 0 ||
        uint64_t{disk.f_bavail} * disk.f_frsize < bytes)
      continue;
    const int descriptor = open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (descriptor >= 0) return std::shared_ptr<SpillFile>(new SpillFile(descriptor, directory));
  }
  const int descriptor = memfd_create("gossipgrad-state", MFD_CLOEXEC);
  if (descriptor < 0) return NoRoom("memory", errno);
  return std::shared_ptr<SpillFile>(new SpillFile(descriptor, "memory"));
}

SpillFile::~SpillFile() {
  if (!bytes_.empty()) munmap(bytes_.data(), bytes_.size());
  close(descriptor_);
}

absl::Status SpillFile::Map(uint64_t more) {
  const off_t filled = lseek(descriptor_, 0, SEEK_END);
  if (filled < 0) return NoRoom(directory_, errno);
  // Reserved now: a write to the mapping would meet a full disk as SIGBUS.
  if (const int error =
          more > 0 ? posix_fallocate(descriptor_, filled, static_cast<off_t>(more)) : 0)
    return NoRoom(directory_, error);
  const size_t size = static_cast<size_t>(filled) + more;
  if (size == 0) return absl::OkStatus();
  void* const address = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor_, 0);
  if (address == MAP_FAILED) return NoRoom(directory_, errno);
  bytes_ = {static_cast<uint8_t*>(address), size};
  return absl::OkStatus();
}

void SpillFile::Evict(absl::Span<const uint8_t> piece) const {
  if (std::less()(piece.data(), bytes_.cbegin()) || !std::less()(piece.data(), bytes_.cend()))
    return;
  // A fault maps the pages around it too, so part of the piece before may be back.
  const auto end = static_cast<size_t>(piece.end() - bytes_.cbegin());
  const size_t first = (end - piece.size()) / kSpillPieceBytes;
  const size_t begin = (first > 0 ? first - 1 : 0) * kSpillPieceBytes;
  madvise(bytes_.data() + begin, end - begin, MADV_DONTNEED);
}

absl::Status SpillFile::Read(absl::FunctionRef<absl::Status(absl::string_view)> take) const {
  for (size_t at = 0; at < bytes_.size(); at += kSpillPieceBytes) {
    const absl::Span<const uint8_t> piece = bytes_.subspan(at, kSpillPieceBytes);
    GG_RETURN_IF_ERROR(take({reinterpret_cast<const char*>(piece.data()), piece.size()}));
    Evict(piece);
  }
  return absl::OkStatus();
}

}  // namespace gg
