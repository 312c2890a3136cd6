// SPDX-License-Identifier: Apache-2.0
#include "coordinator/store/memory_store.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/store/event_codec.h"
#include "core/status.h"

namespace gg {
namespace {

// Keeps the encoded form, so that what comes back has been through the codec like that of any other
// store.
class MemoryStore final : public JobStore {
 public:
  absl::Status Append(absl::Span<const Event> events) override {
    std::vector<Row> added;
    for (const Event& event : events) {
      GG_ASSIGN_OR_RETURN(std::string bytes, EncodeEvent(event));
      added.push_back({std::string(JobIdOf(event)), KindOf(event), std::move(bytes)});
    }
    for (Row& row : added) {
      if (row.kind != EventKind::kOther) {
        std::erase_if(rows_, [&](const Row& r) {
          const bool same_job = r.job_id == row.job_id, same_kind = r.kind == row.kind;
          return row.kind == EventKind::kForgotten ? same_job || same_kind : same_job && same_kind;
        });
      }
      if (row.kind == EventKind::kForgotten) histories_.erase(row.job_id);
      rows_.push_back(std::move(row));
    }
    return absl::OkStatus();
  }

  absl::Status Replay(absl::FunctionRef<absl::Status(const Event&)> visit) override {
    for (const Row& row : rows_) {
      GG_ASSIGN_OR_RETURN(const Event event, DecodeEvent(row.bytes));
      GG_RETURN_IF_ERROR(visit(event));
    }
    return absl::OkStatus();
  }

  absl::Status KeepHistories(absl::Span<const KeptHistory> histories) override {
    for (const KeptHistory& history : histories) histories_[history.job_id] = history.bytes;
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> ReadHistory(absl::string_view job_id) override {
    const auto history = histories_.find(job_id);
    return history == histories_.end() ? "" : history->second;
  }

  absl::Status Probe() override { return absl::OkStatus(); }
  int64_t Bytes() const override {
    int64_t bytes = 0;
    for (const Row& row : rows_) bytes += static_cast<int64_t>(row.bytes.size());
    for (const auto& [job_id, history] : histories_) bytes += static_cast<int64_t>(history.size());
    return bytes;
  }
  absl::string_view name() const override { return "memory"; }

 private:
  struct Row {
    std::string job_id;
    EventKind kind;
    std::string bytes;
  };
  std::vector<Row> rows_;
  std::map<std::string, std::string, std::less<>> histories_;  // by job_id
};

}  // namespace

std::unique_ptr<JobStore> MakeMemoryStore() {
  return std::make_unique<MemoryStore>();
}

}  // namespace gg
