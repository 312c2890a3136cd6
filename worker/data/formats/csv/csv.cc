// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/csv.h"

#include "absl/algorithm/container.h"
#include "core/status.h"
#include "worker/data/formats/csv/split_files.h"
#include "worker/data/formats/csv/table_splits.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/table/table_files.h"

namespace gg {
namespace {

absl::StatusOr<TableSamples> ReadCsvFiles(const std::vector<SheetFile>& files,
                                          const TableRequest& request, const OpenOptions& options) {
  const auto text = [&](size_t i) -> absl::StatusOr<std::string> {
    if (!HasEnding(files[i].path, {".jsonl", ".ndjson"}))
      return ReadTableText(files[i].path, options.encoding);
    return absl::InvalidArgumentError(
        files[i].path +
        ": JSON Lines can only label images; unpack those beside it, or save its numbers as CSV");
  };
  TableSamples samples;
  GG_ASSIGN_OR_RETURN(samples.stored, StoreTable(files, text, request, options));
  return samples;
}

}  // namespace

absl::StatusOr<FoundData> OpenCsv(const DataSpec& spec, const OpenOptions& options) {
  GG_ASSIGN_OR_RETURN(const SplitFiles split, FindSplitFiles(spec, TableKind::kCsv, options));
  GG_ASSIGN_OR_RETURN(
      const TableSamples samples,
      ReadCsvFiles(split.files, RequestOfJob(spec, split.column, options), options));
  GG_ASSIGN_OR_RETURN(FoundData found, SplitsOfTable(spec, samples, options));
  absl::c_copy(split.warnings, std::back_inserter(found.warnings));
  return found;
}

absl::StatusOr<std::shared_ptr<const Dataset>> OpenCsvInputs(const std::vector<std::string>& paths,
                                                             const OpenOptions& options) {
  const std::vector<SheetFile> files = InputFiles(paths, TableKind::kCsv, options);
  const TableRequest request = {
      .columns = {.wants_answers = false, .features = options.feature_names}};
  GG_ASSIGN_OR_RETURN(const TableSamples samples, ReadCsvFiles(files, request, options));
  return InputsOfTable(samples);
}

}  // namespace gg
