// SPDX-License-Identifier: Apache-2.0
//
// Keeps the checkpoints of an unchanged DDP program at the coordinator, up to the save that it writes
// while it ends (docs/reference/ddp-saves.md). The members copy their files only when
// those of all machines are complete at one moment, so a checkpoint never mixes two saves. Without
// spec.checkpoint.upload, they only report each save.
// Thread-safety: for the job thread. It watches and uploads on threads of its own.
#ifndef GOSSIPGRAD_WORKER_DDP_CHECKPOINT_KEEPER_H_
#define GOSSIPGRAD_WORKER_DDP_CHECKPOINT_KEEPER_H_

#include <atomic>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <thread>

#include "core/sync.h"
#include "worker/ddp/directory_replay.h"
#include "worker/ddp/last_save.h"
#include "worker/ddp/log_watch.h"
#include "worker/ddp/open_watch.h"
#include "worker/ddp/process_group.h"
#include "worker/ddp/program_files.h"
#include "worker/ddp/rotation.h"
#include "worker/ddp/save_ledger.h"
#include "worker/ddp/save_rounds.h"
#include "worker/ddp/save_watch.h"
#include "worker/job/job_membership.h"

namespace gg {

class CheckpointKeeper {
 public:
  // The job has entered its view, and outlives this. `is_out_of_time` is thread-safe, and says that a
  // worker which is exiting can wait no longer for the other members.
  CheckpointKeeper(const DdpRequest& job, ProgramFiles::Options files, const AgreedWorld& world,
                   int processes, std::function<bool()> is_out_of_time);
  // Abandons an upload.
  ~CheckpointKeeper();

  // Gives all machines the same checkpoint. Every member must call it, before any program starts.
  absl::Status Restore();
  // Call it just before the program starts.
  absl::Status Start();
  void SetSteps(uint64_t steps) { steps_ = steps; }
  // The program says that its files are a whole save of the present step.
  void DeclareWhole();
  // Returns what the program has opened of the save that was there at its start, if that is known.
  std::optional<Opened> OpenedOfSave();
  // Returns the name of that save, or "" if its files are too small for so many parameters.
  std::string SaveWithWeights(uint64_t parameters) const;

  // Returns whether a signal now could tear a save on any machine. The job has been stopped.
  bool IsSaving() const;
  bool IsWritingHere() const { return (own_bits_ & SaveBits::kWriting) != 0; }
  bool HasUnsavedFiles() const { return (own_bits_ & SaveBits::kChanged) != 0; }
  bool HasFailedMember() const { return (any_bits_ & SaveBits::kUnsuccessful) != 0; }
  // Every member must call it when its program has ended. It waits for the others, and uploads the
  // last save.
  void Finish(ProgramEnd end, bool has_succeeded);
  // After Finish: returns the files that are only restored ones under another name.
  std::set<std::filesystem::path> InheritedFiles() const;

 private:
  // What this machine's files were at one moment.
  struct Listing {
    FileTree tree;
    uint64_t step = 0;  // After which they were written.
    PathSet logs = {};

    FileTree saved() const { return WithoutLogs(tree, logs); }
  };

  bool IsStopping() const;
  absl::Status MayContinue() const;

  void Look();
  uint32_t BitsOf(const FileTree& saved, bool has_ended, bool is_complete);
  absl::StatusOr<uint32_t> Tell(uint32_t bits);
  // `tallied` is this member's listing, if its tally is among the news.
  void Hear(const std::vector<std::string>& news, std::optional<FileTree> tallied);
  void LearnWriters(const ProgramFiles::Restored& restored);
  // Runs `task` on another thread, and keeps the rounds going until all members have ended theirs.
  absl::Status InBackground(const std::function<void()>& task);

  void Run();
  absl::Status RunWithOthers();
  void RunAlone(const absl::Status& why);
  absl::Status Store(const Listing& listing);
  void StoreLast(CheckpointPart part);
  // Returns those of the files that the program has deleted on another machine.
  FileTree RotatedAway(const FileTree& tree) const;
  void Remove(const FileTree& rotated);
  FileTree Inherited(const Listing& listing) const;
  absl::StatusOr<LocalFiles> Capture(const FileTree& tree, const FileTree& rotated,
                                     FileTree inherited) const;
  absl::Status Deliver(const CheckpointPart& part, const Listing& listing,
                       const absl::StatusOr<LocalFiles>& copy, bool is_unproven = false);
  void WarnOnce(const absl::Status& why);
  void WarnIfNeverSaved();
  void WarnIfRenamesAreMissed();

  const DdpRequest& job_;
  const JobView& here_ = job_.membership.here();
  const bool uploads_ = job_.spec.checkpoint.upload;
  const int first_rank_;
  const int processes_;
  const std::function<bool()> is_out_of_time_;
  std::optional<ProgramFiles> files_;
  std::optional<OpenWatch> opens_;
  std::string restored_name_;
  uint64_t restored_bytes_ = 0;  // Without logs and the output.

  // The job thread sets these.
  std::atomic<uint64_t> steps_ = 0;
  std::atomic<bool> has_started_ = false;
  std::atomic<ProgramEnd> end_ = ProgramEnd::kKilled;
  std::atomic<bool> has_succeeded_ = false;
  std::atomic<bool> has_ended_ = false;  // After the two above.
  std::atomic<bool> is_abandoned_ = false;
  Mutex mu_;
  std::optional<Listing> declared_ ABSL_GUARDED_BY(mu_);  // Without logs.

  // The thread sets these.
  std::atomic<uint32_t> own_bits_ = SaveBits::kRunning;  // Of the last look.
  std::atomic<uint32_t> any_bits_ = 0;                   // Of the last round.
  std::atomic<int> looks_since_stop_ = 0;
  std::atomic<bool> is_balanced_ = true;  // As the ledger says.

  // These belong to the thread once it runs.
  SaveRounds rounds_;
  SaveWatch watch_;
  LogWatch logs_;
  SaveForms forms_;
  SaveLedger ledger_;
  std::optional<DirectoryReplay> replay_;  // With several members that upload.
  Listing seen_;
  Rotation rotation_;
  FileTree before_last_save_;  // Without logs.
  FileTree restored_;
  FileTree whole_;       // The last whole save, without logs.
  FileTree counted_;     // What the ledger knows of, without logs.
  FileTree tallied_;     // That at the last moment when no member was writing.
  FileTree delivered_;   // The checkpoint directory in the last upload, without logs.
  uint64_t number_ = 0;  // Of the last checkpoint.
  bool has_restored_ = false;
  int rounds_since_end_ = 0;  // Of all members' programs.
  absl::Time next_look_ = absl::InfinitePast();
  absl::Time next_upload_ = absl::InfinitePast();
  bool has_writer_ = false;      // At the last look while the program ran.
  bool is_settled_ = false;      // Likewise, and nothing has changed since.
  bool is_complete_ = false;     // At the last look.
  bool owes_upload_ = false;     // That of `whole_` has failed.
  bool had_part_ = false;        // This machine wrote in the last whole save.
  bool knows_writers_ = false;   // A save has shown which machines write.
  bool others_write_ = false;    // Machines other than that of rank 0 do.
  bool gave_last_word_ = false;  // The others know that the program has ended here, and still run.
  bool may_warn_of_no_save_ = true;
  bool has_warned_of_renames_ = false;
  std::set<absl::StatusCode> warned_of_;  // Since the last upload.

  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_CHECKPOINT_KEEPER_H_
