// SPDX-License-Identifier: Apache-2.0
#include "worker/job/incident_text.h"

#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace gg {
namespace {

constexpr absl::string_view kStepWord = "step ";

bool StartsWithStepNumber(absl::string_view text) {
  return absl::ConsumePrefix(&text, kStepWord) && !text.empty() &&
         absl::ascii_isdigit(static_cast<unsigned char>(text.front()));
}

// The event has the step and the peer already.
bool RepeatsStepOrPeer(absl::string_view part) {
  const size_t step = part.find(kStepWord);
  return (step != absl::string_view::npos && StartsWithStepNumber(part.substr(step))) ||
         absl::StartsWith(part, "lost rank ");
}

}  // namespace

std::string CauseOfLoss(absl::string_view error) {
  std::vector<absl::string_view> parts = absl::StrSplit(error, ": ");
  const absl::string_view cause = parts.back();
  parts.pop_back();
  std::erase_if(parts, RepeatsStepOrPeer);
  parts.push_back(cause);
  return absl::StrJoin(parts, ": ");
}

std::string DetailAboutPartner(absl::string_view detail) {
  if (!StartsWithStepNumber(detail)) return std::string(detail);
  detail = absl::ClippedSubstr(detail, detail.find_first_not_of("0123456789", kStepWord.size()));
  if (!absl::ConsumePrefix(&detail, " continued without bucket "))
    return absl::StrCat("this step", detail);
  // The partner's name ends with a parenthesis, and the cause follows it.
  const size_t name_end = detail.find(')');
  return absl::StrCat("training continued without its message",
                      name_end == absl::string_view::npos ? "" : detail.substr(name_end + 1),
                      ". No sample is lost; if this repeats, `ggctl top` shows what is slow");
}

}  // namespace gg
