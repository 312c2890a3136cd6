// SPDX-License-Identifier: Apache-2.0
#include "security/grpc/gate.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/revocation.h"
#include "security/access.h"
#include "security/grpc/tls.h"

namespace gg {
namespace {

constexpr size_t kMostBudgets = 10'000;

absl::string_view Find(const grpc::AuthMetadataProcessor::InputMetadata& metadata,
                       const char* key) {
  const auto found = metadata.find(key);
  return found == metadata.end() ? absl::string_view()
                                 : absl::string_view(found->second.data(), found->second.size());
}

// gRPC's header: at most eight digits and a unit.
absl::Duration ParseTimeout(absl::string_view text) {
  int64_t count = 0;
  if (text.size() < 2 || !absl::SimpleAtoi(text.substr(0, text.size() - 1), &count)) {
    return absl::InfiniteDuration();
  }
  switch (text.back()) {
    case 'H':
      return absl::Hours(count);
    case 'M':
      return absl::Minutes(count);
    case 'S':
      return absl::Seconds(count);
    case 'm':
      return absl::Milliseconds(count);
    case 'u':
      return absl::Microseconds(count);
    case 'n':
      return absl::Nanoseconds(count);
    default:
      return absl::InfiniteDuration();
  }
}

}  // namespace

grpc::Status Gate::Process(const InputMetadata& metadata, grpc::AuthContext* context,
                           OutputMetadata*, OutputMetadata*) {
  const absl::StatusOr<Certificate> caller = CallerOf(*context);
  const absl::Status status =
      caller.ok() ? Admit(*caller, Find(metadata, ":path"),
                          ParseTimeout(Find(metadata, "grpc-timeout")), RealClock().Now())
                  : caller.status();
  return grpc::Status(static_cast<grpc::StatusCode>(status.code()), std::string(status.message()));
}

absl::Status Gate::Admit(const Certificate& caller, absl::string_view method,
                         absl::Duration timeout, absl::Time now) {
  if (options_.is_revoked && options_.is_revoked(caller.Subject()))
    return RevokedError(caller.Subject());
  if (absl::Status status = MayCall(caller, method); !status.ok()) return status;
  const MethodRule* const rule = FindRule(method);
  if (rule == nullptr || !rule->is_request) return absl::OkStatus();
  if (timeout > options_.longest_request) {
    return absl::InvalidArgumentError(absl::StrCat("this call needs a deadline, at most ",
                                                   absl::FormatDuration(options_.longest_request),
                                                   " away"));
  }
  if (Spend(caller.name, now)) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat(caller.name, " makes more than ", options_.requests_per_second,
                   " requests per second: wait a moment, and watch a job instead of polling it"));
}

size_t Gate::counted_callers() {
  MutexLock lock(&mu_);
  return budgets_.size();
}

bool Gate::Spend(const std::string& caller, absl::Time now) {
  MutexLock lock(&mu_);
  const auto left = [&](const Budget& budget) {
    const double seconds = std::max(0.0, absl::ToDoubleSeconds(now - budget.as_of));
    return std::min(options_.burst, budget.left + seconds * options_.requests_per_second);
  };
  if (budgets_.size() >= kMostBudgets) {
    std::erase_if(budgets_,
                  [&](const auto& entry) { return left(entry.second) >= options_.burst; });
  }
  Budget& budget = budgets_.try_emplace(caller, Budget{options_.burst, now}).first->second;
  budget = {left(budget), now};
  if (budget.left < 1) return false;
  budget.left -= 1;
  return true;
}

}  // namespace gg
