// SPDX-License-Identifier: Apache-2.0
#include "core/spec/data_rules.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "core/spec/limits.h"
#include "core/spec/schema.h"

namespace gg {
namespace {

constexpr absl::string_view kShape = "spec.data.shape";
// One sample of a synthetic set: 64 MiB of pixels.
constexpr int64_t kMostSampleValues = int64_t{1} << 26;

using Errors = std::vector<FieldError>;

void CheckSyntheticSize(const DataSpec& data, Errors& errors) {
  const double sample = static_cast<double>(data.shape[0] * data.shape[1] * data.shape[2]);
  const std::pair<const char*, int64_t> counts[] = {{"spec.data.train_samples", data.train_samples},
                                                    {"spec.data.test_samples", data.test_samples},
                                                    {"spec.data.classes", data.classes}};
  for (const auto& [path, count] : counts) {
    const double bytes = sample * static_cast<double>(count);
    if (bytes <= limits::kMostSyntheticBytes) continue;
    errors.push_back({path,
                      absl::StrCat(count, " images of ", sample, " bytes take ", limits::GiB(bytes),
                                   " of memory, at most ", limits::GiB(limits::kMostSyntheticBytes),
                                   " are possible"),
                      "lower it, or make spec.data.shape smaller"});
  }
}

void CheckShape(const DataSpec& data, Errors& errors) {
  const std::string path(kShape);
  if (data.shape.size() != 3) {
    errors.push_back(
        {path,
         absl::StrCat("needs three values (channels, height, width), got ", data.shape.size()),
         "for example [1, 28, 28]"});
    return;
  }
  const Range& range = FindField(kShape)->range;
  if (!std::all_of(data.shape.begin(), data.shape.end(),
                   [&](int64_t side) { return range.ContainsWhole(side); })) {
    return;  // said already, and a product of such numbers says nothing
  }
  if (data.shape[0] * data.shape[1] * data.shape[2] > kMostSampleValues) {
    errors.push_back(
        {path, absl::StrCat("one sample may have at most ", kMostSampleValues, " values"), ""});
    return;
  }
  CheckSyntheticSize(data, errors);
}

// Each worker must own a sample; 0 stands for "all", which only the files can tell.
void CheckEnoughSamples(const char* path, int64_t samples, int64_t workers, Errors& errors) {
  const bool known = FindField("spec.workers.max")->range.ContainsWhole(workers);
  if (samples <= 0 || samples >= workers || !known) return;
  errors.push_back({path,
                    absl::StrCat("each worker needs at least one sample, got ", samples,
                                 " for up to ", workers, " workers"),
                    ""});
}

}  // namespace

std::vector<FieldError> DataErrors(const JobSpec& spec) {
  Errors errors;
  const DataSpec& data = spec.data;
  if (!limits::IsPath(data.path)) {
    errors.push_back({"spec.data.path",
                      absl::StrCat("must be a path of at most ", limits::kMostPathBytes, " bytes"),
                      ""});
  }
  const std::vector<absl::string_view>& formats = FindField("spec.data.format")->choices;
  if (std::find(formats.begin(), formats.end(), data.format) == formats.end()) {
    return errors;  // what else is needed depends on it
  }
  CheckEnoughSamples("spec.data.limit_train", data.limit_train, spec.workers.max, errors);
  if (data.format == "synthetic") {
    CheckShape(data, errors);
    CheckEnoughSamples("spec.data.train_samples", data.train_samples, spec.workers.max, errors);
  } else if (data.path.empty()) {
    errors.push_back(
        {"spec.data.path", absl::StrCat("is required for format ", data.format),
         "name the directory that holds the files, or set spec.data.format to synthetic"});
  }
  return errors;
}

}  // namespace gg
