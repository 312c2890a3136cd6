// SPDX-License-Identifier: Apache-2.0
//
// The threads and the time that an owner of sign-mean takes for an answer, for workers and tuner.
// No benchmark measures these times. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_EXCHANGE_SIGN_OWNER_H_
#define GOSSIPGRAD_CORE_SPEC_EXCHANGE_SIGN_OWNER_H_

#include <algorithm>

namespace gg {

// Returns the threads that are worth starting for a strip of so many values; at least 1.
constexpr int SignOwnerThreads(double values, int cpus) {
  constexpr double kMinValuesPerThread = 1 << 19;
  constexpr double kMaxThreads = 8;
  const double wanted = std::min(values / kMinValuesPerThread, kMaxThreads);
  return std::max(1, std::min(static_cast<int>(wanted), cpus));
}

// Estimates the time from the last message of a strip to its answer.
constexpr double SignOwnerSeconds(double values, int messages, int cpus) {
  constexpr double kAddSeconds = 0.4e-9;   // Each value of each message takes this long.
  constexpr double kEncodeSeconds = 2e-9;  // Each value of the answer takes this long.
  return values * (messages * kAddSeconds + kEncodeSeconds) / SignOwnerThreads(values, cpus);
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_EXCHANGE_SIGN_OWNER_H_
