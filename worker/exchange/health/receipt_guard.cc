// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/receipt_guard.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"

namespace gg {

ReceiptGuard::ReceiptGuard(const ExchangeContext& context)
    : context_(context), peers_(context.size) {
  ShowQuarantined();
}

ReceiptVerdict ReceiptGuard::Check(Rank peer, absl::FunctionRef<double()> norm, double own_norm,
                                   uint64_t age) {
  Peer& p = peers_[peer];
  begun_ = false;
  if (p.pause > 0) {
    why_ = "it is in quarantine";
    if (--p.pause == 0) ShowQuarantined();
    return ReceiptVerdict::kQuarantine;
  }
  const ReceiptVerdict verdict = Judge(norm, own_norm, age);
  if (verdict == ReceiptVerdict::kTake) Taken(p);
  if (verdict == ReceiptVerdict::kNonFinite || verdict == ReceiptVerdict::kNorm) Refused(p);
  return verdict;
}

ReceiptVerdict ReceiptGuard::Judge(absl::FunctionRef<double()> norm_of_message, double own_norm,
                                   uint64_t age) {
  const ExchangeSpec& spec = context_.spec;
  if (spec.staleness_bound > 0 && age > static_cast<uint64_t>(spec.staleness_bound)) {
    why_ = absl::StrCat("it is ", age, " steps old, at most ", spec.staleness_bound,
                        " are allowed (spec.exchange.staleness_bound)");
    return ReceiptVerdict::kStale;
  }
  const double norm = norm_of_message();
  if (!std::isfinite(norm)) {
    why_ = "it holds NaN or infinite values, so that worker has probably diverged";
    return ReceiptVerdict::kNonFinite;
  }
  if (spec.norm_limit > 0 && own_norm > 0 && norm > spec.norm_limit * own_norm) {
    why_ = absl::StrCat("its norm is ", norm, " where our own is ", own_norm, ", more than ",
                        spec.norm_limit, " times as much (spec.exchange.norm_limit)");
    return ReceiptVerdict::kNorm;
  }
  return ReceiptVerdict::kTake;
}

void ReceiptGuard::Refused(Peer& peer) {
  peer.taken_in_a_row = 0;
  ++peer.refused_in_a_row;
  const int64_t limit = context_.spec.quarantine_after;
  if (limit == 0) return;
  // Who comes from a quarantine gets one chance.
  if (peer.quarantines == 0 && peer.refused_in_a_row < limit) return;
  absl::StrAppend(&why_, "; ", peer.refused_in_a_row, " in a row were rejected");
  peer.pause = kFirstPause << std::min(peer.quarantines, kDoublings);
  ++peer.quarantines;
  peer.refused_in_a_row = 0;
  begun_ = true;
  absl::StrAppend(&why_, ", and its messages are ignored for ", peer.pause, " exchanges");
  ShowQuarantined();
}

void ReceiptGuard::Taken(Peer& peer) {
  peer.refused_in_a_row = 0;
  if (++peer.taken_in_a_row >= context_.spec.quarantine_after) peer.quarantines = 0;
}

void ReceiptGuard::ShowQuarantined() {
  if (context_.metrics == nullptr) return;
  const auto in =
      std::count_if(peers_.begin(), peers_.end(), [](const Peer& peer) { return peer.pause > 0; });
  context_.metrics->Set(GaugeId::kGossipQuarantined, static_cast<double>(in));
}

}  // namespace gg
