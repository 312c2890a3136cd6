// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/worker/control/fake_coordinator.h"

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"

namespace gg {

using gossipgrad::v1::CoordinatorMessage;
using gossipgrad::v1::WorkerMessage;

FakeCoordinator::FakeCoordinator(const std::string& address,
                                 const std::shared_ptr<grpc::ServerCredentials>& credentials) {
  grpc::ServerBuilder builder;
  builder.AddListeningPort(address, credentials, &port_);
  // A port that is taken must fail, not be shared.
  builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
  builder.RegisterService(this);
  server_ = builder.BuildAndStart();
}

FakeCoordinator::~FakeCoordinator() {
  if (server_ == nullptr) return;  // the port was taken
  server_->Shutdown(std::chrono::system_clock::now());
  server_->Wait();
}

std::string FakeCoordinator::address() const {
  return absl::StrCat("127.0.0.1:", port_);
}

grpc::Status FakeCoordinator::Connect(grpc::ServerContext* context, Stream* stream) {
  if (!refuse_with.ok()) return refuse_with;
  WorkerMessage message;
  if (!stream->Read(&message)) return grpc::Status::OK;
  CoordinatorMessage registered;
  registered.mutable_registered()->set_coordinator_id("fake");
  registered.mutable_registered()->set_heartbeat_seconds(0.05);
  registered.mutable_registered()->set_lease_seconds(5);
  {
    // At once, so that an order that follows either message goes to this stream.
    MutexLock lock(&monitor_.mu);
    received_.push_back(message);
    stream->Write(registered);
    stream_ = stream;
    context_ = context;
    monitor_.changed.NotifyAll();
  }
  while (stream->Read(&message)) Keep(message);
  MutexLock lock(&monitor_.mu);
  if (stream_ != stream) return grpc::Status::OK;  // the agent is back already
  stream_ = nullptr;
  context_ = nullptr;
  return grpc::Status::OK;
}

bool FakeCoordinator::Order(const CoordinatorMessage& message) {
  MutexLock lock(&monitor_.mu);
  Await([this] { return stream_ != nullptr; });
  return stream_ != nullptr && stream_->Write(message);
}

void FakeCoordinator::Cut() {
  MutexLock lock(&monitor_.mu);
  Await([this] { return context_ != nullptr; });
  if (context_ != nullptr) context_->TryCancel();
}

std::optional<WorkerMessage> FakeCoordinator::Expect(
    std::function<bool(const WorkerMessage&)> wanted) {
  MutexLock lock(&monitor_.mu);
  std::optional<WorkerMessage> found;
  Await([&] {
    while (!received_.empty() && !found) {
      if (wanted(received_.front())) found = received_.front();
      received_.pop_front();
    }
    return found.has_value();
  });
  return found;
}

void FakeCoordinator::Keep(const WorkerMessage& message) {
  MutexLock lock(&monitor_.mu);
  received_.push_back(message);
  monitor_.changed.NotifyAll();
}

void FakeCoordinator::Await(absl::FunctionRef<bool()> ready) {
  RealClock().Await(monitor_, ready, RealClock().Now() + kPatience);
}

void RecordingHandler::OnRegistered(const gossipgrad::v1::Registered& r) {
  Note("registered " + r.coordinator_id());
}

void RecordingHandler::OnProbe(const gossipgrad::v1::Probe& p) {
  Note(absl::StrCat("probe ", p.number()));
}

void RecordingHandler::OnReadLog(const gossipgrad::v1::ReadLog& r) {
  Note(absl::StrCat("read log ", r.number()));
}

void RecordingHandler::OnDisconnected(const absl::Status& why) {
  {
    MutexLock lock(&monitor_.mu);
    why_disconnected_ = std::string(why.message());
  }
  Note("disconnected");
}

std::string RecordingHandler::Next() {
  MutexLock lock(&monitor_.mu);
  RealClock().Await(
      monitor_, [this] { return !notes_.empty(); }, RealClock().Now() + FakeCoordinator::kPatience);
  if (notes_.empty()) return "nothing came";
  std::string note = notes_.front();
  notes_.pop_front();
  return note;
}

std::string RecordingHandler::why_disconnected() {
  MutexLock lock(&monitor_.mu);
  return why_disconnected_;
}

void RecordingHandler::Note(std::string note) {
  MutexLock lock(&monitor_.mu);
  notes_.push_back(std::move(note));
  monitor_.changed.NotifyAll();
}

}  // namespace gg
