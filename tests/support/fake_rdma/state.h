// SPDX-License-Identifier: Apache-2.0
//
// The fake's objects, each of which begins with verbs' own structure, and the rules by which requests are carried out.
//
// Thread-safety: everything is guarded by FabricState's monitor but what verbs' structures hold, which is written once.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_FAKE_RDMA_STATE_H_
#define GOSSIPGRAD_TESTS_SUPPORT_FAKE_RDMA_STATE_H_

#include <cerrno>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <thread>
#include <vector>

#include "absl/time/time.h"
#include "core/clock.h"
#include "core/rng.h"
#include "rdma/devices.h"
#include "rdma/verbs_table.h"
#include "tests/support/fake_rdma/fabric.h"

namespace gg::rdma {

struct DeviceObject : ibv_device {
  FabricState* fabric = nullptr;
  DeviceDescription description;
  bool vanished = false;
  uint64_t sent_bytes = 0;
  size_t longest_inline_bytes = 0;
  int ack_timeout = 0;
  // Written with relaxed ordering, and not to be seen before the next completion.
  struct Write {
    uint8_t* to;
    std::vector<uint8_t> bytes;
  };
  std::vector<Write> unseen;
};

struct ContextObject : ibv_context {
  FabricState* fabric = nullptr;
  DeviceObject* owner = nullptr;
  std::deque<ibv_async_event> events;
};

struct RegionObject : ibv_mr {
  int access = 0;
};

struct QueueObject;

struct ChannelObject : ibv_comp_channel {
  std::deque<QueueObject*> events;
};

struct QueueObject : ibv_cq {
  struct Entry {
    ibv_wc work{};
    int places = 0;  // in the queue of the queue pair that polling it frees
    bool send = false;
  };
  ContextObject* owner() const { return static_cast<ContextObject*>(context); }

  std::deque<Entry> entries;
  bool armed = false;
  bool overrun = false;
  int unacknowledged = 0;
};

struct SendRequest {
  uint64_t id = 0;
  ibv_wr_opcode opcode = IBV_WR_SEND;
  bool signalled = false, inlined = false;
  std::vector<ibv_sge> segments;
  std::vector<uint8_t> copy;  // of inlined bytes
  uint64_t remote_address = 0;
  uint32_t remote_key = 0, immediate = 0;  // as on the wire
  std::optional<WorkStatus> fails_with;
  absl::Time due;
  int unanswered = 0, not_ready = 0;  // attempts
};

struct ReceiveRequest {
  uint64_t id = 0;
  std::vector<ibv_sge> segments;
};

struct PairObject : ibv_qp {
  ContextObject* owner() const { return static_cast<ContextObject*>(context); }
  QueueObject* sends_to() const { return static_cast<QueueObject*>(send_cq); }
  QueueObject* receives_to() const { return static_cast<QueueObject*>(recv_cq); }

  ibv_qp_state now = IBV_QPS_RESET;  // `state` belongs to the caller's side
  ibv_qp_cap cap{};
  ibv_qp_attr route{};  // what modify_qp was given
  Gid source{};         // at the route's GID index when it was given
  std::deque<SendRequest> sends;
  std::deque<ReceiveRequest> receives;
  int send_places = 0, receive_places = 0;  // taken: posted and not polled
  int unsignalled = 0;                      // done since the last completion
};

class FabricState {
 public:
  FabricState(std::vector<DeviceDescription> devices, const FakeFabricOptions& options,
              Clock& clock);
  ~FabricState();

  // Carries out what is due. Called by those who post, and by the fabric's thread for what had to wait.
  void Progress() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  absl::Time DueOfNext(const PairObject& pair) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  std::optional<WorkStatus> FailureOfNext() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void BreakPair(PairObject& pair) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  // What a device has written with relaxed ordering is there from now on.
  void Settle(DeviceObject& device) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void TellEvent(ContextObject& context, const ibv_async_event& event)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  DeviceObject* FindDevice(absl::string_view name) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  uint32_t NextNumber() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu) { return ++last_number_; }

  // By a card: memory of the host or of the GPU.
  void Copy(void* to, const void* from, size_t bytes) const;

  const FakeFabricOptions options;
  Monitor monitor;
  std::vector<std::unique_ptr<DeviceObject>> devices;
  std::set<ContextObject*> contexts ABSL_GUARDED_BY(monitor.mu);
  std::map<uint32_t, PairObject*> pairs ABSL_GUARDED_BY(monitor.mu);
  std::map<uint32_t, RegionObject*> regions ABSL_GUARDED_BY(monitor.mu);  // by key
  int live_objects ABSL_GUARDED_BY(monitor.mu) = 0;
  uint64_t registrations_left ABSL_GUARDED_BY(monitor.mu) = ~uint64_t{0};
  std::map<uint64_t, WorkStatus> failing_sends ABSL_GUARDED_BY(monitor.mu);  // by running number
  uint64_t posted_sends ABSL_GUARDED_BY(monitor.mu) = 0;

 private:
  void RunThread();
  PairObject* NextDue(absl::Time* due) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  PairObject* PeerOf(const PairObject& pair) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void Attempt(PairObject& pair) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void WaitForAnswer(PairObject& pair) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void WaitForReceive(PairObject& pair, const PairObject& peer)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  bool ReadLocal(const PairObject& pair, const SendRequest& request, std::vector<uint8_t>& bytes)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  RegionObject* FindRegion(const ibv_pd* domain, uint32_t key, uint64_t address, uint64_t bytes,
                           int access) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void Write(const RegionObject& region, uint64_t address, const uint8_t* from, size_t bytes) const;
  // What the receiver makes of it; kSuccess also completes its receive.
  WorkStatus Deliver(PairObject& peer, const SendRequest& request,
                     const std::vector<uint8_t>& bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void CompleteReceive(PairObject& pair, WorkStatus status, const SendRequest& request,
                       size_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void CompleteSend(PairObject& pair, WorkStatus status) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);
  void Push(QueueObject& queue, QueueObject::Entry entry) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor.mu);

  Clock& clock_;
  const absl::Duration longest_delay_;
  Rng rng_ ABSL_GUARDED_BY(monitor.mu);
  uint32_t last_number_ ABSL_GUARDED_BY(monitor.mu) = 16;
  bool changed_ ABSL_GUARDED_BY(monitor.mu) = false;
  bool ending_ ABSL_GUARDED_BY(monitor.mu) = false;
  std::thread thread_;
};

// A file descriptor that counts what can be taken: readable while there is any. Both may be called with the monitor held but
// TakeSignal of a blocking one.
int MakeSignal();
void GiveSignal(int fd);
bool TakeSignal(int fd);  // false, errno = EAGAIN: nothing there, and the descriptor does not block

inline FabricState& FabricOf(const ibv_context* context) {
  return *static_cast<const ContextObject*>(context)->fabric;
}

// What a function of verbs returns that makes nothing.
template <typename Object>
Object* Refuse(int error) {
  errno = error;
  return nullptr;
}

void FillPairFunctions(VerbsTable& table);
VerbsTable MakeFakeTable(const std::shared_ptr<FabricState>& state);

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_TESTS_SUPPORT_FAKE_RDMA_STATE_H_
