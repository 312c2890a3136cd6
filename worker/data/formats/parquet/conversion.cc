// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/parquet/conversion.h"

#include <unistd.h>

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "core/status.h"
#include "worker/data/formats/csv/stored_table.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/parquet/python_process.h"

namespace gg {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ParquetConversion::Part, text_begin, text_end, image_columns,
                                   image_offsets, index_columns, class_names)

namespace {

// Importing pyarrow from a network file system can take a minute.
constexpr absl::Duration kMaxConverterSilence = absl::Minutes(5);

// This much needs no pyarrow, and tells the usual accidents of a download apart.
absl::Status CheckParquetMagic(const std::string& path) {
  constexpr absl::string_view kMagic = "PAR1";
  GG_ASSIGN_OR_RETURN(const auto file, DataFile::Open(path));
  const auto has_at = [&](uint64_t offset, absl::string_view expected) {
    std::string text(expected.size(), '\0');
    return file->ReadAt(offset, {reinterpret_cast<uint8_t*>(text.data()), text.size()}).ok() &&
           text == expected;
  };
  if (has_at(0, "version https://git-lfs"))
    return absl::DataLossError(path + ": is only a Git LFS pointer; run `git lfs pull` there");
  if (has_at(0, kMagic) && has_at(file->size() - kMagic.size(), kMagic)) return absl::OkStatus();
  return absl::DataLossError(path + ": is no Parquet file, or is truncated; download it again");
}

// The Python of the environment that this program is installed in comes first.
std::vector<std::string> PythonInterpreters() {
  const std::string own = PathIn(DirectoryOf(CanonicalPath("/proc/self/exe")), "python3");
  if (access(own.c_str(), X_OK) == 0) return {own, "python3"};
  return {"python3"};
}

absl::Status RunConverter(const std::vector<SheetFile>& files, const std::string& data_path,
                          const OpenOptions& options, AppendBytes append) {
  PythonRun run = {.interpreter = "",
                   .program = ParquetConverterSource(),
                   .arguments = {},
                   .max_silence = kMaxConverterSilence};
  for (const SheetFile& file : files) {
    GG_RETURN_IF_ERROR(CheckParquetMagic(file.path));
    run.arguments.push_back(file.path);
  }
  absl::Status status;
  for (const std::string& interpreter : PythonInterpreters()) {
    run.interpreter = interpreter;
    status = RunPython(run, options, append);
    if (absl::IsDataLoss(status))
      return WithMessage(status, absl::StrCat(status.message(), "; download or save it again"));
    if (!absl::IsNotFound(status)) return Annotate(status, data_path + ": converting Parquet");
  }
  const std::string quoted = "'" + absl::StrReplaceAll(data_path, {{"'", "'\\''"}}) + "'";
  return absl::FailedPreconditionError(absl::StrCat(
      data_path, ": Parquet is read through pyarrow, which is missing (", status.message(),
      "); install it with `python3 -m pip install 'gossipgrad[parquet]'` (or just `pyarrow`), and "
      "convert the data into this machine's cache with `ggctl data inspect ",
      quoted, "`; for workers without Python, `ggctl data convert ", quoted,
      " shards` writes images as WebDataset shards"));
}

absl::StatusOr<std::vector<ParquetConversion::Part>> ReadParts(const DataFile& file, size_t count) {
  GG_ASSIGN_OR_RETURN(const std::vector<uint8_t> bytes, ReadClosingNote(file));
  const auto note = nlohmann::json::parse(bytes, nullptr, /*allow_exceptions=*/false);
  try {
    if (note.size() == count) return note.get<std::vector<ParquetConversion::Part>>();
  } catch (const nlohmann::json::exception&) {  // A key or type is wrong.
  }
  return absl::DataLossError(file.name() + ": the converted Parquet data is corrupt; delete it");
}

}  // namespace

absl::StatusOr<ParquetConversion> ConvertParquet(const std::vector<SheetFile>& files,
                                                 const std::string& data_path,
                                                 const OpenOptions& options) {
  std::string key = "parquet";
  for (const SheetFile& file : files) absl::StrAppend(&key, "\n", CanonicalPath(file.path));
  GG_ASSIGN_OR_RETURN(const std::string version, VersionOfFiles(files));
  const auto make = [&](AppendBytes append) {
    return RunConverter(files, data_path, options, append);
  };
  const auto usable = [&](const DataFile& file) { return ReadParts(file, files.size()).ok(); };
  ParquetConversion conversion;
  GG_ASSIGN_OR_RETURN(
      conversion.file,
      CachedFile(options, key, absl::StrCat(ParquetConverterSource(), version), make, usable));
  GG_ASSIGN_OR_RETURN(conversion.parts, ReadParts(*conversion.file, files.size()));
  return conversion;
}

}  // namespace gg
