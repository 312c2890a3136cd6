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

TarSamples::LabelSource TarSamples::SourceOf(absl::string_view name, size_t dot) {
  const std::string extension = absl::AsciiStrToLower(name.substr(dot + 1));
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
  if (name.substr(0, dot) != key_ || extensions_.contains(extension)) {
    CloseGroup();
    key_ = std::string(name.substr(0, dot));
  }
  const bool labelled =
      extensions_.contains("cls") && !absl::StrContains(extension, '.') &&
      std::any_of(group_.begin(), group_.end(), [](const Member& m) { return m.label; });
  extensions_.insert(extension);
  group_.push_back({member, std::nullopt});
  content_.has_nested_images |= member.regular && HasImageExtension(name) &&
                                absl::StrContains(absl::StripPrefix(name, "./"), '/');
  return !labelled && SourceOf(name, name.rfind('.')) != LabelSource::kNone;
}

void TarSamples::OnContent(absl::string_view content) {
  constexpr size_t kMaxLabelBytes = 256;
  Member& member = group_.back();
  const LabelSource source = SourceOf(member.file.name, member.file.name.rfind('.'));
  member.label = source == LabelSource::kJson ? LabelInJson(content) : std::string(content);
  if (!member.label.has_value()) return;
  member.label = std::string(absl::StripAsciiWhitespace(*member.label).substr(0, kMaxLabelBytes));
  // Text without an image may be an archive's README.txt; AddSample sees to the others.
  content_.has_labels |= source != LabelSource::kText || ParseLabel(*member.label).has_value();
}

void TarSamples::AddSample(absl::Span<const Member> members, size_t dot, ShardContent& content) {
  const TarMember* image = nullptr;
  const std::string* text = nullptr;
  LabelSource source = LabelSource::kNone;
  bool plain_image = false, has_link = false;  // "jpg" wins over "seg.png"
  std::vector<std::string> images, labels;     // the member that is used, then its equals
  for (const auto& [file, label] : members) {
    if (!file.regular) {
      has_link = true;
    } else if (HasImageExtension(file.name)) {
      const bool plain = file.name.rfind('.') == dot;
      if (image == nullptr || (plain && !plain_image)) {
        image = &file;
        plain_image = plain;
        images.clear();
      }
      if (plain == plain_image) images.push_back(file.name);
    } else {
      const LabelSource own = SourceOf(file.name, dot);
      if (own < source && label.has_value()) {
        source = own;
        text = &*label;
        labels.clear();
      }
      if (own == source && own <= LabelSource::kNamedClassFile) labels.push_back(file.name);
    }
  }
  const auto skip = [&](std::string reason) {
    content.skipped.push_back(
        {(image != nullptr ? *image : members[0].file).name, std::move(reason)});
  };
  if (has_link && (image == nullptr || text == nullptr)) {
    return skip("a member is a link or a sparse file (tar has --dereference --hard-dereference)");
  }
  if (image == nullptr) return skip("the sample has no readable image");
  if (text == nullptr) return skip("the sample has no label");
  content.has_labels = true;
  if (image->size > kMaxRecordBytes) {
    return skip(absl::StrCat("the image is larger than ", kMaxRecordBytes >> 20, " MiB"));
  }
  const std::optional<int32_t> label = ParseLabel(*text);
  if (!label.has_value()) {
    return skip(absl::StrCat("the label \"", text->substr(0, 40), "\" is not an integer from 0 to ",
                             kMaxShardLabel));
  }
  if (content.ambiguity.empty()) content.ambiguity = MemberChoice("images", images);
  if (content.ambiguity.empty()) content.ambiguity = MemberChoice("labels", labels);
  content.samples.push_back({*image, *label});
}

void TarSamples::CloseGroup() {
  const std::vector<Member> group = std::exchange(group_, {});
  extensions_.clear();
  if (group.empty()) return;
  const auto stem = [](const Member& m) {
    return absl::string_view(m.file.name).substr(0, m.file.name.rfind('.'));
  };
  const auto add_by_last_dot = [&](ShardContent& content) {
    for (auto first = group.begin(), end = first; first != group.end(); first = end) {
      end = std::find_if(first, group.end(),
                         [&](const Member& m) { return stem(m) != stem(*first); });
      AddSample({&*first, static_cast<size_t>(end - first)}, stem(*first).size(), content);
    }
  };
  const auto plain =
      std::count_if(group.begin(), group.end(), [&](const Member& m) { return stem(m) == key_; });
  ShardContent trial;
  if (plain < std::ssize(group)) add_by_last_dot(trial);
  // Beside 0.png and 0.cls, 0.left.png is another view, and 0.1.png with 0.1.cls another sample.
  const auto stands_alone = [&](const ShardContent::Sample& sample) {
    return plain == 0 ||
           sample.image.name.find_first_of("0123456789", key_.size()) != std::string::npos;
  };
  if (std::ranges::any_of(trial.samples, stands_alone)) return add_by_last_dot(content_);
  AddSample(group, key_.size(), content_);
}

ShardContent TarSamples::Take() {
  CloseGroup();
  return std::move(content_);
}

}  // namespace gg
