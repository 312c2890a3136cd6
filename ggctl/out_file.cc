// SPDX-License-Identifier: Apache-2.0
#include "ggctl/out_file.h"

#include "model/file.h"

namespace gg {
namespace {

absl::Status OfThisMachine(const absl::Status& status) {
  return absl::IsUnavailable(status) ? absl::UnknownError(status.message()) : status;
}

}  // namespace

absl::Status CheckOutFile(const std::string& path) {
  return OfThisMachine(model::CheckWritable(path, 1));
}

absl::Status WriteOutFile(const std::string& path, absl::string_view content) {
  return OfThisMachine(model::WriteFile(path, content));
}

absl::Status FillPrivateOutFile(const std::string& path,
                                absl::FunctionRef<absl::Status(model::AppendToFile)> fill) {
  absl::Status filled;
  const absl::Status written = model::FillFile(path, 0600, [&](model::AppendToFile append) {
    filled = fill([&](absl::string_view part) { return OfThisMachine(append(part)); });
    return filled;
  });
  return filled.ok() ? OfThisMachine(written) : filled;
}

}  // namespace gg
