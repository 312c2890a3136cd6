// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/table/image_names.h"

#include <algorithm>
#include <fstream>
#include <functional>
#include <iterator>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/name_words.h"

namespace gg {
namespace {

absl::string_view WithoutExtension(absl::string_view path) {
  return HasImageExtension(path) ? path.substr(0, path.rfind('.')) : path;
}

// The last `count` components of `path`, the last first.
std::vector<absl::string_view> LastComponents(absl::string_view path, size_t count) {
  std::vector<absl::string_view> parts;
  for (path = WithoutExtension(path); !path.empty() && parts.size() < count;) {
    const size_t begin = path.find_last_of("/\\") + 1;
    const absl::string_view part = path.substr(begin);
    if (!part.empty() && part != "." && part != "..") parts.push_back(part);
    path = path.substr(0, begin - (begin > 0));
  }
  return parts;
}

uint64_t HashOfComponents(const std::vector<absl::string_view>& parts) {
  std::string key;
  for (absl::string_view part : parts) {
    if (IsDigits(absl::StripSuffix(part, ".0"))) absl::ConsumeSuffix(&part, ".0");  // by pandas
    if (IsDigits(part)) part.remove_prefix(std::min(part.find_first_not_of('0'), part.size() - 1));
    absl::StrAppend(&key, part, "/");
  }
  absl::AsciiStrToLower(&key);
  return std::hash<std::string>()(key);
}

bool HaveEqualContent(const std::string& a, const std::string& b) {
  if (!HasImageContent(a) || !HasImageContent(b)) return false;  // a pipe would block
  using Bytes = std::istreambuf_iterator<char>;
  std::ifstream first(a), second(b);
  return std::equal(Bytes(first), Bytes(), Bytes(second), Bytes());
}

}  // namespace

ImageNames::ImageNames(std::vector<NamedImage> images) : images_(std::move(images)) {
  for (const NamedImage& image : images_) {
    parents_.emplace(BaseName(DirectoryOf(image.path)));
    if (image.split != SplitWord::kNone) splits_.insert(image.split);
  }
}

absl::Span<const ImageNames::Key> ImageNames::Matches(absl::string_view cell) {
  for (auto parts = LastComponents(cell, kMaxComponents); !parts.empty(); parts.pop_back()) {
    std::vector<Key>& keys = keys_[parts.size() - 1];
    if (keys.empty()) {
      for (size_t i = 0; i < size(); ++i) {
        keys.emplace_back(HashOfComponents(LastComponents(images_[i].path, parts.size())), i);
      }
      absl::c_sort(keys);
    }
    const uint64_t hash = HashOfComponents(parts);
    const auto first = absl::c_lower_bound(keys, Key(hash, 0));
    const auto count = absl::c_lower_bound(keys, Key(hash, size())) - first;
    if (count > 0) return {&*first, static_cast<size_t>(count)};
    // A missing cat/1.jpg is not dog/1.jpg, nor is test/1.jpg train/1.jpg.
    if (parts.size() == 2 && parents_.contains(std::string(parts.back()))) break;
    if (!splits_.empty() && SplitNamed(parts.back()) && IsStorageName(parts.back())) break;
  }
  return {};
}

std::vector<size_t> ImageNames::Find(absl::string_view cell, const CellContext& context) {
  const std::string name = absl::StrReplaceAll(absl::StripPrefix(cell, "./"), {{"\\", "/"}});
  absl::Span<const Key> matches = Matches(name);
  if (matches.size() > 1 && parents_.contains(std::string(context.label))) {
    if (const auto own = Matches(PathIn(context.label, name)); !own.empty()) matches = own;
  }
  // Splits often number their files alike.
  const bool own_split_only = splits_.contains(context.split) && !SplitNamed(DirectoryOf(name));
  std::vector<size_t> found;
  for (const auto& [hash, i] : matches) {
    const SplitWord split = images_[i].split;
    if (!own_split_only || split == context.split || split == SplitWord::kNone) found.push_back(i);
  }
  const auto prefer = [&](const auto& wanted) {
    const auto other = [&](size_t i) { return !wanted(images_[i]); };
    if (found.size() > 1 && !absl::c_all_of(found, other)) std::erase_if(found, other);
  };
  prefer([&](const NamedImage& image) { return image.path == PathIn(context.directory, name); });
  prefer([&](const NamedImage& image) {
    const std::string ending = PathIn("", absl::StripPrefix(name, "/"));
    return absl::EndsWith(image.path, ending) ||
           absl::EndsWith(WithoutExtension(image.path), ending);
  });
  prefer([&](const NamedImage& image) { return !IsMaskName(BaseName(DirectoryOf(image.path))); });
  prefer([&](const NamedImage& image) { return IsWithin(image.path, context.directory); });
  if (context.split != SplitWord::kNone) {
    prefer([&](const NamedImage& image) { return image.split == context.split; });
    // Validation lists name images of the training directory.
    prefer([&](const NamedImage& image) { return image.split == SplitWord::kTrain; });
  }
  while (found.size() > 1 && images_[found[0]].split == images_[found.back()].split &&
         HaveEqualContent(images_[found[0]].path, images_[found.back()].path)) {
    found.pop_back();
  }
  return found;
}

}  // namespace gg
