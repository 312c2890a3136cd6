// SPDX-License-Identifier: Apache-2.0
//
// One lane of a LaneRelay: it cuts a process's requests into records, and answers them with the
// records of the other members. Those may come before their request, and before the process connects.
//
// No call blocks. Every error is kInvalidArgument, names the program's mistake, and is final.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DDP_LANE_H_
#define GOSSIPGRAD_WORKER_DDP_LANE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "core/descriptor.h"
#include "worker/ddp/lane_records.h"

namespace gg {

class Lane {
 public:
  using Sink = absl::FunctionRef<void(Rank, LaneRecord)>;

  // `view` must outlive the lane.
  Lane(const View& view, Rank self, uint16_t number);

  // `socket` does not block. The requests count on from those of an earlier connection.
  absl::Status Connect(Descriptor socket);
  int socket() const { return socket_.get(); }  // Negative: no process is connected.

  // Reads what the socket holds, up to some megabytes, and passes on each piece that is whole.
  absl::Status Read(absl::Time now, Sink send);
  absl::Status Receive(Rank from, LaneRecord record);
  // Writes as much of the complete answers as the socket takes.
  void Write();

  bool wants_to_write() const { return !output_.empty(); }
  bool is_waiting() const { return answered_ < posted_; }
  // Visits the members that the oldest open request lacks, with the time of that request.
  void ForEachMissing(absl::FunctionRef<void(Rank, absl::Time)> visit) const;

 private:
  struct Payload {
    uint64_t bytes = 0;
    uint64_t received = 0;
    std::vector<LaneRecord> pieces = {};
  };
  struct Request {
    std::map<Rank, Payload> payloads;  // To be received.
    absl::Time posted;
  };

  uint64_t SizeAt(int index) const;
  absl::Status Post(absl::Time now);
  void BeginPiece();
  absl::Status Disconnect();
  void QueueAnswers();
  absl::Status Mistake(absl::string_view what) const;
  absl::Status Mismatch(uint64_t request, Rank from, uint64_t sent, uint64_t expected) const;

  const View& view_;
  const Rank self_;
  const uint16_t number_;
  Descriptor socket_;

  // The request that is being read.
  std::vector<uint8_t> sizes_;
  std::optional<LaneRecord> piece_;  // None while the sizes are read.
  size_t filled_ = 0;                // Bytes of either.
  Rank to_ = 0;
  uint64_t cut_bytes_ = 0;  // Of the payload for to_, with piece_.

  std::map<uint64_t, Request> requests_;  // By number, from answered_ on.
  uint64_t posted_ = 0;
  uint64_t answered_ = 0;
  uint64_t abandoned_ = 0;  // So many belong to closed connections.
  std::deque<LaneRecord> output_;
  size_t written_ = 0;  // Bytes of its first body.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_LANE_H_
