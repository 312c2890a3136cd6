// SPDX-License-Identifier: Apache-2.0
#include "worker/elastic/read_reports.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "core/little_endian.h"
#include "core/sync.h"
#include "worker/elastic/member_tree.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

constexpr double kMaxReportBytesPerSecond = 20e3;

// A report has the number of its epoch, and then the set.
using ReadReport = std::vector<uint8_t>;
constexpr size_t kReportEpochBytes = 8;

size_t ReadReportBytes(int64_t samples) {
  return kReportEpochBytes + SampleSet::WireBytes(samples);
}

Tag ReadReportTag(uint32_t number) {
  return {Channel::kCollective, kReadReports, number};
}

}  // namespace

class ReadReports::Inbox : public std::enable_shared_from_this<Inbox> {
 public:
  Inbox(PeerGroup& group, int64_t samples) : samples_(samples), group_(&group) {}

  void Listen(Rank child, uint32_t number) {
    const auto report = std::make_shared<ReadReport>(ReadReportBytes(samples_));
    MutexLock lock(&mu_);
    if (group_ == nullptr) return;
    group_->Recv(child, ReadReportTag(number), absl::MakeSpan(*report),
                 [self = shared_from_this(), report, child, number](const absl::Status& status) {
                   if (status.ok()) self->Keep(child, *report);
                   if (status.ok() || absl::IsDataLoss(status)) self->Listen(child, number + 1);
                 });
  }

  void AddTo(std::map<uint64_t, SampleSet>& read) {
    MutexLock lock(&mu_);
    for (const auto& [epoch, set] : newest_ | std::views::values) {
      if (const auto own = read.find(epoch); own != read.end()) own->second.Merge(set);
    }
  }

  void Close() {
    MutexLock lock(&mu_);
    group_ = nullptr;
  }

 private:
  void Keep(Rank child, const ReadReport& report) {
    const uint8_t* at = report.data();
    const uint64_t epoch = TakeLittleEndian(at, kReportEpochBytes);
    auto set = SampleSet::Read(samples_, absl::MakeConstSpan(report).subspan(kReportEpochBytes));
    MutexLock lock(&mu_);
    if (set.ok()) newest_[child] = {epoch, *std::move(set)};
  }

  const int64_t samples_;
  Mutex mu_;
  PeerGroup* group_ ABSL_GUARDED_BY(mu_);  // Null once closed.
  std::map<Rank, std::pair<uint64_t, SampleSet>> newest_ ABSL_GUARDED_BY(mu_);
};

ReadReports::ReadReports(PeerGroup& group, int64_t samples, absl::Time now)
    : group_(group),
      inbox_(std::make_shared<Inbox>(group, samples)),
      interval_(absl::Seconds(
          std::max(1.0, static_cast<double>(ReadReportBytes(samples)) / kMaxReportBytesPerSecond))),
      last_(now) {
  for (const Rank child : ChildrenInTree(group.self(), group.view().size()))
    inbox_->Listen(child, 0);
}

ReadReports::~ReadReports() {
  inbox_->Close();
}

void ReadReports::Send(std::map<uint64_t, SampleSet> read, absl::Time now) {
  last_ = now;
  if (read.empty() || !in_flight_.expired()) return;
  AddTo(read);
  const auto& [epoch, set] = *read.rbegin();
  const auto report = std::make_shared<ReadReport>(ReadReportBytes(set.total()));
  uint8_t* at = report->data();
  PutLittleEndian(at, epoch, kReportEpochBytes);
  set.Write(absl::MakeSpan(*report).subspan(kReportEpochBytes));
  in_flight_ = report;
  group_.Send(ParentInTree(group_.self()), ReadReportTag(sent_++), *report,
              [report](const absl::Status&) {});
}

void ReadReports::AddTo(std::map<uint64_t, SampleSet>& read) const {
  inbox_->AddTo(read);
}

}  // namespace gg
