// SPDX-License-Identifier: Apache-2.0
#ifndef GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_INPROC_WORLD_H_
#define GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_INPROC_WORLD_H_

#include <memory>

#include "tests/conformance/transport/transport_suite.h"
#include "tests/support/inproc/inproc_transport.h"

namespace gg {

class InprocWorld final : public TransportWorld {
 public:
  std::unique_ptr<Transport> Make(const TransportOptions& options) override {
    return network_->MakeTransport(options);
  }

 private:
  const std::unique_ptr<InprocNetwork> network_ = MakeInprocNetwork();
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_CONFORMANCE_TRANSPORT_INPROC_WORLD_H_
