// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/save_rounds.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/elastic/all_gather.h"
#include "worker/transport/trade_steps.h"

namespace gg {

absl::StatusOr<std::vector<std::string>> SaveRounds::Gather(std::string own,
                                                            MayContinue may_continue) {
  if (group_ == nullptr) return std::vector{std::move(own)};
  const uint64_t pass = trade_steps::kFirstSaveRound + passes_++;
  group_->Expire(Channel::kTrade, pass);
  // A silent member's lease ends this wait, through `may_continue`.
  return AllGather(*group_, RealClock(), pass, std::move(own), absl::Hours(24), may_continue);
}

absl::StatusOr<SaveRounds::Round> SaveRounds::Combine(uint32_t own, const std::string& news,
                                                      MayContinue may_continue) {
  GG_ASSIGN_OR_RETURN(const std::vector<std::string> words,
                      Gather(absl::StrCat(own, " ", news), may_continue));
  Round round;
  for (const std::string& word : words) {
    const size_t space = word.find(' ');
    uint32_t bits = 0;
    if (!absl::SimpleAtoi(word.substr(0, space), &bits))
      return absl::DataLossError(
          absl::StrCat("rank ", round.news.size(), " sent no state of its files"));
    round.bits |= bits;
    round.news.push_back(word.substr(space + 1));
  }
  return round;
}

}  // namespace gg
