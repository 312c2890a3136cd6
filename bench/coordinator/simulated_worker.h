// SPDX-License-Identifier: Apache-2.0
//
// A worker that trains nothing, but has a connection and a control stream of its own and says on it
// what gg-worker says. Channel, pacing of reports and unpacking of views are gg-worker's code.
// Thread-safety: all workers of a Crowd are for one thread, which polls its queue.
#ifndef GOSSIPGRAD_BENCH_COORDINATOR_SIMULATED_WORKER_H_
#define GOSSIPGRAD_BENCH_COORDINATOR_SIMULATED_WORKER_H_

#include <grpcpp/grpcpp.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "gossipgrad/v1/worker_control.grpc.pb.h"
#include "proto/codec/view_packing.h"
#include "security/grpc/tls.h"
#include "security/signing_key.h"
#include "worker/control/report_pacer.h"

namespace gg::bench {

inline constexpr absl::Duration kStepTime = absl::Milliseconds(200);  // one Progress each

// What the workers of this process share.
struct Crowd {
  // The same bytes are unpacked once: a real worker has a machine of its own for that.
  struct Unpacked {
    std::shared_ptr<const MemberList> base;
    std::string packed;
    std::shared_ptr<const MemberList> members;
  };

  std::string coordinator;
  std::shared_ptr<const Tls> tls;  // null: connections are not secured
  grpc::CompletionQueue queue;
  std::list<Unpacked> unpacked;
};

// A tag of the queue.
using Completion = std::function<void(bool ok)>;

class SimulatedWorker {
 public:
  // Connects. `crowd` outlives the worker, and the worker all its tags.
  SimulatedWorker(Crowd* crowd, int index);

  // Call often.
  void Advance(absl::Time now);
  // The process dies: its connection closes.
  void Kill();
  // Its machine dies: it falls silent.
  void Freeze() { frozen_ = true; }
  // At the end of its step, it reports that it could not reach that partner.
  void Miss(const std::string& partner) { missed_.push_back(partner); }

  const std::string& id() const { return id_; }
  bool registered() const { return lease_seconds_ > 0; }
  bool training() const { return next_step_ != absl::InfiniteFuture(); }
  bool dead() const { return killed_ || frozen_; }
  // Why the coordinator ended its stream or its job; "" = it has not.
  const std::string& expelled() const { return expelled_; }
  double lease_seconds() const { return lease_seconds_; }
  int views() const { return views_; }  // received, with that of Assign
  int view_size() const { return view_size_; }
  size_t view_bytes() const { return view_bytes_; }  // of the message
  uint64_t sent_messages() const { return sent_messages_; }

 private:
  gossipgrad::v1::WorkerMessage Registration(int index) const;
  void OnRead(bool ok);
  void Obey(const gossipgrad::v1::CoordinatorMessage& order);
  void Enter(const gossipgrad::v1::View& view, int rank);
  const WireMembers& MembersOf(const gossipgrad::v1::View& view);
  void Step();
  void Say(gossipgrad::v1::WorkerMessage message);
  void WriteNext();

  Crowd* const crowd_;
  const std::string id_;
  const SigningKey key_;
  std::unique_ptr<grpc::ClientContext> context_ = std::make_unique<grpc::ClientContext>();
  std::unique_ptr<grpc::ClientAsyncReaderWriter<gossipgrad::v1::WorkerMessage,
                                                gossipgrad::v1::CoordinatorMessage>>
      stream_;
  Completion on_started_, on_read_, on_written_, on_finished_;
  gossipgrad::v1::CoordinatorMessage in_;
  std::deque<gossipgrad::v1::WorkerMessage> out_;
  grpc::Status end_;
  bool writing_ = true;  // or starting
  bool ending_ = false, finished_ = false;
  bool killed_ = false, frozen_ = false;
  std::string expelled_;

  ReportPacer pacer_;
  double lease_seconds_ = 0;
  uint64_t sent_messages_ = 0;
  std::shared_ptr<const MemberList> members_;  // of the last packed view
  std::string job_id_;
  uint64_t view_ = 0;
  int views_ = 0, view_size_ = 0;
  size_t view_bytes_ = 0;
  uint64_t step_ = 0;
  absl::Time next_step_ = absl::InfiniteFuture();
  std::list<std::string> missed_;
};

}  // namespace gg::bench

#endif  // GOSSIPGRAD_BENCH_COORDINATOR_SIMULATED_WORKER_H_
