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

void CountExtraBytes(const ExchangeContext& context, FloatLink& link, ExchangeStats& stats) {
  for (const auto& [peer, extra] : link.TakeExtraBytes()) {
    stats.bytes_sent += extra.sent;
    CountTraffic(context, "sent", peer, 0, extra.sent);
    CountTraffic(context, "received", peer, 0, extra.received);
  }
}

}  // namespace gg
