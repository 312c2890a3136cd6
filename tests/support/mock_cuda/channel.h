// SPDX-License-Identifier: Apache-2.0
//
// Carries messages from one rank to another, in order. A named pipe announces each message, and a
// file holds its bytes, so the sender does not wait for the receiver.
// Thread-safety: one thread at a time.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_CHANNEL_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_CHANNEL_H_

#include <cstddef>
#include <cstdint>
#include <string>

namespace gg::mock_cuda {

class Channel {
 public:
  struct Message {
    std::string bytes;
    double ready_seconds;  // When the sender's stream would reach the call.
  };

  // Both ends give the same name.
  explicit Channel(const std::string& name);
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  ~Channel();

  // `call` describes all that both ends must agree on. `data` may be on a device.
  void Send(const std::string& call, const void* data, size_t bytes, double ready_seconds);

  // Ends the process with a finding if the sender has made another call, or none by the deadline.
  Message Receive(const std::string& call);

 private:
  std::string NextFile();

  const std::string path_;
  int pipe_;
  int64_t messages_ = 0;
};

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_CHANNEL_H_
