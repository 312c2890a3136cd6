// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/ddp_job.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "ggctl/output/format.h"
#include "proto/codec/job_spec_codec.h"

namespace gg {

namespace v1 = gossipgrad::v1;

const v1::Checkpoint* LastKeptSave(const v1::Job& job) {
  return job.has_last_save() ? &job.last_save() : nullptr;
}

std::vector<std::pair<std::string, std::string>> DdpFacts(const v1::Job& job, absl::Time now) {
  constexpr uint32_t kUncompressedBits = 32;
  std::vector<std::pair<std::string, std::string>> facts;
  if (!RunsDdp(job)) return facts;
  const v1::JobProgress& progress = job.progress();
  if (const uint32_t bits = progress.bits(); bits > 0) {
    facts.emplace_back("gradients", bits == kUncompressedBits
                                        ? "uncompressed"
                                        : absl::StrCat(bits, bits == 1 ? " bit" : " bits"));
  }
  if (const v1::Checkpoint* const save = LastKeptSave(job); save != nullptr) {
    const double age = std::max(0.0, absl::ToDoubleSeconds(now - ToTime(save->time())));
    const std::string step = save->step() > 0 ? absl::StrCat("step ", save->step(), ", ") : "";
    facts.emplace_back("last save", absl::StrCat(step, ShortDuration(age), " ago"));
  }
  if (progress.has_lost_steps() && (job.restarts() > 0 || progress.lost_steps() > 0))
    facts.emplace_back("steps lost", absl::StrCat(progress.lost_steps()));
  return facts;
}

std::string WhenDdpStops(const v1::Job& job) {
  return absl::StrCat("at its next save, within ",
                      ShortDuration(FromProto(job.spec()).checkpoint.save_wait_seconds),
                      " (checkpoint.save_wait_seconds), or at once if it saves on a notice or its "
                      "saves are not visible");
}

}  // namespace gg
