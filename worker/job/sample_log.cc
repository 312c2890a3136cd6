// SPDX-License-Identifier: Apache-2.0
#include "worker/job/sample_log.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace gg {
namespace {

std::string SamplesText(const SampleSet& samples) {
  if (samples.count() == 0) return "";
  std::string bits(SampleSet::WireBytes(samples.total()), '\0');
  samples.Write(absl::MakeSpan(reinterpret_cast<uint8_t*>(bits.data()), bits.size()));
  return absl::BytesToHexString(bits);
}

std::string SamplesText(int64_t total, absl::Span<const SampleId> samples) {
  SampleSet once(total);
  std::string again;
  for (const SampleId id : samples) {
    if (once.Contains(id)) absl::StrAppend(&again, ",", id);
    once.Insert(id);
  }
  return SamplesText(once) + again;
}

std::string SamplesText(const std::map<uint64_t, SampleSet>& by_epoch) {
  std::string epochs;
  for (const auto& [epoch, read] : by_epoch) {
    absl::StrAppend(&epochs, epochs.empty() ? "" : " ", epoch + 1, ":", SamplesText(read));
  }
  return epochs;
}

}  // namespace

void SampleLog::OnRestored(const Standing& own) {
  log_.Debug("samples restored", {{"job", job_id_}, {"epochs", SamplesText(own.read)}});
}

void SampleLog::OnInherited(const std::map<uint64_t, SampleSet>& read) {
  log_.Debug("samples inherited", {{"job", job_id_}, {"epochs", SamplesText(read)}});
}

void SampleLog::OnShared(absl::Span<const int64_t> samples) {
  log_.Debug("samples shared", {{"job", job_id_}, {"batches", absl::StrJoin(samples, ",")}});
}

void SampleLog::OnEntered(uint64_t epoch) {
  log_.Debug(
      "samples open",
      {{"job", job_id_}, {"section", absl::StrCat(section_)}, {"epoch", absl::StrCat(epoch + 1)}});
}

void SampleLog::OnDealt(uint64_t epoch, const SampleSet& known, absl::Span<const SampleId> part) {
  total_ = known.total();
  slot_read_.assign(part.size(), false);
  for (auto* const samples : {&read_, &fillers_, &given_, &taken_}) samples->clear();
  log_.Debug("samples dealt", {{"job", job_id_},
                               {"epoch", absl::StrCat(epoch + 1)},
                               {"known", SamplesText(known)},
                               {"part", SamplesText(total_, part)}});
}

void SampleLog::OnRead(absl::Span<const int64_t> slots, absl::Span<const SampleId> samples) {
  for (size_t i = 0; i < slots.size(); ++i) {
    const auto slot = static_cast<size_t>(slots[i]);
    const bool first = slot < slot_read_.size() && !slot_read_[slot];
    if (first) slot_read_[slot] = true;
    (first ? read_ : fillers_).push_back(samples[i]);
  }
}

void SampleLog::OnTraded(SampleId given, SampleId taken) {
  given_.push_back(given);
  taken_.push_back(taken);
}

void SampleLog::OnEnded() {
  log_.Debug("samples read", {{"job", job_id_},
                              {"read", SamplesText(total_, read_)},
                              {"fillers", SamplesText(total_, fillers_)},
                              {"given", SamplesText(total_, given_)},
                              {"taken", SamplesText(total_, taken_)}});
}

}  // namespace gg
