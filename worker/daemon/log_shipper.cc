// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/log_shipper.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace gg {
namespace {

constexpr size_t kMaxQueuedLogBytes = 16 << 20;
constexpr size_t kLogBatchBytes = 64 << 10;
constexpr size_t kRepeatedLines = 2000;
constexpr size_t kShippedJobs = 4;  // A job may still log after the next one is assigned.
constexpr int kMaxShippingRanks = 64;
constexpr absl::Duration kShipInterval = absl::Milliseconds(100);

size_t ShippedBytes(const LogRecord& line) {
  size_t bytes = sizeof(line) + line.message.size();
  for (const auto& [key, value] : line.fields) bytes += key.size() + value.size();
  return bytes;
}

absl::string_view FieldOf(const LogRecord& line, absl::string_view key) {
  for (const auto& [name, value] : line.fields) {
    if (name == key) return value;
  }
  return "";
}

}  // namespace

LogShipper::~LogShipper() {
  {
    MutexLock lock(&monitor_.mu);
    is_ending_ = true;
    monitor_.changed.NotifyAll();
  }
  thread_.join();
}

void LogShipper::Begin(const gossipgrad::v1::Assign& assign) {
  if (assign.file_token().empty()) return;
  const int rank = assign.joins() ? assign.view().members_size() : assign.rank();
  MutexLock lock(&monitor_.mu);
  sources_.push_front(std::make_shared<Source>(
      Source{assign.job_id(), assign.file_token(), rank >= kMaxShippingRanks}));
  if (sources_.size() > kShippedJobs) sources_.pop_back();
}

void LogShipper::Add(LogRecord line) {
  const absl::string_view job = FieldOf(line, "job");
  const bool is_trouble = line.level >= LogLevel::kError || FieldOf(line, "stream") == "stderr";
  if (line.level < LogLevel::kInfo || ShippedBytes(line) > kLogBatchBytes) return;
  MutexLock lock(&monitor_.mu);
  const auto source =
      std::ranges::find_if(sources_, [job](const auto& one) { return one->job_id == job; });
  if (source == sources_.end() || ((*source)->only_trouble && !is_trouble)) return;
  if (sent_ == lines_.size()) monitor_.changed.NotifyAll();
  bytes_ += ShippedBytes(line);
  lines_.push_back({*source, std::move(line)});
  while (bytes_ > kMaxQueuedLogBytes || sent_ > kRepeatedLines) {
    bytes_ -= ShippedBytes(lines_.front().record);
    lines_.pop_front();
    sent_ > 0 ? --sent_ : ++dropped_;
  }
}

void LogShipper::SetConnected(bool is_connected) {
  MutexLock lock(&monitor_.mu);
  if (std::exchange(is_connected_, is_connected) && !is_connected)
    sent_ -= std::min(sent_, kRepeatedLines);
  monitor_.changed.NotifyAll();
}

std::optional<gossipgrad::v1::WorkerMessage> LogShipper::TakeBatch() {
  MutexLock lock(&monitor_.mu);
  if (sent_ == lines_.size()) return std::nullopt;
  const Line& first = lines_[sent_];
  gossipgrad::v1::LogLines batch;
  if (const size_t dropped = std::exchange(dropped_, 0); dropped > 0) {
    const std::string text = absl::StrCat(
        dropped, " lines dropped here: they were logged faster than they could be sent");
    WriteLogLine({first.record.time, LogLevel::kWarning, text, {}}, batch.add_lines());
  }
  for (size_t bytes = 0;
       sent_ < lines_.size() && lines_[sent_].source == first.source && bytes < kLogBatchBytes;
       ++sent_) {
    bytes += ShippedBytes(lines_[sent_].record);
    WriteLogLine(lines_[sent_].record, batch.add_lines());
  }
  gossipgrad::v1::WorkerMessage message;
  message.mutable_job_log()->set_job_id(first.source->job_id);
  message.mutable_job_log()->set_file_token(first.source->token);
  message.mutable_job_log()->set_lines(batch.SerializeAsString());
  return message;
}

void LogShipper::Flush() {
  MutexLock lock(&sending_);
  // The bound ends it beside a script that still prints.
  for (size_t batches = 0; batches < 2 * kMaxQueuedLogBytes / kLogBatchBytes; ++batches) {
    std::optional<gossipgrad::v1::WorkerMessage> batch = TakeBatch();
    if (!batch.has_value()) return;
    stream_.send(*std::move(batch));
  }
}

void LogShipper::Run() {
  for (;;) {
    {
      MutexLock lock(&monitor_.mu);
      const auto has_work = [this] {
        return is_ending_ || (is_connected_ && sent_ < lines_.size());
      };
      RealClock().Await(monitor_, has_work, absl::InfiniteFuture());
      if (RealClock().Await(
              monitor_, [this] { return is_ending_; }, RealClock().Now() + kShipInterval))
        return;
    }
    if (stream_.busy()) continue;
    MutexLock lock(&sending_);
    if (auto batch = TakeBatch()) stream_.send(*std::move(batch));
  }
}

}  // namespace gg
