# SPDX-License-Identifier: Apache-2.0
# The programs hold convert.py, so that Parquet needs only pyarrow and not the Python package.
file(READ convert.py converter)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS convert.py)
set(embedded "${CMAKE_CURRENT_BINARY_DIR}/converter_source.cc")
file(CONFIGURE OUTPUT "${embedded}" @ONLY CONTENT [[
// Made by worker/data/formats/parquet/CMakeLists.txt.
#include "absl/strings/string_view.h"

namespace gg {
absl::string_view ParquetConverterSource() { return R"python(@converter@)python"; }
}  // namespace gg
]])

gg_library(worker/data/formats/parquet
  SRCS conversion.cc parquet.cc python_process.cc "${embedded}"
  DEPS core platform core/spec worker/data worker/data/formats worker/data/formats/csv
  PRIVATE_EXT json
  ABSL algorithm_container span status statusor strings time)
set_source_files_properties("${embedded}" TARGET_DIRECTORY ${compiled_in} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
