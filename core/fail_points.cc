// SPDX-License-Identifier: Apache-2.0
#include "core/fail_points.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <iterator>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/clock.h"
#include "core/rng.h"
#include "core/status.h"

namespace gg {

namespace internal {
std::atomic<bool> fail_points_armed = false;
}  // namespace internal

namespace {

constexpr absl::string_view kNames[] = {"batch",      "clock",         "evaluate",     "file.sync",
                                        "file.write", "message.check", "message.read", "sample",
                                        "step",       "store.commit"};

struct Failure {
  double share = 1;  // of the times that the place is come by
  uint64_t times = std::numeric_limits<uint64_t>::max();
  absl::StatusCode code = absl::StatusCode::kOk;
  absl::Duration sleep, shift;
};
// Of each place what happens there: the first that is not used up, and whose share it falls to.
using Failures = std::array<std::vector<Failure>, std::size(kNames)>;

struct Armed {
  Mutex mu;
  Failures failures ABSL_GUARDED_BY(mu);
  Rng rng ABSL_GUARDED_BY(mu){0, "fail-points"};
};

Armed& TheArmed() {
  static Armed& armed = *new Armed;
  return armed;
}

absl::StatusOr<absl::StatusCode> CodeOf(absl::string_view name) {
  if (name.empty()) return absl::StatusCode::kUnavailable;
  for (int code = 1; code <= static_cast<int>(absl::StatusCode::kUnauthenticated); ++code) {
    const auto known = static_cast<absl::StatusCode>(code);
    if (absl::AsciiStrToLower(absl::StatusCodeToString(known)) == name) return known;
  }
  return absl::InvalidArgumentError(absl::StrCat("\"", name, "\" is not a status code"));
}

absl::StatusOr<Failure> ParseFailure(absl::string_view text) {
  const absl::Status unclear = absl::InvalidArgumentError(
      "must be [P%][N*]ACTION, with return(CODE), sleep(MILLISECONDS), shift(SECONDS) or off, and "
      "-> before another");
  Failure failure;
  if (const size_t percent = text.find('%'); percent != text.npos) {
    if (!absl::SimpleAtod(text.substr(0, percent), &failure.share)) return unclear;
    failure.share /= 100;
    text.remove_prefix(percent + 1);
  }
  if (const size_t star = text.find('*'); star != text.npos) {
    if (!absl::SimpleAtoi(text.substr(0, star), &failure.times)) return unclear;
    text.remove_prefix(star + 1);
  }
  absl::string_view argument;
  if (const size_t open = text.find('('); open != text.npos) {
    argument = text.substr(open + 1);
    if (!absl::ConsumeSuffix(&argument, ")")) return unclear;
    text = text.substr(0, open);
  }
  double number = 0;
  if (text == "return") {
    GG_ASSIGN_OR_RETURN(failure.code, CodeOf(argument));
  } else if (text == "sleep" && absl::SimpleAtod(argument, &number)) {
    failure.sleep = absl::Milliseconds(number);
  } else if (text == "shift" && absl::SimpleAtod(argument, &number)) {
    failure.shift = absl::Seconds(number);
  } else if (text != "off") {
    return unclear;
  }
  return failure;
}

size_t PlaceOf(FailPoint point) {
  return static_cast<size_t>(point);
}

absl::Status Unknown(absl::string_view name) {
  return absl::InvalidArgumentError(
      absl::StrCat("there is no fail point \"", name, "\", but ", absl::StrJoin(kNames, ", ")));
}

// What happens here this time.
std::optional<Failure> Draw(FailPoint point) {
  Armed& armed = TheArmed();
  MutexLock lock(&armed.mu);
  for (Failure& failure : armed.failures[PlaceOf(point)]) {
    if (failure.times == 0) continue;
    if (failure.share < 1 && armed.rng.Uniform() >= failure.share) continue;
    --failure.times;
    return failure;
  }
  return std::nullopt;
}

}  // namespace

absl::Status ArmFailPoints(absl::string_view text) {
  Failures failures;
  uint64_t seed = 0;
  for (const absl::string_view entry : absl::StrSplit(text, ';', absl::SkipWhitespace())) {
    const std::pair<absl::string_view, absl::string_view> parts =
        absl::StrSplit(absl::StripAsciiWhitespace(entry), absl::MaxSplits('=', 1));
    if (parts.first == "seed" && absl::SimpleAtoi(parts.second, &seed)) continue;
    const auto* const known = std::find(std::begin(kNames), std::end(kNames), parts.first);
    if (known == std::end(kNames)) return Unknown(parts.first);
    std::vector<Failure>& chain = failures[static_cast<size_t>(known - kNames)];
    for (const absl::string_view term : absl::StrSplit(parts.second, "->")) {
      const absl::StatusOr<Failure> failure = ParseFailure(term);
      if (!failure.ok()) return Annotate(failure.status(), absl::StrCat("fail point ", entry));
      chain.push_back(*failure);
    }
  }
  Armed& armed = TheArmed();
  MutexLock lock(&armed.mu);
  armed.failures = failures;
  armed.rng = Rng(seed, "fail-points");
  internal::fail_points_armed = std::any_of(failures.begin(), failures.end(),
                                            [](const auto& chain) { return !chain.empty(); });
  return absl::OkStatus();
}

absl::Status internal::FailArmed(FailPoint point, int64_t sleeps) {
  const std::optional<Failure> failure = Draw(point);
  if (!failure.has_value()) return absl::OkStatus();
  if (failure->sleep > absl::ZeroDuration()) {
    Monitor nobody;
    MutexLock lock(&nobody.mu);
    RealClock().Await(
        nobody, [] { return false; }, RealClock().Now() + sleeps * failure->sleep);
  }
  if (failure->code == absl::StatusCode::kOk) return absl::OkStatus();
  return absl::Status(failure->code, absl::StrCat("fail point ", kNames[PlaceOf(point)]));
}

absl::Duration ShiftAt(FailPoint point) {
  if (!internal::fail_points_armed) return absl::ZeroDuration();
  const std::optional<Failure> failure = Draw(point);
  return failure.has_value() ? failure->shift : absl::ZeroDuration();
}

}  // namespace gg
