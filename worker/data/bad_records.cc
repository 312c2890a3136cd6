// SPDX-License-Identifier: Apache-2.0
#include "worker/data/bad_records.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "core/log_text.h"
#include "core/utf8.h"

namespace gg {

absl::Status BadRecords::Report(const std::string& name, absl::string_view reason) {
  // File names are any bytes, and this text goes into protocol messages and onto terminals.
  std::string text = LogLineOf(ValidUtf8(absl::StrCat(name, ": ", reason)));
  if (!skip_) {
    return absl::DataLossError(
        absl::StrCat(text, "; fix or remove it, or set spec.data.bad_records to skip"));
  }
  MutexLock lock(&mu_);
  if (names_.contains(name)) return absl::OkStatus();
  if (static_cast<int64_t>(names_.size()) >= limit_) {
    return absl::DataLossError(
        absl::StrCat(text, "; this worker has already skipped ", limit_,
                     " bad records: list them with `ggctl data inspect --all`, or raise "
                     "spec.data.max_bad_records"));
  }
  names_.insert(name);
  new_.push_back(std::move(text));
  return absl::OkStatus();
}

std::vector<std::string> BadRecords::TakeNew() {
  MutexLock lock(&mu_);
  return std::exchange(new_, {});
}

}  // namespace gg
