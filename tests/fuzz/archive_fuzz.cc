// SPDX-License-Identifier: Apache-2.0
//
// Whatever an archive holds, nothing beside its directory changes, also where links lead out of it.
#include <unistd.h>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <vector>
#include "absl/strings/str_cat.h"
#include "files/archive.h"
#include "tests/fuzz/fuzz_target.h"
#include "tests/support/gzip.h"

namespace gg {

int FuzzOne(const uint8_t* data, size_t size) {
  namespace fs = std::filesystem;
  const fs::path root = fs::temp_directory_path() / absl::StrCat("gg-archive-fuzz-", getpid());
  fs::create_directories(root / "in");
  fs::create_symlink("..", root / "in/up");
  fs::create_symlink("../outside", root / "in/link");
  // Mutations of a compressed stream would hardly get past zlib.
  for (const std::vector<uint8_t>& bytes :
       {Gzip({data, size}, 0), std::vector<uint8_t>(data, data + size)}) {
    std::ofstream(root / "archive")
        .write(reinterpret_cast<const char*>(bytes.data()), std::ssize(bytes));
    UnpackArchive(root / "archive", root / "in").IgnoreError();
    if (std::distance(fs::directory_iterator(root), {}) != 2 ||
        fs::file_size(root / "archive") != bytes.size())
      std::abort();
    fs::remove(root / "archive");
  }
  fs::remove_all(root);
  return 0;
}

}  // namespace gg
