// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/stored_table.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/hasher.h"
#include "core/status.h"
#include "worker/data/formats/label_lists.h"

namespace gg {
namespace {

// Change it with the rules of this directory, so that cached tables are made again.
constexpr absl::string_view kSheetRulesVersion = "2";

// The closing note of the cached file, as CBOR. Rows and answers precede it as they lie in memory.
struct StoredTableNote {
  uint64_t rows = 0, checksum = 0;
  std::vector<std::string> feature_names, answer_names, answer_texts, answer_columns,
      ignored_columns;
  bool integer_features = false;
  std::vector<std::pair<std::string, std::string>> warnings, skipped;
  int64_t skipped_count = 0;
  NLOHMANN_DEFINE_TYPE_INTRUSIVE(StoredTableNote, rows, checksum, feature_names, answer_names,
                                 answer_texts, integer_features, warnings, skipped, skipped_count,
                                 answer_columns, ignored_columns)
};

template <typename Value>
absl::Span<uint8_t> BytesOfValues(std::vector<Value>& values) {
  return {reinterpret_cast<uint8_t*>(values.data()), values.size() * sizeof(Value)};
}

absl::Status AppendTable(NumberTable table, AppendBytes append) {
  GG_RETURN_IF_ERROR(append(BytesOfValues(table.rows)));
  GG_RETURN_IF_ERROR(append(BytesOfValues(table.answers)));
  StoredTableNote note;
  note.rows = table.rows.size();
  note.checksum = table.checksum;
  note.feature_names = std::move(table.feature_names);
  note.answer_names = std::move(table.answer_names);
  note.answer_texts = std::move(table.answer_texts);
  note.integer_features = table.integer_features;
  for (const DataWarning& w : table.report.warnings)
    note.warnings.emplace_back(w.message, w.remedy);
  for (const SkippedFile& s : table.report.skipped) note.skipped.emplace_back(s.name, s.reason);
  note.skipped_count = table.report.skipped_count;
  note.answer_columns = std::move(table.report.answer_columns);
  note.ignored_columns = std::move(table.report.ignored_columns);
  std::vector<uint8_t> bytes = nlohmann::json::to_cbor(note);
  const uint64_t hash =
      Hasher().AddBytes(BytesOfValues(table.rows)).AddBytes(BytesOfValues(table.answers)).value();
  GG_RETURN_IF_ERROR(append(ObjectBytes(hash)));
  GG_RETURN_IF_ERROR(append(ObjectBytes(Hasher().AddBytes(bytes).value())));
  return AppendClosingNote(bytes, append);
}

absl::StatusOr<NumberTable> LoadTable(const DataFile& file) {
  const absl::Status corrupt =
      absl::DataLossError(file.name() + ": checksum mismatch in the cached table; delete it");
  GG_ASSIGN_OR_RETURN(const std::vector<uint8_t> bytes, ReadClosingNote(file));
  std::vector<uint64_t> hashes(2);  // of rows and answers, and of the note
  const uint64_t tail = bytes.size() + 3 * sizeof(uint64_t);
  if (file.size() < tail || !file.ReadAt(file.size() - tail, BytesOfValues(hashes)).ok() ||
      hashes[1] != Hasher().AddBytes(bytes).value()) {
    return corrupt;
  }
  auto note = nlohmann::json::from_cbor(bytes).get<StoredTableNote>();
  NumberTable table;
  table.rows.resize(note.rows);
  table.answers.resize(note.rows * note.answer_names.size());
  uint64_t offset = note.rows * note.feature_names.size() * sizeof(float);
  Hasher hash;
  for (const absl::Span<uint8_t> part : {BytesOfValues(table.rows), BytesOfValues(table.answers)}) {
    GG_RETURN_IF_ERROR(Annotate(file.ReadAt(offset, part), file.name()));
    hash.AddBytes(part);
    offset += part.size();
  }
  if (hash.value() != hashes[0]) return corrupt;
  table.checksum = note.checksum;
  table.feature_names = std::move(note.feature_names);
  table.answer_names = std::move(note.answer_names);
  table.answer_texts = std::move(note.answer_texts);
  table.integer_features = note.integer_features;
  for (const auto& [message, remedy] : note.warnings) WarnOfData(table.report, message, remedy);
  for (const auto& [name, reason] : note.skipped) table.report.skipped.push_back({name, reason});
  table.report.skipped_count = note.skipped_count;
  table.report.answer_columns = std::move(note.answer_columns);
  table.report.ignored_columns = std::move(note.ignored_columns);
  return table;
}

std::string KeyOfTable(const std::vector<SheetFile>& files, const TableRequest& request,
                       const OpenOptions& options) {
  const ColumnRequest& columns = request.columns;
  std::string key =
      absl::StrCat("sheets ", columns.wants_features, columns.wants_answers, request.answer_is_text,
                   request.empty_is_label_list, request.skip_bad_rows, options.na_is_missing,
                   static_cast<int>(columns.names), " ", options.encoding, "\n", columns.answer);
  for (const auto* names :
       {&columns.features, &columns.known_answers, &columns.answers, &columns.ignored})
    absl::StrAppend(&key, "\n", absl::StrJoin(*names, "\t"));
  for (const SheetFile& file : files) {
    absl::StrAppend(&key, "\n", static_cast<int>(file.split), " ", file.partitions.size(), " ",
                    file.path, " ", CanonicalPath(file.path));
  }
  return key;
}

}  // namespace

absl::Status StoredTable::ReadFeatures(size_t row, std::vector<uint8_t>& record) const {
  record.resize(table.feature_names.size() * sizeof(float));
  return features->ReadAt(row * record.size(), absl::MakeSpan(record));
}

std::string StoredTable::NameOf(size_t row) const {
  return PrintableText(files[table.rows[row].sheet].Where(table.rows[row].line));
}

absl::StatusOr<std::string> VersionOfFiles(const std::vector<SheetFile>& files) {
  std::string version;
  for (const SheetFile& file : files) {
    GG_ASSIGN_OR_RETURN(const auto opened, DataFile::Open(file.path));
    absl::StrAppend(&version, " ", opened->version());
  }
  return version;
}

absl::Status AppendClosingNote(absl::Span<const uint8_t> note, AppendBytes append) {
  GG_RETURN_IF_ERROR(append(note));
  return append(ObjectBytes(uint64_t{note.size()}));
}

absl::StatusOr<std::vector<uint8_t>> ReadClosingNote(const DataFile& file) {
  std::vector<uint64_t> length(1);
  const uint64_t end = file.size() - sizeof(uint64_t);
  if (file.size() < sizeof(uint64_t) || !file.ReadAt(end, BytesOfValues(length)).ok() ||
      length[0] > end) {
    return absl::DataLossError(file.name() + ": the cached file is corrupt; delete it");
  }
  std::vector<uint8_t> note(length[0]);
  GG_RETURN_IF_ERROR(Annotate(file.ReadAt(end - length[0], absl::MakeSpan(note)), file.name()));
  return note;
}

absl::StatusOr<std::shared_ptr<const StoredTable>> StoreTable(std::vector<SheetFile> files,
                                                              SheetText text,
                                                              const TableRequest& request,
                                                              const OpenOptions& options) {
  const auto make = [&](AppendBytes append) -> absl::Status {
    const ColumnRequest& columns = request.columns;
    std::vector<std::string> named = SplitLabelList(columns.answer, ",");
    for (const auto* names : {&columns.answers, &columns.ignored, &columns.known_answers})
      named.insert(named.end(), names->begin(), names->end());
    std::vector<Sheet> sheets;
    for (size_t i = 0; i < files.size(); ++i) {
      GG_ASSIGN_OR_RETURN(std::string decoded, text(i));
      GG_ASSIGN_OR_RETURN(Sheet sheet, Sheet::Parse(files[i], std::move(decoded), named,
                                                    columns.names != ColumnNames::kIgnored));
      sheets.push_back(std::move(sheet));
    }
    GG_ASSIGN_OR_RETURN(NumberTable table, ReadNumberTable(sheets, request, options, append));
    return AppendTable(std::move(table), append);
  };
  absl::StatusOr<NumberTable> table;
  const auto usable = [&](const DataFile& file) {
    table = LoadTable(file);
    return table.ok();
  };
  GG_ASSIGN_OR_RETURN(const std::string version, VersionOfFiles(files));
  GG_ASSIGN_OR_RETURN(auto features,
                      CachedFile(options, KeyOfTable(files, request, options),
                                 absl::StrCat(kSheetRulesVersion, version), make, usable));
  if (!table.ok()) table = LoadTable(*features);
  GG_RETURN_IF_ERROR(table.status());
  return std::make_shared<const StoredTable>(
      StoredTable{std::move(files), *std::move(table), std::move(features)});
}

}  // namespace gg
