// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/agreement.h"

#include <cstddef>
#include <map>

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "core/first_names.h"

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
     "parameter names or shapes, frozen weights, epochs, steps, processes of a worker, or batch "
     "size (which may differ if the loader has global_batch=)"},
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

std::string Mismatch(const JobMember& member, const JobMember& other) {
  if (!member.prepared.has_value() || !other.prepared.has_value() ||
      member.prepared->training != other.prepared->training)
    return "";
  std::vector<std::string> names;
  for (const auto& [name, own] : member.prepared->traits) {
    const auto theirs = other.prepared->traits.find(name);
    if (theirs == other.prepared->traits.end() || theirs->second == own) continue;
    names.push_back(own.starts_with('#')
                        ? name
                        : absl::StrCat(name, " (", own, " against ", theirs->second, ")"));
  }
  if (names.empty()) return "";
  const bool in_data = std::ranges::any_of(
      names, [](const std::string& name) { return name.starts_with("the training data"); });
  return absl::StrCat("worker ", member.worker.worker_id, " (host ", member.worker.host,
                      ") differs from worker ", other.worker.worker_id, " in ",
                      FirstNames(names, 6), ": make them equal",
                      in_data ? " (data that is drawn or split at random needs a seed)" : "",
                      ", or set spec.script.mismatch to ignore");
}

const JobMember& TypicalMember(const Job& job) {
  std::map<std::pair<std::string, std::string>, size_t> votes;
  for (const JobMember& member : job.members) {
    if (!member.prepared.has_value()) continue;
    for (const auto& trait : member.prepared->traits) ++votes[trait];
  }
  return *std::ranges::max_element(job.members, {}, [&](const JobMember& member) {
    size_t agreeing = 0;
    if (!member.prepared.has_value()) return agreeing;
    for (const auto& trait : member.prepared->traits) agreeing += votes[trait] - 1;
    return agreeing + (member.prepared->traits.empty() ? 0 : 1);
  });
}

std::optional<JobMember> WithDataTraits(const JobMember& member) {
  if (!member.prepared.has_value()) return std::nullopt;
  JobMember kept;
  kept.worker.worker_id = member.worker.worker_id + ", which trained earlier,";
  kept.prepared = member.prepared;
  std::erase_if(kept.prepared->traits,
                [](const auto& trait) { return !trait.first.starts_with("the training data"); });
  return kept.prepared->traits.empty() ? std::nullopt : std::optional(kept);
}

std::vector<Disagreement> FindMismatches(const Job& job) {
  const JobMember& typical = TypicalMember(job);
  std::vector<Disagreement> found;
  for (Rank rank = 0;
       rank < std::ssize(job.members) && found.size() + job.mismatches.size() < kMaxMismatches;
       ++rank) {
    const JobMember& member = job.members[rank];
    std::string message = Mismatch(
        member, &member == &typical && job.predecessor.has_value() ? *job.predecessor : typical);
    if (!message.empty() && std::ranges::count(job.mismatches, message) == 0)
      found.push_back({rank, std::move(message)});
  }
  return found;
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
