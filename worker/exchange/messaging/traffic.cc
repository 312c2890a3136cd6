// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/messaging/traffic.h"

namespace gg {

void CountTraffic(const ExchangeContext& context, absl::string_view direction, Rank peer,
                  size_t messages, size_t bytes) {
  absl::string_view transport = context.group->WayTo(peer);
  if (transport.empty()) transport = context.transport;
  context.metrics->Add(CounterId::kGossipMessages, static_cast<double>(messages),
                       {direction, transport});
  context.metrics->Add(CounterId::kGossipBytes, static_cast<double>(bytes), {direction, transport});
}

}  // namespace gg
