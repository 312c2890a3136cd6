// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/agreement.h"

#include <cstddef>
#include <map>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

struct Aspect {
  absl::string_view name;
  uint64_t (*value)(const PreparedReport&);
  bool as_hex;
  bool of_view;                      // follows from the number of workers
  absl::string_view in_script = "";  // what it covers of a script
};

constexpr Aspect kAspects[] = {
    {"schedule fingerprint", [](const PreparedReport& r) { return r.schedule_fingerprint; }, true,
     true},
    {"data fingerprint", [](const PreparedReport& r) { return r.data_fingerprint; }, true, false,
     "the length of its dataset"},
    {"model file's checksum", [](const PreparedReport& r) { return r.model_file_checksum; }, true,
     false},
    {"model fingerprint", [](const PreparedReport& r) { return r.model_fingerprint; }, true, false,
     "parameter names or shapes, frozen weights, batch size, epochs or steps"},
    {"parameter count", [](const PreparedReport& r) { return r.parameter_count; }, false, false},
    {"number of steps per epoch", [](const PreparedReport& r) { return r.steps_per_epoch; }, false,
     true},
    {"total number of steps", [](const PreparedReport& r) { return r.total_steps; }, false, true},
};

constexpr char kSameScript[] =
    ": these must not depend on the rank, the host or unseeded random numbers";

std::string Text(const Aspect& aspect, uint64_t value) {
  return aspect.as_hex ? absl::StrCat(absl::Hex(value, absl::kZeroPad16)) : absl::StrCat(value);
}

}  // namespace

Disagreement FindDisagreement(const Job& job) {
  for (const Aspect& aspect : kAspects) {
    std::map<uint64_t, size_t> votes;
    for (const JobMember& member : job.members) ++votes[aspect.value(*member.prepared)];
    if (votes.size() <= 1) continue;
    uint64_t common = aspect.value(*job.members[0].prepared);
    for (const auto& [value, count] : votes) {
      if (count > votes[common]) common = value;
    }
    for (Rank rank = 0; rank < static_cast<Rank>(job.members.size()); ++rank) {
      const uint64_t value = aspect.value(*job.members[rank].prepared);
      if (value == common) continue;
      if (job.spec.runs_script() && !aspect.in_script.empty()) {
        return {rank, absl::StrCat("the script of ", Describe(job, rank), " differs from that of ",
                                   votes[common], " of ", job.members.size(), " workers in ",
                                   aspect.in_script, kSameScript)};
      }
      return {rank, absl::StrCat("the ", aspect.name, " of ", Describe(job, rank), " is ",
                                 Text(aspect, value), ", but ", votes[common], " of ",
                                 job.members.size(), " workers have ", Text(aspect, common),
                                 ": they would not train the same thing")};
    }
  }
  return {};
}

std::string Difference(const Job& job, const PreparedReport& member,
                       const PreparedReport& newcomer) {
  for (const Aspect& aspect : kAspects) {
    const uint64_t own = aspect.value(newcomer), theirs = aspect.value(member);
    if (aspect.of_view || own == theirs) continue;
    if (job.spec.runs_script() && !aspect.in_script.empty()) {
      return absl::StrCat("its script differs from the members' in ", aspect.in_script,
                          kSameScript);
    }
    return absl::StrCat("its ", aspect.name, " is ", Text(aspect, own), ", but the members have ",
                        Text(aspect, theirs), ": it would not train the same thing");
  }
  return "";
}

}  // namespace gg
