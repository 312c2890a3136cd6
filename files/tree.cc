// SPDX-License-Identifier: Apache-2.0
#include "files/tree.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <csignal>
#include <system_error>

#include "absl/time/time.h"
#include "core/descriptor.h"
#include "core/status.h"
#include "files/artifact.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

// Returns whether the directory `name` is also one of those on the way to it.
bool ClosesLoop(const fs::path& parent, const fs::path& name) {
  std::error_code ignored;
  for (fs::path above = name; !above.empty();) {
    above = above.parent_path();
    if (fs::equivalent(parent / above, parent / name, ignored)) return true;
  }
  return false;
}

absl::Status AddToTree(const fs::path& parent, const std::string& name, Links links,
                       FileTree& tree) {
  const fs::path path = parent / name;
  struct stat about = {};
  if ((links == Links::kFollow ? stat : lstat)(path.c_str(), &about) != 0)
    return errno == ENOENT ? absl::OkStatus() : FileError("read", path);
  if (S_ISREG(about.st_mode) || S_ISLNK(about.st_mode)) {
    tree[name] = {about.st_ino, static_cast<uint64_t>(about.st_size),
                  absl::ToUnixNanos(absl::TimeFromTimespec(about.st_mtim))};
  }
  if (!S_ISDIR(about.st_mode) || path.filename() == ".gossipgrad") return absl::OkStatus();
  if (links == Links::kFollow && name != "." && ClosesLoop(parent, name)) return absl::OkStatus();
  if (!name.empty()) tree[name + "/"] = {};
  std::error_code error;
  for (fs::directory_iterator at(path, error), end; !error && at != end; at.increment(error))
    GG_RETURN_IF_ERROR(AddToTree(parent, name / at->path().filename(), links, tree));
  errno = error.value();
  return error ? FileError("read", path) : absl::OkStatus();
}

}  // namespace

absl::StatusOr<FileTree> ListTree(const fs::path& parent, const std::string& name, Links links) {
  FileTree tree;
  GG_RETURN_IF_ERROR(AddToTree(parent, name, links, tree));
  return tree;
}

std::vector<std::string> PathsOf(const FileTree& tree) {
  std::vector<std::string> paths;
  paths.reserve(tree.size());
  for (const auto& [path, stamp] : tree) paths.push_back(path);
  return paths;
}

FileTree WrittenSince(const FileTree& earlier, FileTree tree) {
  std::erase_if(tree, [&](const auto& file) {
    const auto old = earlier.find(file.first);
    return old != earlier.end() && old->second == file.second;
  });
  return tree;
}

uint64_t BytesOf(const FileTree& tree) {
  uint64_t bytes = 0;
  for (const auto& [path, stamp] : tree) bytes += stamp.bytes;
  return bytes;
}

std::vector<fs::path> ChildrenOf(const fs::path& directory) {
  std::vector<fs::path> children;
  std::error_code error;
  for (fs::directory_iterator at(directory, error), end; !error && at != end; at.increment(error))
    children.push_back(at->path());
  return children;
}

std::string PortableTargetOf(const fs::path& link, const fs::path& root) {
  std::error_code no_link;
  const fs::path target = fs::read_symlink(link, no_link);
  const bool is_within =
      target.is_absolute() && !fs::relative(target, root, no_link).string().starts_with("..");
  return is_within ? fs::proximate(target, link.parent_path(), no_link) : target;
}

int64_t ChangedNanosOf(const fs::path& path) {
  struct stat about = {};
  return lstat(path.c_str(), &about) == 0 ? absl::ToUnixNanos(absl::TimeFromTimespec(about.st_ctim))
                                          : 0;
}

void SetModified(const fs::path& path, int64_t nanos) {
  const timespec time = absl::ToTimespec(absl::FromUnixNanos(nanos));
  const timespec both[] = {time, time};
  // A slash at the end would follow a link.
  utimensat(AT_FDCWD, (path.has_filename() ? path : path.parent_path()).c_str(), both,
            AT_SYMLINK_NOFOLLOW);
}

uint64_t FreeBytesAt(const fs::path& path) {
  std::error_code unknown;
  const fs::space_info disk = fs::space(path, unknown);
  return unknown || disk.capacity == 0 ? UINT64_MAX : disk.available;
}

// Linux grants a read lease only on a file without writers. A writer that comes while it is held
// sends a signal, for which this chooses one that is ignored.
bool IsBeingWritten(const fs::path& file) {
  const Descriptor opened(open(file.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW));
  struct statfs system = {};
  // NFS refuses a lease whenever it has no delegation.
  if (fstatfs(opened.get(), &system) != 0 || system.f_type == NFS_SUPER_MAGIC) return false;
  return fcntl(opened.get(), F_SETSIG, SIGURG) == 0 &&
         fcntl(opened.get(), F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
}

}  // namespace gg
