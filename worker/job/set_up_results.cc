// SPDX-License-Identifier: Apache-2.0
#include "worker/job/set_up_results.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/rng.h"
#include "worker/checkpoint/store.h"
#include "worker/job/job_files.h"

namespace gg {

std::string SetUpResultsKey(const JobSpec& spec, const std::string& job_id) {
  const ScriptSpec& script = spec.script;
  if (script.archive.empty()) return absl::StrCat("set-up of ", job_id);
  return absl::StrCat(
      "set-up of ",
      StableHash(absl::StrCat(script.archive, absl::StrJoin(script.command, "\n"),
                              absl::StrJoin(script.env, "\n", absl::PairFormatter("=")))));
}

std::string StoredSetUpResults(const JobSpec& spec, const std::string& job_id) {
  const std::string own = spec.checkpoint.folder.empty() ? "" : RunDirectory(spec, job_id);
  for (const std::string& run : {own, spec.checkpoint.resume_from}) {
    if (run.empty()) continue;
    for (const StoredCheckpoint& checkpoint : ListCheckpoints(run)) {
      if (checkpoint.replicas.empty()) continue;
      auto manifest = ManifestOf(checkpoint, checkpoint.replicas.front());
      if (manifest.ok() && manifest->recipe.has_value())
        return manifest->recipe->settings[SetUpResultsKey(spec, job_id)];
    }
  }
  return "";
}

}  // namespace gg
