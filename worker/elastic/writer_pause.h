// SPDX-License-Identifier: Apache-2.0
//
// Tells all members of a view that rank 0 has stopped training to copy its state for a checkpoint.
// Their deadlines rest meanwhile (PeerGroup::ExcuseSilence), so nobody skips an exchange for it.
//
// The notices are empty, numbered messages that travel down member_tree.h. An even number begins a
// pause, and the next one ends it. It runs in real time.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_WRITER_PAUSE_H_
#define GOSSIPGRAD_WORKER_ELASTIC_WRITER_PAUSE_H_

#include <memory>

#include "absl/functional/function_ref.h"
#include "worker/transport/transport.h"

namespace gg {

class WriterPause {
 public:
  // Every member makes one, once in a group. `group` must outlive it.
  explicit WriterPause(PeerGroup& group);
  ~WriterPause();

  // Only rank 0 calls this. The others wait for `copy` for up to ten minutes.
  void During(absl::FunctionRef<void()> copy);

 private:
  class Relay;  // Shared with the transport's callbacks.
  const std::shared_ptr<Relay> relay_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_WRITER_PAUSE_H_
