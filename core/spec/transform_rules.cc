// SPDX-License-Identifier: Apache-2.0
#include "core/spec/transform_rules.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "core/spec/schema.h"
#include "core/spec/transforms.h"

namespace gg {
namespace {

using Size = std::vector<int64_t>;

constexpr std::pair<const char*, Size TransformSpec::*> kSizeFields[] = {
    {"resize", &TransformSpec::resize},
    {"center_crop", &TransformSpec::center_crop},
    {"random_resized_crop", &TransformSpec::random_resized_crop},
    {"random_crop", &TransformSpec::random_crop}};

std::string TransformPath(absl::string_view name) {
  return absl::StrCat("spec.data.transform.", name);
}

std::string SizeText(const Size& size) {
  return absl::StrCat(size.front(), "x", size.back());
}

const Size& RandomCropOf(const TransformSpec& t) {
  return t.random_crop.empty() ? t.random_resized_crop : t.random_crop;
}

void CheckCrops(const DataSpec& data, std::vector<FieldError>& errors) {
  for (const auto& [name, member] : kSizeFields) {
    const size_t count = (data.transform.*member).size();
    if (count <= 2) continue;
    errors.push_back({TransformPath(name),
                      absl::StrCat("needs one value, or height and width, got ", count, " values"),
                      "for example 224 or [224, 224]"});
  }
  if (!SizesAreValid(data.transform)) return;
  const TransformSpec t = WithPreset(data).transform;
  const Size& random = RandomCropOf(t);
  if (!t.random_crop.empty() && !t.random_resized_crop.empty()) {
    errors.push_back({TransformPath("random_crop"), "cannot be combined with random_resized_crop",
                      "remove one of the two"});
  } else if (!random.empty() && !t.center_crop.empty() &&
             SizeText(random) != SizeText(t.center_crop)) {
    errors.push_back({TransformPath("center_crop"),
                      absl::StrCat("test images would be ", SizeText(t.center_crop),
                                   " and training images ", SizeText(random)),
                      "give both crops the same size, or remove center_crop"});
  }
  if (t.padding.size() > 1) {
    errors.push_back({TransformPath("padding"),
                      absl::StrCat("needs one value for all sides, got ", t.padding.size()),
                      "for example 4"});
  } else if (!t.padding.empty() && t.padding[0] > 0 && t.random_crop.empty()) {
    errors.push_back({TransformPath("padding"), "needs random_crop",
                      "set random_crop to the size of the images, or remove padding"});
  }
}

void CheckInterval(absl::string_view name, const std::vector<double>& values,
                   std::vector<FieldError>& errors) {
  if (values.size() == 2 && values[0] <= values[1]) return;
  errors.push_back({TransformPath(name),
                    absl::StrCat("needs two values, the smaller first, got ", ValueToText(values)),
                    ""});
}

void CheckColorJitter(const std::vector<double>& jitter, std::vector<FieldError>& errors) {
  if (!jitter.empty() && jitter.size() != 3 && jitter.size() != 4) {
    errors.push_back({TransformPath("color_jitter"),
                      absl::StrCat("needs three or four values (brightness, contrast, saturation, "
                                   "hue), got ",
                                   jitter.size()),
                      "for example [0.4, 0.4, 0.4]"});
  } else if (jitter.size() == 4 && jitter[3] > 0.5) {
    errors.push_back({TransformPath("color_jitter"),
                      absl::StrCat("hue must be at most 0.5, got ", ValueToText(jitter[3])),
                      "for example [0.4, 0.4, 0.4, 0.1]"});
  }
}

void CheckStatistics(const DataSpec& given, std::vector<FieldError>& errors) {
  const DataSpec data = WithPreset(given);
  const size_t means = data.mean.size(), stddevs = data.stddev.size();
  for (const auto& [path, count] :
       {std::pair("spec.data.mean", means), std::pair("spec.data.stddev", stddevs)}) {
    if (count == 0) {
      errors.push_back({path, "needs one value, or one per channel, got none", ""});
    } else if (count > 1 && data.transform.grayscale) {
      errors.push_back({path,
                        absl::StrCat("has ", count, " values, but grayscale gives one channel"),
                        "give one value"});
    }
  }
  if (means <= 1 || stddevs <= 1 || means == stddevs || data.transform.grayscale) return;
  // Blame the field that the user set, not the preset's.
  errors.push_back({given.stddev.size() > 1 ? "spec.data.stddev" : "spec.data.mean",
                    absl::StrCat("mean has ", means, " values and stddev has ", stddevs),
                    "give each one value, or one per channel"});
}

}  // namespace

bool SizesAreValid(const TransformSpec& transform) {
  const auto in_range = [](int64_t side) { return side >= 1 && side <= kMaxTransformSide; };
  return std::ranges::all_of(kSizeFields, [&](const auto& field) {
    const Size& size = transform.*field.second;
    return size.size() <= 2 && std::ranges::all_of(size, in_range);
  });
}

std::vector<FieldError> TransformErrors(const JobSpec& spec) {
  std::vector<FieldError> errors;
  CheckStatistics(spec.data, errors);
  CheckCrops(spec.data, errors);
  CheckInterval("crop_scale", spec.data.transform.crop_scale, errors);
  CheckInterval("crop_ratio", spec.data.transform.crop_ratio, errors);
  CheckColorJitter(spec.data.transform.color_jitter, errors);
  return errors;
}

std::vector<FieldError> TransformWarnings(const JobSpec& spec, const FieldPaths& written) {
  std::vector<FieldError> warnings;
  if (!SizesAreValid(spec.data.transform)) return warnings;
  JobSpec filled = spec;
  filled.data = WithPreset(spec.data);
  for (const char* path : {"spec.data.mean", "spec.data.stddev"}) {
    const Field& field = *FindField(path);
    const FieldValue used = GetField(field, filled);
    if (!written.contains(path) || used == GetField(field, spec)) continue;
    warnings.push_back({path,
                        absl::StrCat("is the default, so preset ", spec.data.transform.preset,
                                     " replaces it with ", ValueToText(used)),
                        "remove it, or write the transforms without a preset"});
  }
  const TransformSpec& t = filled.data.transform;
  for (const char* name : {"crop_scale", "crop_ratio"}) {
    const Field& field = *FindField(TransformPath(name));
    if (!t.random_resized_crop.empty() || GetField(field, spec) == DefaultValue(field)) continue;
    warnings.push_back({TransformPath(name), "has no effect without random_resized_crop",
                        "set random_resized_crop, or remove it"});
  }
  const Size& crop = t.center_crop.empty() ? RandomCropOf(t) : t.center_crop;
  if (!t.resize.empty() && !crop.empty()) {
    // One value is the shorter side, which may meet either side of the crop.
    const bool smaller = t.resize.size() == 1
                             ? t.resize[0] < std::min(crop.front(), crop.back())
                             : t.resize[0] < crop.front() || t.resize[1] < crop.back();
    if (smaller) {
      warnings.push_back({TransformPath("resize"),
                          absl::StrCat("makes images smaller than the crop of ", SizeText(crop)),
                          "raise it, or set a smaller crop"});
    }
  }
  return warnings;
}

}  // namespace gg
