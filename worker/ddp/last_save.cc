// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/last_save.h"

#include <algorithm>

#include "absl/strings/ascii.h"

namespace gg {

SaveForms::Shape SaveForms::ShapeOf(const FileTree& tree) {
  Shape shape;
  for (const auto& [path, stamp] : tree) {
    std::string name;
    for (const char c : path) {
      if (!absl::ascii_isdigit(c)) {
        name += c;
      } else if (!name.ends_with('#')) {
        name += '#';
      }
    }
    Files& files = shape[name];
    ++files.count;
    files.min_bytes = std::min(files.min_bytes, stamp.bytes);
  }
  return shape;
}

void SaveForms::Learn(const FileTree& written, size_t max_count) {
  constexpr size_t kMaxShapes = 8;
  if (written.empty()) return;
  if (shapes_.size() == kMaxShapes) shapes_.erase(shapes_.begin());
  for (auto& [name, files] : shapes_.emplace_back(ShapeOf(written)))
    files.count = std::min(files.count, max_count);
}

SaveForm SaveForms::Classify(const FileTree& whole, const FileTree& tree, bool settled) const {
  if (tree == whole) return SaveForm::kNone;
  Shape shape = ShapeOf(WrittenSince(whole, tree));
  const auto is_known = [&](const std::string& name) {
    return std::ranges::any_of(shapes_, [&](const Shape& known) { return known.contains(name); });
  };
  std::erase_if(shape, [&](const auto& files) { return !is_known(files.first); });
  if (shape.empty()) return WrittenSince(tree, whole).empty() ? SaveForm::kNew : SaveForm::kPartial;

  const auto matches = [&](const auto& now, const auto& then) {
    const uint64_t slack = settled ? then.second.min_bytes / 100 + 16 : 0;
    // Several saves since the last whole one give a multiple.
    return now.first == then.first && now.second.count % then.second.count == 0 &&
           now.second.min_bytes + slack >= then.second.min_bytes &&
           (now.second.min_bytes > 0 || then.second.min_bytes == 0);
  };
  const auto is_repeated = [&](const Shape& known) {
    if (!std::ranges::equal(shape, known, matches)) return false;
    const size_t saves = shape.begin()->second.count / known.begin()->second.count;
    return std::ranges::all_of(shape, [&](const auto& files) {
      return files.second.count == saves * known.at(files.first).count;
    });
  };
  return std::ranges::any_of(shapes_, is_repeated) ? SaveForm::kUsual : SaveForm::kPartial;
}

bool IsDoubtful(SaveForm form, ProgramEnd end, bool settled, bool had_writer) {
  if (form == SaveForm::kNone || end == ProgramEnd::kOrderly) return false;
  if (form == SaveForm::kPartial) return true;
  return end == ProgramEnd::kKilled && (had_writer || (form == SaveForm::kNew && !settled));
}

}  // namespace gg
