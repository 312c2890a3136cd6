// SPDX-License-Identifier: Apache-2.0
//
// Parquet files as images and CSV text in the cache. pyarrow converts them once, with convert.py.
// Errors and thread-safety: as OpenData. kFailedPrecondition: no python3 has pyarrow.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_PARQUET_CONVERSION_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_PARQUET_CONVERSION_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/csv/sheet.h"

namespace gg {

struct ParquetConversion {
  // Of one Parquet file. Offsets are those in `file`.
  struct Part {
    uint64_t text_begin = 0, text_end = 0;
    std::vector<std::string> image_columns;  // only the first is converted
    std::vector<uint64_t> image_offsets;     // where each row's image begins, and the last one ends
    std::vector<std::string> index_columns;  // as pandas has noted them
    std::map<std::string, std::vector<std::string>> class_names;  // by column
  };

  std::shared_ptr<const DataFile> file;
  std::vector<Part> parts;
};

// `data_path` is the user's name for the files, for the commands in a refusal.
absl::StatusOr<ParquetConversion> ConvertParquet(const std::vector<SheetFile>& files,
                                                 const std::string& data_path,
                                                 const OpenOptions& options);

// The text of convert.py; CMake generates the definition.
absl::string_view ParquetConverterSource();

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_PARQUET_CONVERSION_H_
