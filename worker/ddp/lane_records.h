// SPDX-License-Identifier: Apache-2.0
//
// Carries the records of one generation of a LaneRelay between the members. Each pair has one ordered
// stream of records for all lanes, and a Recv always stands for the next one. So the transport never
// holds a sender back, and shows a member's death even while nothing is sent.
//
// Errors come as events. Thread-safety: for the relay's thread, except Wake.
#ifndef GOSSIPGRAD_WORKER_DDP_LANE_RECORDS_H_
#define GOSSIPGRAD_WORKER_DDP_LANE_RECORDS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "worker/transport/transport.h"

namespace gg {

// A message between two relays: a header, in the byte order of the hosts, and a body.
class LaneRecord {
 public:
  static constexpr size_t kMaxBodyBytes = 256 << 10;

  enum class Kind : uint8_t {
    kHello,     // It opens the link.
    kData,      // The body is the next piece of a payload.
    kBreak,     // The body is the reason.
    kLeaving,   // The sender's program has finished, so its loss harms only those who wait for it.
    kReceived,  // It answers kLeaving: all records before that have arrived.
    kClosed,    // The sender has no lanes any more.
  };
  struct Header {
    Kind kind = Kind::kData;
    uint8_t is_first = 0;  // Of the pieces of a payload.
    uint16_t lane = 0;
    uint32_t body_bytes = 0;
    uint64_t request = 0;        // It counts those of the lane.
    uint64_t payload_bytes = 0;  // Of all pieces.
  };

  LaneRecord() = default;
  // Leaves the body to be filled.
  explicit LaneRecord(const Header& header);
  LaneRecord(Kind kind, absl::string_view text);

  Header header() const;
  Bytes all() const { return {memory_.get(), sizeof(Header) + header().body_bytes}; }
  Bytes body() const { return all().subspan(sizeof(Header)); }

 private:
  std::unique_ptr<uint8_t[]> memory_;
};

class LaneRecords {
 public:
  // Tells that a Send or Recv has ended.
  struct Event {
    Rank peer = -1;
    bool is_send = false;
    absl::Status status;
    LaneRecord record;  // A Recv that has failed has none, and none follows it until Listen.
  };

  // `group` must outlive this. `generation` counts from 1, alike on all members.
  LaneRecords(PeerGroup& group, uint64_t generation);
  // Hands all queued records to the transport, and drops those that still arrive.
  ~LaneRecords();

  // It becomes readable with an event or a Wake. Negative if the system has refused it.
  int descriptor() const;
  void Wake();
  std::vector<Event> TakeEvents();

  // Receives all further records of `peer`.
  void Listen(Rank peer);
  // The lanes take turns while the link is full. Any other record follows all earlier ones.
  void Send(Rank peer, LaneRecord record);
  // Drops the records that the transport does not have yet.
  void DropQueued();

 private:
  class Inbox;  // The transport's callbacks keep it alive.

  struct Outgoing {
    std::map<uint16_t, std::deque<LaneRecord>> queued;  // By lane; none is empty.
    uint16_t last_lane = 0;
    size_t lent_bytes = 0;
    uint64_t sent = 0;  // Records.
  };

  void SendQueued(Rank peer, size_t max_lent_bytes);
  void Lend(Rank peer, LaneRecord record);

  PeerGroup& group_;
  const uint64_t generation_;
  const std::shared_ptr<Inbox> inbox_;
  std::vector<Outgoing> outgoing_;  // By rank.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_LANE_RECORDS_H_
