// SPDX-License-Identifier: Apache-2.0
//
// The state that a parked script holds: its mirrored weights, and the files that it writes and reads
// piece by piece. Errors: as in session.h and spill_file.h. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_REPLICA_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_REPLICA_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "worker/arena/lazy_device.h"
#include "worker/arena/spill_file.h"
#include "worker/script/protocol/session.h"

namespace gg {

class ScriptReplica final : public MirrorSource {
 public:
  // `memory` is the start of what is shared with `script`. Both must outlive this.
  ScriptReplica(ScriptSession& script, const float* memory, std::vector<std::string> directories)
      : script_(script), memory_(memory), directories_(std::move(directories)) {}

  absl::Status Fetch(ConstFlat values, bool writes) override;
  absl::Status Evict() override { return script_.Call({"evict"}).status(); }
  absl::StatusOr<bool> WeightsAreFinite() override;
  // Says how the weights have diverged, such as "are not finite". Empty if they are valid.
  absl::StatusOr<std::string> Divergence();

  const std::vector<std::string>& directories() const { return directories_; }
  // Mapped, with `more` zeros behind the state.
  absl::StatusOr<std::shared_ptr<SpillFile>> Save(const char* what, size_t more = 0);
  // kInvalidArgument: the script has refused it.
  absl::Status Load(const char* what, int descriptor, bool check_only);
  absl::Status LoadFile(const char* what, const std::string& path, bool check_only);

  // Keeps the model for WriteOutput, which may come after the script's exit. Only the writer keeps
  // a large frozen part.
  absl::Status KeepOutput(bool is_writer);
  bool has_output() const { return output_ != nullptr; }
  // Without the frozen part, it leaves a file of the lost writer alone. If there is none, it
  // writes the rest under another name, which its error gives.
  absl::Status WriteOutput(const std::string& path);

 private:
  absl::StatusOr<uint64_t> BytesOf(const char* what);

  ScriptSession& script_;
  const float* const memory_;
  const std::vector<std::string> directories_;
  const absl::Time began_ = RealClock().Now();
  std::shared_ptr<SpillFile> output_;
  uint64_t whole_bytes_ = 0;  // of the file with the frozen part
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_REPLICA_H_
