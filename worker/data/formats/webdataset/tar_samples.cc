// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/tar_samples.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/first_names.h"
#include "worker/data/formats/found_data.h"

namespace gg {
namespace {

// Hidden, or what the webdataset package takes for metadata: __name__ at the top.
bool IsHiddenMember(absl::string_view path) {
  const absl::string_view top = path.substr(0, path.find('/'));
  if (top.size() >= 4 && absl::StartsWith(top, "__") && absl::EndsWith(top, "__")) return true;
  for (const absl::string_view part : absl::StrSplit(path, '/', absl::SkipEmpty())) {
    if (part != "." && part != ".." && IsHiddenName(part)) return true;
  }
  return false;
}

// The label as text; "" for a value that is neither a number nor a string.
std::optional<std::string> LabelInJson(absl::string_view text) {
  const auto json = nlohmann::json::parse(text.begin(), text.end(), nullptr, false);
  std::optional<std::string> label;
  for (const char* key : {"label", "cls", "class", "class_id"}) {
    const auto value = json.find(key);
    if (value == json.end()) continue;
    if (value->is_number()) return value->dump();
    // "label" may be a name that has its number under another key.
    if (label.value_or("").empty()) label = value->is_string() ? value->get<std::string>() : "";
  }
  return label;
}

std::optional<int32_t> ParseLabel(absl::string_view text) {
  absl::ConsumePrefix(&text, "\xEF\xBB\xBF");
  double value = 0;
  if (!absl::SimpleAtod(text, &value) || value != std::floor(value) || value < 0 ||
      value > kMaxShardLabel) {
    return std::nullopt;
  }
  return static_cast<int32_t>(value);
}

// "" unless there was a choice.
std::string MemberChoice(absl::string_view kind, absl::Span<const std::string> members) {
  if (members.size() < 2) return "";
  return absl::StrCat("a sample has several ", kind, ": ", members.front(), " is used, and not ",
                      FirstNames(members.subspan(1), 4));
}

}  // namespace

TarSamples::LabelSource TarSamples::SourceOf(absl::string_view extension) {
  if (extension == "cls" || extension == "cls.txt" || extension == "label") {
    return LabelSource::kClassFile;
  }
  if (absl::EndsWith(extension, ".cls")) return LabelSource::kNamedClassFile;
  if (extension == "json") return LabelSource::kJson;
  return extension == "txt" ? LabelSource::kText : LabelSource::kNone;
}

bool TarSamples::OnMember(const TarMember& member) {
  const absl::string_view name = member.name;
  if (IsHiddenMember(name)) return false;
  const size_t base = name.rfind('/') + 1, dot = name.find('.', base);
  if (dot == absl::string_view::npos) {
    content_.skipped.push_back({member.name, "its name has no extension"});
    return false;
  }
  const std::string extension = absl::AsciiStrToLower(name.substr(dot + 1));
  if (name.substr(0, dot) != group_.key || group_.extensions.contains(extension)) {
    CloseGroup();
    group_.key = std::string(name.substr(0, dot));
    group_.first_name = member.name;
  }
  group_.extensions.insert(extension);
  if (!member.regular) {
    group_.has_link = true;
    return false;
  }
  if (HasImageExtension(name)) {
    const bool plain = !absl::StrContains(extension, '.');
    if (!group_.image.has_value() || (plain && !group_.plain_image)) {
      group_.image = member;
      group_.plain_image = plain;
      group_.images.clear();
    }
    if (plain == group_.plain_image) group_.images.push_back(member.name);
    content_.has_nested_images |= absl::StrContains(absl::StripPrefix(name, "./"), '/');
    return false;
  }
  awaited_ = SourceOf(extension);
  if (awaited_ <= std::min(group_.source, LabelSource::kNamedClassFile)) {
    if (awaited_ < group_.source) group_.labels.clear();
    group_.labels.push_back(member.name);
  }
  return awaited_ < group_.source;
}

void TarSamples::OnContent(absl::string_view content) {
  std::optional<std::string> label =
      awaited_ == LabelSource::kJson ? LabelInJson(content) : std::string(content);
  if (!label.has_value()) return;
  group_.source = awaited_;
  group_.label = *std::move(label);
  // Text without an image may be an archive's README.txt; CloseGroup sees to the others.
  content_.has_labels |= awaited_ != LabelSource::kText || ParseLabel(group_.label).has_value();
}

void TarSamples::CloseGroup() {
  Group group = std::exchange(group_, {});
  if (group.extensions.empty()) return;
  const auto skip = [&](std::string reason) {
    content_.skipped.push_back(
        {group.image.has_value() ? group.image->name : group.first_name, std::move(reason)});
  };
  if (group.has_link && (!group.image.has_value() || group.source == LabelSource::kNone)) {
    return skip("a member is a link or a sparse file (tar has --dereference --hard-dereference)");
  }
  if (!group.image.has_value()) return skip("the sample has no JPEG, PNG or WebP member");
  if (group.source == LabelSource::kNone) return skip("the sample has no label");
  content_.has_labels = true;
  if (group.image->size > kMaxRecordBytes) {
    return skip(absl::StrCat("the image is larger than ", kMaxRecordBytes >> 20, " MiB"));
  }
  const std::optional<int32_t> label = ParseLabel(group.label);
  if (!label.has_value()) {
    return skip(absl::StrCat("the label \"", absl::StripAsciiWhitespace(group.label).substr(0, 40),
                             "\" is not an integer from 0 to ", kMaxShardLabel));
  }
  if (content_.ambiguity.empty()) content_.ambiguity = MemberChoice("images", group.images);
  if (content_.ambiguity.empty()) content_.ambiguity = MemberChoice("labels", group.labels);
  content_.samples.push_back({*std::move(group.image), *label});
}

ShardContent TarSamples::Take() {
  CloseGroup();
  return std::move(content_);
}

}  // namespace gg
