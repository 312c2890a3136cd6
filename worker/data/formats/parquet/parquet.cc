// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/parquet/parquet.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/data/formats/csv/split_files.h"
#include "worker/data/formats/csv/table_splits.h"
#include "worker/data/formats/parquet/conversion.h"

namespace gg {
namespace {

// Its offset and length. The length is 0 if the row has no image.
std::pair<uint64_t, uint64_t> PlaceOfImage(const ParquetConversion& conversion,
                                           const NumberTable::Row& row) {
  const std::vector<uint64_t>& offsets = conversion.parts[row.sheet].image_offsets;
  const auto index = static_cast<size_t>(row.line - 2);  // The header is line 1.
  if (index + 1 >= offsets.size()) return {0, 0};
  return {offsets[index], offsets[index + 1] - offsets[index]};
}

void ReadImagesFrom(const std::shared_ptr<const ParquetConversion>& conversion,
                    TableSamples& samples) {
  samples.image_bytes = [conversion](const NumberTable::Row& row) {
    return PlaceOfImage(*conversion, row).second;
  };
  samples.read_image = [conversion](const NumberTable::Row& row, std::vector<uint8_t>& record) {
    const auto [offset, length] = PlaceOfImage(*conversion, row);
    if (length == 0) return absl::DataLossError("the row does not hold the bytes of its image");
    if (length > kMaxRecordBytes) return absl::DataLossError("the image is too long");
    record.resize(length);
    return conversion->file->ReadAt(offset, absl::MakeSpan(record));
  };
}

// The samples are images if the first file has any. Adds to `warnings`.
absl::StatusOr<TableSamples> ReadParquetFiles(const std::vector<SheetFile>& files,
                                              const std::string& data_path, TableRequest request,
                                              const OpenOptions& options,
                                              std::vector<DataWarning>& warnings) {
  GG_ASSIGN_OR_RETURN(ParquetConversion converted, ConvertParquet(files, data_path, options));
  const auto conversion = std::make_shared<const ParquetConversion>(std::move(converted));
  // A shard without rows does not show what its columns hold.
  const auto filled = absl::c_find_if(
      conversion->parts, [](const auto& part) { return part.text_end > part.text_begin; });
  const ParquetConversion::Part& first =
      filled != conversion->parts.end() ? *filled : conversion->parts[0];
  TableSamples samples;
  samples.declared_names = first.class_names;
  for (const auto& [column, names] : first.class_names)
    request.columns.class_columns.push_back(column);
  request.columns.index_columns = first.index_columns;
  if (!first.image_columns.empty() && request.columns.features.empty()) {
    request.columns.wants_features = false;
    ReadImagesFrom(conversion, samples);
  }
  if (first.image_columns.size() > 1) {
    warnings.push_back(
        {"spec.data.path",
         absl::StrCat(files[0].path, ": has images in the columns ",
                      FirstNames(first.image_columns, 8), "; the first is the input"),
         "to use another, save the table without the first"});
  }
  const auto text = [&](size_t i) -> absl::StatusOr<std::string> {
    const ParquetConversion::Part& part = conversion->parts[i];
    std::string csv(part.text_end - part.text_begin, '\0');
    const absl::Span<uint8_t> bytes(reinterpret_cast<uint8_t*>(csv.data()), csv.size());
    GG_RETURN_IF_ERROR(
        Annotate(conversion->file->ReadAt(part.text_begin, bytes), conversion->file->name()));
    return csv;
  };
  GG_ASSIGN_OR_RETURN(samples.stored, StoreTable(files, text, request, options));
  // A label's number means what the first file says.
  for (size_t i = 1; i < files.size(); ++i) {
    for (const std::string& column : samples.stored->table.answer_names) {
      const auto& own = conversion->parts[i].class_names;
      if (!own.contains(column) || !first.class_names.contains(column) ||
          own.at(column) == first.class_names.at(column)) {
        continue;
      }
      return absl::InvalidArgumentError(absl::StrCat(files[i].path, ": the column ", column,
                                                     " has other classes than in ", files[0].path,
                                                     "; save both with the same ClassLabel"));
    }
  }
  return samples;
}

}  // namespace

absl::StatusOr<FoundData> OpenParquet(const DataSpec& spec, const OpenOptions& options) {
  GG_ASSIGN_OR_RETURN(SplitFiles split, FindSplitFiles(spec, TableKind::kParquet, options));
  GG_ASSIGN_OR_RETURN(
      const TableSamples samples,
      ReadParquetFiles(split.files, spec.path, RequestOfJob(spec, split.column, options), options,
                       split.warnings));
  GG_ASSIGN_OR_RETURN(FoundData found, SplitsOfTable(spec, samples, options));
  absl::c_copy(split.warnings, std::back_inserter(found.warnings));
  return found;
}

absl::StatusOr<std::shared_ptr<const Dataset>> OpenParquetInputs(
    const std::vector<std::string>& paths, const OpenOptions& options) {
  const std::vector<SheetFile> files = InputFiles(paths, TableKind::kParquet, options);
  const TableRequest request = {
      .columns = {.wants_answers = false, .features = options.feature_names}};
  std::vector<DataWarning> ignored;
  GG_ASSIGN_OR_RETURN(const TableSamples samples,
                      ReadParquetFiles(files, paths[0], request, options, ignored));
  return InputsOfTable(samples);
}

}  // namespace gg
