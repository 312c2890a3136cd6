// SPDX-License-Identifier: Apache-2.0
//
// Judges a save after which the program has taken no step, by comparing it with the program's earlier
// saves (docs/reference/ddp-saves.md#the-last-save). It reads neither a clock nor a disk.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DDP_LAST_SAVE_H_
#define GOSSIPGRAD_WORKER_DDP_LAST_SAVE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "files/tree.h"

namespace gg {

enum class SaveForm : uint8_t {
  kNone,     // Nothing has changed.
  kUsual,    // It has written all files of an earlier save.
  kPartial,  // It has written only some of them, or has damaged files that it does not usually write.
  kNew,  // It only adds files of other names, one of which is about as large as those of an earlier save.
};

// Remembers what one machine has written in its whole saves. Numbers in names do not count.
class SaveForms {
 public:
  // `written` may span several saves, if `max_count` limits the files of one name in a save.
  void Learn(const FileTree& written, size_t max_count = SIZE_MAX);
  // Compares `tree` with the last whole one. While the program `may_be_writing`, a file that is
  // smaller than usual counts as unwritten. Afterwards, only a start can tell whether it is torn.
  SaveForm Classify(const FileTree& whole, const FileTree& tree, bool may_be_writing) const;

 private:
  struct Files {
    size_t count = 0;
    uint64_t min_bytes = UINT64_MAX;
  };
  using Shape = std::map<std::string, Files>;  // By name, with each number as "#".
  static Shape ShapeOf(const FileTree& tree);
  static bool Repeats(const Shape& written, const Shape& known, bool may_be_writing);
  static uint64_t LargestFile(const Shape& shape);

  std::vector<Shape> shapes_;  // The newest few.
};

enum class ProgramEnd : uint8_t {
  kOrderly,  // It has exited with status 0, and no signal has cut into a save.
  kFailed,   // It has chosen another status, or has ended at a signal between two saves.
  kKilled,   // It may have been at any point.
};

// Returns the files that were written since `earlier`, but for small ones that have only grown.
FileTree SavedSince(const FileTree& earlier, const FileTree& tree);
// Returns whether small files have grown, and nothing else has changed. That is a log, and no save.
bool HasOnlyLogged(const FileTree& whole, const FileTree& tree);

// Returns whether this machine's files may mix two saves, which a start might load without an error.
bool IsDoubtful(SaveForm form, ProgramEnd end, bool had_writer);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_LAST_SAVE_H_
