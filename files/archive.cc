// SPDX-License-Identifier: Apache-2.0
#include "files/archive.h"

#include <fcntl.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/gzip_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl.h>
#include <google/protobuf/util/delimited_message_util.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <utility>
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "core/descriptor.h"
#include "core/status.h"
#include "files/artifact.h"

namespace gg {
namespace {

namespace io = google::protobuf::io;
using gossipgrad::v1::ArchiveEntry;

constexpr uint32_t kEntryDataBytes = 1 << 20;
constexpr size_t kMaxEntryPath = 4096;

bool ReadEntry(io::ZeroCopyInputStream& stream, ArchiveEntry& entry) {
  io::CodedInputStream coded(&stream);
  uint32_t size = 0;
  std::string bytes;
  return coded.ReadVarint32(&size) && size <= 2 * kEntryDataBytes &&
         coded.ReadString(&bytes, static_cast<int>(size)) && entry.ParseFromString(bytes);
}

// Returns no descriptor for a directory.
absl::StatusOr<Descriptor> CreateEntry(const std::string& directory, const ArchiveEntry& entry) {
  absl::string_view path = entry.path();
  const bool is_directory = absl::ConsumeSuffix(&path, "/");
  const std::vector<std::string> names = absl::StrSplit(path, '/');
  if (path.size() > kMaxEntryPath || !std::ranges::all_of(names, IsPlainName))
    return absl::DataLossError("the archive names a file outside its directory");
  const std::string shown = absl::StrCat(directory, "/", path);
  constexpr int kDirectory = O_PATH | O_DIRECTORY | O_CLOEXEC;
  Descriptor parent(open(directory.c_str(), kDirectory));
  for (size_t i = 0; i + 1 < names.size() && parent.get() >= 0; ++i)
    parent = Descriptor(openat(parent.get(), names[i].c_str(), kDirectory | O_NOFOLLOW));
  if (parent.get() < 0) return FileError("create", shown);
  const char* const name = names.back().c_str();
  if (is_directory) {
    if (mkdirat(parent.get(), name, 0777) != 0 && errno != EEXIST)
      return FileError("create", shown);
    return Descriptor();
  }
  unlinkat(parent.get(), name, 0);  // of an interrupted attempt
  Descriptor file(openat(parent.get(), name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                         entry.executable() ? 0777 : 0666));
  if (file.get() < 0) return FileError("create", shown);
  return file;
}

}  // namespace

absl::Status PackArchive(const std::string& directory, const std::vector<std::string>& paths,
                         const std::string& archive) {
  const Descriptor file(open(archive.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file.get() < 0) return FileError("write", archive);
  io::FileOutputStream raw(file.get());
  io::GzipOutputStream::Options fast;
  fast.compression_level = 1;
  io::GzipOutputStream stream(&raw, fast);
  ArchiveEntry entry;
  const auto flush = [&] {
    const bool written = google::protobuf::util::SerializeDelimitedToZeroCopyStream(
        std::exchange(entry, {}), &stream);
    return written ? absl::OkStatus() : FileError("write", archive);
  };
  for (const std::string& path : paths) {
    const std::string source = absl::StrCat(directory, "/", path);
    entry.set_path(path);
    entry.set_executable(access(source.c_str(), X_OK) == 0);
    GG_RETURN_IF_ERROR(flush());
    if (absl::EndsWith(path, "/")) continue;
    GG_ASSIGN_OR_RETURN(const ArtifactReader reader, ArtifactReader::Open({source}));
    for (uint64_t offset = 0;;) {
      GG_ASSIGN_OR_RETURN(*entry.mutable_data(), reader.Read(offset, kEntryDataBytes));
      if (entry.data().empty()) break;
      offset += entry.data().size();
      GG_RETURN_IF_ERROR(flush());
    }
  }
  entry.set_last(true);
  GG_RETURN_IF_ERROR(flush());
  return stream.Close() && raw.Flush() ? absl::OkStatus() : FileError("write", archive);
}

absl::Status UnpackArchive(const std::string& archive, const std::string& directory) {
  const Descriptor source(open(archive.c_str(), O_RDONLY | O_CLOEXEC));
  if (source.get() < 0) return FileError("read", archive);
  io::FileInputStream raw(source.get());
  io::GzipInputStream stream(&raw);
  Descriptor file;
  uint64_t bytes = 0;
  ArchiveEntry entry;
  // A file takes an entry for its name, one for each full piece, and one for the rest.
  constexpr uint64_t kMaxPieces = 2 * kMaxArchiveEntries + kMaxArchiveBytes / kEntryDataBytes;
  for (uint64_t count = 0; count <= kMaxPieces && ReadEntry(stream, entry); ++count) {
    if (entry.last()) return absl::OkStatus();
    if (!entry.path().empty()) {
      GG_ASSIGN_OR_RETURN(file, CreateEntry(directory, entry));
    }
    bytes += entry.data().size();
    if (bytes > kMaxArchiveBytes || (file.get() < 0 && !entry.data().empty())) break;
    GG_RETURN_IF_ERROR(WriteFully(file.get(), entry.data(), directory));
  }
  return absl::DataLossError("the archive is corrupt or too large");
}

}  // namespace gg
