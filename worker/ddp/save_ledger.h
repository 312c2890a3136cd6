// SPDX-License-Identifier: Apache-2.0
//
// Judges a DDP program's save across all machines (docs/reference/ddp-saves.md).
// Each machine's files can be complete while one rank has yet to write its part, so the ledger counts
// who has written what. Every member keeps one, and gives it the same tallies.
// It reads neither a clock nor a disk. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DDP_SAVE_LEDGER_H_
#define GOSSIPGRAD_WORKER_DDP_SAVE_LEDGER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "files/tree.h"

namespace gg {

// Returns the path with each number as "#". The shards of a save, and successive saves, share it.
std::string ShapeOfPath(absl::string_view path);

// What one machine has written of one shape.
struct ShapeCount {
  int files = 1;             // At most its number of processes.
  bool is_per_rank = false;  // The names have the numbers of all its ranks.
  friend bool operator==(const ShapeCount&, const ShapeCount&) = default;
};
using SaveTally = std::map<std::string, ShapeCount>;  // By shape.

// The machine runs `processes` ranks, from `first_rank` on.
SaveTally TallyOf(const FileTree& written, int first_rank, int processes);
// A tally travels among the news of save_rounds.h. Without one there, the result is empty.
std::string TallyToNews(const SaveTally& tally);
std::optional<SaveTally> TallyInNews(absl::string_view news);

class SaveLedger {
 public:
  // Says that each of so many members writes a file of this shape, as a restored save shows.
  void Expect(const std::string& shape, int members);
  // Says that `writer` writes this shape in saves that all `companions` have a part in.
  void ExpectBeside(const std::string& shape, int writer, const std::set<int>& companions);
  // Takes what a member has written since its last tally, at a moment when it is not writing.
  void Count(int member, const SaveTally& tally);
  // Judges what has been counted, at a moment when no member is writing.
  void Balance();
  // Returns whether no member still owes its part of a save.
  bool is_balanced() const { return writers_.empty(); }
  // Returns whether a first save has files that are named for ranks, but none of some member. That
  // member may be late, so this holds for the next kBalancesForLateParts calls of Balance.
  bool MayLackFirstParts() const;

  static constexpr int kBalancesForLateParts = 200;  // Ten seconds or more.

 private:
  // The maps are by member.
  struct Account {
    std::map<int, int> usual;   // Files in one save.
    std::set<int> companions;   // These have written something whenever this shape was written.
    bool is_irregular = false;  // Its writers change, so it holds back no save.
    bool has_one_save =
        false;  // `usual` comes from a first save, which may have lacked late parts.
    bool is_per_rank = false;
    int64_t first_balance = 0;    // The value of `balances_` at its first save.
    std::map<int, int> written;   // Files since the last balance.
    std::map<int, int> per_save;  // What `usual` becomes then.

    int SavesBegun() const;
  };

  bool IsOwed(const Account& account) const;
  void Settle();

  std::map<std::string, Account> accounts_;  // By shape.
  // Since the last balance, by member: whether it has written in the checkpoint directory.
  std::map<int, bool> writers_;
  int members_ = 0;
  int64_t balances_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_SAVE_LEDGER_H_
