// SPDX-License-Identifier: Apache-2.0
//
// What this device's timed choices hold for in a ChoiceFile. Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_CHOICE_IDENTITY_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_CHOICE_IDENTITY_H_

#include <string>

namespace gg::onednn {

// Processor, instruction set, version of oneDNN and of our own ways to compute, and `threads`.
std::string ChoiceIdentity(int threads);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_TUNING_CHOICE_IDENTITY_H_
