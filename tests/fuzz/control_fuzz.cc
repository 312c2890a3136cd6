// SPDX-License-Identifier: Apache-2.0
//
// What workers and users send to the coordinator, in any order and with any content. An input is a list of records: a byte, who speaks
// (0 .. 2: a worker; from 3 on a user with one of the calls that change something), two bytes of length, the lowest first, and a
// WorkerMessage or the request of the call. Whatever comes, the decisions come to an end, the events have a form in the store, and the
// state can be shown.

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/decide.h"
#include "coordinator/store/event_codec.h"
#include "core/spec/validate.h"
#include "gossipgrad/v1/job_service.pb.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "model/onnx/protobuf_silencer.h"
#include "proto/codec/job_spec_codec.h"
#include "tests/fuzz/fuzz_target.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr int kWorkers = 3;
constexpr int kCalls = 7;  // of users
constexpr int kMostTicks = 1000;

void Expect(bool holds) {
  if (!holds) std::abort();
}

class Cluster {
 public:
  Cluster() {
    for (int i = 0; i < kWorkers; ++i) {
      v1::Register hello;
      hello.set_worker_id(absl::StrCat("w", i));
      hello.set_transport("grpc");
      Feed(FromWire(hello, static_cast<uint64_t>(i + 1)));
    }
    JobSpec spec;
    spec.name = "one";
    spec.workers.min = spec.workers.max = 2;
    Feed(input::SubmitJob{"j-1", "", spec});
  }

  void Worker(int who, const std::string& bytes) {
    v1::WorkerMessage message;
    if (!message.ParseFromString(bytes)) return;
    const std::string id = absl::StrCat("w", who);
    const auto worker = state_.workers.find(id);
    if (message.has_register_()) {
      Feed(FromWire(message.register_(), ++last_session_));
    } else if (worker != state_.workers.end()) {
      const auto input = FromWire(message, {id, worker->second.session});
      if (input.ok()) Feed(*input);
    }
  }

  void User(int call, const std::string& bytes) {
    switch (call) {
      case 0:
        return Call<v1::SubmitJobRequest>(bytes, [this](const auto& request) { Submit(request); });
      case 1:
        return Call<v1::CancelJobRequest>(bytes, [this](const auto& request) {
          Feed(input::CancelJob{request.name(), request.reason()});
        });
      case 2:
        return Call<v1::PauseJobRequest>(bytes, [this](const auto& request) {
          Feed(input::PauseJob{request.name(), request.reason()});
        });
      case 3:
        return Call<v1::ResumeJobRequest>(
            bytes, [this](const auto& request) { Feed(input::ResumeJob{request.name()}); });
      case 4:
        return Call<v1::DeleteJobRequest>(
            bytes, [this](const auto& request) { Feed(input::DeleteJob{request.name()}); });
      case 5:
        return Call<v1::ScaleJobRequest>(bytes, [this](const auto& request) {
          input::ScaleJob scale{request.name(), std::nullopt, std::nullopt};
          if (request.has_min()) scale.min = request.min();
          if (request.has_max()) scale.max = request.max();
          Feed(scale);
        });
      default:
        return Call<v1::DrainWorkerRequest>(bytes, [this](const auto& request) {
          Feed(input::DrainWorker{request.worker_id(), request.take_back(), request.reason()});
        });
    }
  }

  void Show() const {
    for (const auto& [number, job] : state_.jobs) {
      Expect(JobToWire(state_, job, History::kWith).has_spec());
    }
    Expect(WorkersToWire(state_).size() == state_.workers.size());
  }

 private:
  template <typename Request>
  static void Call(const std::string& bytes, absl::FunctionRef<void(const Request&)> serve) {
    Request request;
    if (request.ParseFromString(bytes)) serve(request);
  }
  void Submit(const v1::SubmitJobRequest& request) {
    JobSpec spec = FromProto(request.spec());
    if (!Validate(spec).empty()) return;
    Expect(FromProto(ToProto(spec)) == spec);
    Feed(input::SubmitJob{absl::StrCat("j-", ++last_job_), request.request_id(), std::move(spec)});
  }
  void Feed(const Input& input) {
    now_ += absl::Milliseconds(300);
    Once(input);
    int ticks = 0;
    while (Once(input::Tick{})) Expect(++ticks < kMostTicks);
  }
  bool Once(const Input& input) {
    const Decision decision = Decide(state_, input, now_);
    for (const Event& event : decision.events) {
      if (IsDurable(event)) {
        const auto bytes = EncodeEvent(event);
        Expect(bytes.ok() && DecodeEvent(*bytes).ok());
      }
      Apply(event, &state_);
    }
    return !decision.events.empty();
  }

  ClusterState state_;
  absl::Time now_ = absl::UnixEpoch();
  uint64_t last_session_ = kWorkers;
  int last_job_ = 1;
};

}  // namespace

int FuzzOne(const uint8_t* data, size_t size) {
  static ProtobufSilencer silent;  // it has something to say of each damaged text
  Cluster cluster;
  size_t at = 0;
  while (size - at > 3) {
    const int who = data[at] % (kWorkers + kCalls);
    const size_t length = std::min<size_t>(data[at + 1] | data[at + 2] << 8, size - at - 3);
    const std::string bytes(reinterpret_cast<const char*>(data + at + 3), length);
    who < kWorkers ? cluster.Worker(who, bytes) : cluster.User(who - kWorkers, bytes);
    at += 3 + length;
  }
  cluster.Show();
  return 0;
}

}  // namespace gg
