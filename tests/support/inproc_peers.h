// SPDX-License-Identifier: Apache-2.0
//
// Workers of one job, w0, w1, ..., over the in-process transport.
// Thread-safety: as the transport; Run joins all its threads before it returns.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_INPROC_PEERS_H_
#define GOSSIPGRAD_TESTS_SUPPORT_INPROC_PEERS_H_

#include <memory>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "tests/support/inproc/inproc_transport.h"
#include "worker/transport/transport.h"

namespace gg {

class InprocPeers {
 public:
  explicit InprocPeers(int size) {
    View view;
    view.number = 1;
    for (Rank r = 0; r < size; ++r) {
      transports_.push_back(network_->MakeTransport({}));
      view.members.push_back({absl::StrCat("w", r), transports_.back()->local_address()});
    }
    for (Rank r = 0; r < size; ++r) {
      groups_.push_back(transports_[static_cast<size_t>(r)]->Join("job", view, r).value());
    }
  }

  PeerGroup& group(Rank rank) { return *groups_[static_cast<size_t>(rank)]; }

  // Runs `body` once per rank, each on a thread of its own.
  void Run(absl::FunctionRef<void(Rank)> body) {
    std::vector<std::thread> threads;
    for (size_t r = 0; r < groups_.size(); ++r) {
      threads.emplace_back([&body, r] { body(static_cast<Rank>(r)); });
    }
    for (std::thread& thread : threads) thread.join();
  }

  // All ends are closed; what they sent and received may go.
  void Close() { groups_.clear(); }

 private:
  std::unique_ptr<InprocNetwork> network_ = MakeInprocNetwork();
  std::vector<std::unique_ptr<Transport>> transports_;
  std::vector<std::unique_ptr<PeerGroup>> groups_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_INPROC_PEERS_H_
