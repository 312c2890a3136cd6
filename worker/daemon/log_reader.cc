// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/log_reader.h"

#include <iterator>
#include <limits>
#include <utility>
#include <vector>

#include "core/utf8.h"
#include "proto/codec/view_codec.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr size_t kPartBytes = 128 << 10;
// Lines go out together rather than one by one.
constexpr absl::Duration kLookForNewLines = absl::Milliseconds(200);
constexpr absl::Duration kWaitForStream = absl::Milliseconds(20);

}  // namespace

void WriteLogLine(const LogRecord& line, v1::LogLine* out) {
  *out->mutable_time() = ToProto(line.time);
  out->set_level(std::string(LogLevelName(line.level)));
  out->set_message(ValidUtf8(line.message));
  for (const auto& [key, value] : line.fields)
    (*out->mutable_fields())[ValidUtf8(key)] = ValidUtf8(value);
}

LogReader::LogReader(const LogMemory& memory, Stream stream)
    : memory_(memory), stream_(std::move(stream)), thread_([this] { Run(); }) {}

LogReader::~LogReader() {
  {
    MutexLock lock(&monitor_.mu);
    ending_ = true;
    monitor_.changed.NotifyAll();
  }
  thread_.join();
}

void LogReader::Take(const v1::ReadLog& order) {
  const v1::LogQuery& query = order.query();
  Reading reading;
  reading.filter.job_id = order.job_id();
  if (query.has_since()) reading.filter.since = FromProto(query.since());
  reading.follows = query.follow();
  reading.next = memory_.StartOf(
      reading.filter, query.has_tail() ? query.tail() : std::numeric_limits<size_t>::max());
  MutexLock lock(&monitor_.mu);
  if (order.stop()) {
    // What there is until now still goes out.
    if (const auto known = readings_.find(order.number()); known != readings_.end())
      known->second.follows = false;
  } else {
    readings_[order.number()] = std::move(reading);
  }
  news_ = true;
  monitor_.changed.NotifyAll();
}

void LogReader::ForgetAll() {
  MutexLock lock(&monitor_.mu);
  readings_.clear();
}

void LogReader::Run() {
  while (true) {
    const bool more = stream_.busy() || AnswerAll();
    MutexLock lock(&monitor_.mu);
    const absl::Duration pause = readings_.empty() ? absl::InfiniteDuration()
                                 : more            ? kWaitForStream
                                                   : kLookForNewLines;
    RealClock().Await(
        monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return ending_ || news_; },
        RealClock().Now() + pause);
    if (ending_) return;
    news_ = false;
  }
}

bool LogReader::AnswerAll() {
  std::vector<v1::WorkerMessage> answers;
  bool any_more = false;
  {
    MutexLock lock(&monitor_.mu);
    for (auto at = readings_.begin(); at != readings_.end();) {
      Reading& reading = at->second;
      const LogMemory::Part part = memory_.Read(reading.filter, reading.next, kPartBytes);
      reading.next = part.next;
      any_more = any_more || part.more;
      const bool end = !reading.follows && !part.more;
      if (end || !part.lines.empty() || part.lost > 0) {
        v1::LogLines& out = *answers.emplace_back().mutable_log_lines();
        out.set_number(at->first);
        out.set_end(end);
        out.set_lost(part.lost);
        for (const LogRecord& line : part.lines) WriteLogLine(line, out.add_lines());
      }
      at = end ? readings_.erase(at) : std::next(at);
    }
  }
  for (v1::WorkerMessage& answer : answers) stream_.send(std::move(answer));
  return any_more;
}

}  // namespace gg
