// SPDX-License-Identifier: Apache-2.0
#include "files/archive.h"

#include <fcntl.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/gzip_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl.h>
#include <google/protobuf/util/delimited_message_util.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>
#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <map>
#include <utility>
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "core/descriptor.h"
#include "core/status.h"
#include "files/artifact.h"
#include "files/tree.h"
#include "platform/file.h"

namespace gg {
namespace {

namespace io = google::protobuf::io;
using gossipgrad::v1::ArchiveEntry;

constexpr size_t kMaxEntryPath = 4096;
constexpr uint32_t kEntryDataBytes = 1 << 20;
constexpr int kSinkBytes = 256 << 10;

bool ReadEntry(io::ZeroCopyInputStream& stream, ArchiveEntry& entry) {
  io::CodedInputStream coded(&stream);
  uint32_t size = 0;
  std::string bytes;
  return coded.ReadVarint32(&size) && size <= 2 * kEntryDataBytes &&
         coded.ReadString(&bytes, static_cast<int>(size)) && entry.ParseFromString(bytes);
}

// Returns no descriptor for a directory or a link.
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
  if (!entry.link().empty()) {
    if (symlinkat(entry.link().c_str(), parent.get(), name) != 0) return FileError("create", shown);
    return Descriptor();
  }
  Descriptor file(openat(parent.get(), name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                         entry.executable() ? 0777 : 0666));
  if (file.get() < 0) return FileError("create", shown);
  return file;
}

class SinkStream final : public io::CopyingOutputStream {
 public:
  explicit SinkStream(ArchiveSink sink) : sink_(sink) {}
  bool Write(const void* bytes, int size) override {
    if (status_.ok()) status_ = sink_({static_cast<const char*>(bytes), static_cast<size_t>(size)});
    return status_.ok();
  }
  absl::Status failure() const {
    return status_.ok() ? absl::UnknownError("cannot compress an archive") : status_;
  }

 private:
  ArchiveSink sink_;
  absl::Status status_;
};

absl::Status AddLinkAndTime(const std::string& root, const std::filesystem::path& source,
                            ArchiveEntry& entry) {
  struct stat about = {};
  if (lstat(source.c_str(), &about) != 0) return FileError("read", source);
  entry.set_modified_nanos(absl::ToUnixNanos(absl::TimeFromTimespec(about.st_mtim)));
  entry.set_link(PortableTargetOf(source, root));
  return absl::OkStatus();
}

absl::Status AddFile(const std::string& directory, const std::string& path, ArchiveKind kind,
                     absl::FunctionRef<absl::Status(const ArchiveEntry&)> add) {
  const std::string source = absl::StrCat(directory, "/", path);
  ArchiveEntry entry;
  entry.set_path(path);
  entry.set_executable(access(source.c_str(), X_OK) == 0);
  if (kind == ArchiveKind::kCopy) GG_RETURN_IF_ERROR(AddLinkAndTime(directory, source, entry));
  GG_RETURN_IF_ERROR(add(entry));
  if (!entry.link().empty() || path.ends_with('/')) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(const ArtifactReader reader, ArtifactReader::Open({source}));
  entry.Clear();
  for (uint64_t offset = 0;; offset += entry.data().size()) {
    GG_ASSIGN_OR_RETURN(*entry.mutable_data(), reader.Read(offset, kEntryDataBytes));
    if (entry.data().empty()) return absl::OkStatus();
    GG_RETURN_IF_ERROR(add(entry));
  }
}

// gzip's checksum comes last.
bool EndsIntact(io::GzipInputStream& stream) {
  const void* data = nullptr;
  int size = 0;
  while (size == 0 && stream.Next(&data, &size)) {
  }
  return stream.ZlibErrorCode() != Z_DATA_ERROR;
}

}  // namespace

absl::Status StreamArchive(const std::string& directory, const std::vector<std::string>& paths,
                           ArchiveKind kind, ArchiveSink sink) {
  SinkStream output(sink);
  io::CopyingOutputStreamAdaptor raw(&output, kSinkBytes);
  io::GzipOutputStream::Options fast;
  fast.compression_level = kind == ArchiveKind::kScript ? 1 : 0;  // Weights hardly shrink.
  io::GzipOutputStream stream(&raw, fast);
  const auto add = [&](const ArchiveEntry& entry) {
    const bool written = google::protobuf::util::SerializeDelimitedToZeroCopyStream(entry, &stream);
    return written ? absl::OkStatus() : output.failure();
  };
  for (const std::string& path : paths) GG_RETURN_IF_ERROR(AddFile(directory, path, kind, add));
  ArchiveEntry last;
  last.set_last(true);
  GG_RETURN_IF_ERROR(add(last));
  return stream.Close() && raw.Flush() ? absl::OkStatus() : output.failure();
}

absl::Status PackArchive(const std::string& directory, const std::vector<std::string>& paths,
                         const std::string& archive) {
  const Descriptor file(open(archive.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file.get() < 0) return FileError("write", archive);
  return StreamArchive(directory, paths, ArchiveKind::kScript, [&](absl::string_view bytes) {
    return platform::WriteFully(file.get(), bytes, archive);
  });
}

absl::Status UnpackArchive(const std::string& archive, const std::string& directory,
                           ArchiveKind kind, int64_t offset) {
  const Descriptor source(open(archive.c_str(), O_RDONLY | O_CLOEXEC));
  if (source.get() < 0 || lseek(source.get(), offset, SEEK_SET) < 0)
    return FileError("read", archive);
  io::FileInputStream raw(source.get());
  io::GzipInputStream stream(&raw);
  Descriptor file;
  uint64_t bytes = 0;
  ArchiveEntry entry;
  std::map<std::string, int64_t> times;
  // A file takes an entry for its name, one for each full piece, and one for the rest.
  constexpr uint64_t kMaxPieces = 2 * kMaxArchiveEntries + kMaxArchiveBytes / kEntryDataBytes;
  for (uint64_t count = 0; ReadEntry(stream, entry); ++count) {
    if (entry.last()) {
      if (!EndsIntact(stream)) break;
      for (const auto& [path, nanos] : times)
        SetModified(absl::StrCat(directory, "/", path), nanos);
      return absl::OkStatus();
    }
    bytes += entry.data().size();
    // The other kinds are not compressed.
    const bool is_too_large = kind == ArchiveKind::kScript
                                  ? bytes > kMaxArchiveBytes || count >= kMaxPieces
                                  : std::cmp_greater(bytes + count, raw.ByteCount());
    if (is_too_large || (kind != ArchiveKind::kCopy && !entry.link().empty())) break;
    if (!entry.path().empty()) {
      GG_ASSIGN_OR_RETURN(file, CreateEntry(directory, entry));
      if (kind == ArchiveKind::kCopy) times[entry.path()] = entry.modified_nanos();
    }
    if (file.get() < 0 && !entry.data().empty()) break;
    GG_RETURN_IF_ERROR(platform::WriteFully(file.get(), entry.data(), directory));
  }
  return absl::DataLossError("the archive is corrupt or too large");
}

}  // namespace gg
