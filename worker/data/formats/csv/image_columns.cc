// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/image_columns.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/match.h"
#include "core/status.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/csv/column_profile.h"
#include "worker/data/formats/csv/sheet.h"
#include "worker/data/formats/table/table_layout.h"

namespace gg {
namespace {

constexpr uint64_t kGlancedTableBytes = 256 << 10;
// A text that comes so often is a category, and not the name of an image.
constexpr int64_t kMinCategoryRepeats = 4;

absl::StatusOr<std::string> FirstLinesOf(const std::string& path, const std::string& encoding) {
  GG_ASSIGN_OR_RETURN(const auto file, DataFile::Open(path));
  std::string bytes(std::min(file->size(), kGlancedTableBytes), '\0');
  GG_RETURN_IF_ERROR(file->ReadAt(0, {reinterpret_cast<uint8_t*>(bytes.data()), bytes.size()}));
  absl::StatusOr<std::string> text = DecodeTableText(bytes, encoding);
  if (file->size() == bytes.size()) return text;
  // The bytes may end inside a character.
  for (size_t cut = 1; !text.ok() && cut < 4; ++cut)
    text = DecodeTableText(bytes.substr(0, bytes.size() - cut), encoding);
  if (text.ok()) text->resize(text->rfind('\n') + 1);
  return text;
}

absl::StatusOr<bool> FindImageColumn(const std::string& path, const std::string& text) {
  GG_ASSIGN_OR_RETURN(const Sheet sheet, Sheet::Parse({.path = path}, text));
  GG_ASSIGN_OR_RETURN(const std::vector<ColumnProfile> profiles, ProfileColumns(sheet, {}));
  std::vector<std::set<std::string>> texts(profiles.size());
  std::set<std::string> first_cells;
  GG_RETURN_IF_ERROR(sheet.ForEachRow([&](const TableRow& row) {
    first_cells.emplace(row[0]);
    for (size_t c = 0; c < row.cells.size(); ++c) {
      if (profiles[c].texts > 0) texts[c].insert(row.cells[c]);
    }
    return absl::OkStatus();
  }));
  // Whole numbers that repeat beside fractions are a feature, such as an age.
  const auto has_fractions = [](const ColumnProfile& column) { return !column.whole; };
  const bool starts_with_feature =
      std::ssize(first_cells) < profiles[0].numbers && std::ranges::any_of(profiles, has_fractions);
  for (size_t c = 0; c < profiles.size(); ++c) {
    const ColumnProfile& column = profiles[c];
    const bool named =
        sheet.has_header() ? IsFileHeader(sheet.names()[c]) : c == 0 && !starts_with_feature;
    if (named && (column.texts > 0 || column.whole)) return true;
    if (HasImageExtension(column.text.text) || absl::StrContains(column.text.text, '/') ||
        kMinCategoryRepeats * std::ssize(texts[c]) > column.texts) {
      return true;
    }
  }
  return false;
}

}  // namespace

bool MayHaveImageColumn(const std::string& path, const std::string& encoding) {
  const absl::StatusOr<std::string> text = FirstLinesOf(path, encoding);
  return text.ok() && FindImageColumn(path, *text).value_or(true);
}

}  // namespace gg
