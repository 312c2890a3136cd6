// SPDX-License-Identifier: Apache-2.0
//
// This rank's link to the other machines, which all its communicators share. Its time passes on the
// streams, so the host notices it only when it waits.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_LINK_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_LINK_H_

namespace gg::mock_cuda {

struct Traffic {
  double bytes = 0;  // In the busier direction.
  int hops = 0;      // How often the call pays the one-way delay. It is 0 within a machine.
};

// Books the link's earliest free time from `begin_seconds` on, and returns when the call ends. The
// link is free for other calls during the delay.
double CrossLink(double begin_seconds, Traffic traffic);

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_LINK_H_
