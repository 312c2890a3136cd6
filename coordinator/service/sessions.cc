// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/sessions.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "coordinator/service/job_secrets.h"
#include "coordinator/service/wire.h"
#include "files/store.h"

namespace gg {
namespace {

constexpr absl::Duration kSendSlice = absl::Milliseconds(20);
constexpr size_t kMaxBytesInFlight = size_t{8} << 20;
// A worker that does not read for so long no longer holds up the others.
constexpr absl::Duration kMaxFlightTime = absl::Seconds(1);
constexpr absl::Duration kFlightPoll = absl::Milliseconds(2);

}  // namespace

void Sessions::Open(uint64_t number, std::shared_ptr<WorkerPort> port, absl::Time now) {
  sessions_[number] = {.port = std::move(port), .opened = now};
}

void Sessions::SetRecipient(uint64_t number, ViewRecipient recipient) {
  const auto found = sessions_.find(number);
  if (found != sessions_.end()) found->second.recipient = std::move(recipient);
}

void Sessions::Carry(const Command& command, std::shared_ptr<WireView> view) {
  const auto found = sessions_.find(command.session);
  if (found == sessions_.end()) return;
  Session& session = found->second;
  if (const auto* hang_up = std::get_if<command::HangUp>(&command.body)) {
    session.port->HangUp(hang_up->why);
    sessions_.erase(found);
  } else if (std::holds_alternative<command::Welcome>(command.body)) {
    // Never queued: the lease runs already, and heartbeats begin with it.
    session.registered = true;
    Deliver(session, {command.body, nullptr});
  } else {
    Submit(command.session, session, {command.body, std::move(view)});
  }
}

void Sessions::Send(uint64_t number, gossipgrad::v1::CoordinatorMessage message) {
  const auto found = sessions_.find(number);
  if (found != sessions_.end()) found->second.port->Send(std::move(message));
}

void Sessions::SetGrant(const Grant& grant) {
  grant_ = grant;
  for (auto& [number, session] : sessions_) {
    if (session.registered) Submit(number, session, {command::Welcome{}, nullptr});
  }
}

void Sessions::RequestMetrics(uint64_t number, absl::Duration interval) {
  const auto found = sessions_.find(number);
  if (found == sessions_.end()) return;
  Session& session = found->second;
  session.metrics_interval = interval;
  if (session.registered) Submit(number, session, {command::Welcome{}, nullptr});
}

void Sessions::Submit(uint64_t number, Session& session, Order order) {
  const bool large = order.view != nullptr && order.view->large();
  if (!large && session.waiting.empty() && spent_ < kSendSlice) {
    Deliver(session, order);
    return;
  }
  session.waiting.push_back(std::move(order));
  turns_.push_back(number);
}

absl::Time Sessions::Flush() {
  const absl::Time now = clock_->Now();
  std::erase_if(in_flight_, [&](const InFlight& flight) {
    const bool over = !flight.port->sending() || now - flight.since > kMaxFlightTime;
    if (over) in_flight_bytes_ -= flight.bytes;
    return over;
  });
  spent_ = absl::ZeroDuration();
  while (!turns_.empty() && spent_ < kSendSlice && in_flight_bytes_ < kMaxBytesInFlight) {
    const auto found = sessions_.find(turns_.front());
    turns_.pop_front();
    if (found == sessions_.end()) continue;
    Deliver(found->second, found->second.waiting.front());
    found->second.waiting.pop_front();
  }
  spent_ = absl::ZeroDuration();
  if (turns_.empty()) return absl::InfiniteFuture();
  return in_flight_bytes_ < kMaxBytesInFlight ? now : now + kFlightPoll;
}

void Sessions::Deliver(Session& session, const Order& order) {
  const absl::Time began = clock_->Now();
  gossipgrad::v1::CoordinatorMessage message = MessageFor(session, order);
  if (order.view != nullptr && order.view->large()) {
    in_flight_.push_back({session.port, message.ByteSizeLong(), began});
    in_flight_bytes_ += in_flight_.back().bytes;
  }
  session.port->Send(std::move(message));
  spent_ += clock_->Now() - began;
}

gossipgrad::v1::CoordinatorMessage Sessions::MessageFor(Session& session,
                                                        const Order& order) const {
  gossipgrad::v1::CoordinatorMessage message;
  if (const auto* welcome = std::get_if<command::Welcome>(&order.body)) {
    gossipgrad::v1::Registered* registered = message.mutable_registered();
    registered->set_coordinator_id(coordinator_id_);
    registered->set_lease_seconds(absl::ToDoubleSeconds(grant_.lease));
    registered->set_heartbeat_seconds(absl::ToDoubleSeconds(grant_.heartbeat));
    registered->set_report_seconds(absl::ToDoubleSeconds(grant_.report_interval));
    registered->set_metrics_seconds(absl::ToDoubleSeconds(session.metrics_interval));
    for (const std::string& id : welcome->ended_jobs) registered->add_ended_jobs(id);
  } else if (std::holds_alternative<command::Ready>(order.body)) {
    message.mutable_ready();
  } else if (const auto* assign = std::get_if<command::Assign>(&order.body)) {
    message = ToWire(*assign);
    if (files_ != nullptr)
      message.mutable_assign()->set_file_token(files_->TokenOf(assign->job_id));
    if (secrets_ != nullptr) {
      const SecretValues values = secrets_->Of(assign->job_id);
      message.mutable_assign()->mutable_secrets()->insert(values.begin(), values.end());
    }
    order.view->Write(assign->rank, &session.recipient, message.mutable_assign()->mutable_view());
  } else if (const auto* begin = std::get_if<command::Begin>(&order.body)) {
    message = ToWire(*begin);
  } else if (const auto* view = std::get_if<command::NewView>(&order.body)) {
    message = ToWire(*view);
    order.view->Write(view->rank, &session.recipient, message.mutable_new_view()->mutable_view());
  } else if (const auto* stop = std::get_if<command::Stop>(&order.body)) {
    message = ToWire(*stop);
  } else if (const auto* write = std::get_if<command::WriteModel>(&order.body)) {
    message = ToWire(*write);
  } else if (const auto* probe = std::get_if<command::Probe>(&order.body)) {
    message = ToWire(*probe);
  } else if (const auto* taken = std::get_if<command::CheckpointTaken>(&order.body)) {
    message.mutable_checkpoint_taken()->set_job_id(taken->job_id);
    message.mutable_checkpoint_taken()->set_number(taken->number);
  } else if (const auto* announce = std::get_if<command::Announce>(&order.body)) {
    message.mutable_announce()->set_host(announce->host);
  } else if (const auto* find = std::get_if<command::FindCheckpoint>(&order.body)) {
    message = ToWire(*find);
    if (files_ != nullptr && !find->fetch_from.empty())
      message.mutable_find_checkpoint()->set_file_token(files_->TokenOf(find->job_id));
  }
  return message;
}

void Sessions::DropUnregistered(absl::Time now, absl::Duration timeout) {
  std::erase_if(sessions_, [&](const auto& entry) {
    const Session& session = entry.second;
    if (session.registered || now - session.opened < timeout) return false;
    session.port->HangUp(absl::DeadlineExceededError(
        absl::StrCat("no Register within ", absl::FormatDuration(timeout))));
    return true;
  });
}

void Sessions::HangUpAll(const absl::Status& why) {
  for (auto& [number, session] : sessions_) session.port->HangUp(why);
  sessions_.clear();
  in_flight_.clear();
  in_flight_bytes_ = 0;
}

}  // namespace gg
