# SPDX-License-Identifier: Apache-2.0
# Each file of page/ becomes a part of the program, by its name there: no rule knows them one by one.
file(GLOB_RECURSE page_files CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}/page"
     page/*.html page/*.js page/*.css page/*.svg page/*.png)
set(blobs "")
set(symbols "")
set(table "")
set(number 0)
foreach(file IN LISTS page_files)
  set(symbol "gg_page_file_${number}")
  string(APPEND blobs ".global ${symbol}\n.global ${symbol}_end\n"
         "${symbol}:\n.incbin \"${CMAKE_CURRENT_SOURCE_DIR}/page/${file}\"\n${symbol}_end:\n.byte 0\n")
  string(APPEND symbols "extern \"C\" const char ${symbol}[], ${symbol}_end[];\n")
  string(APPEND table "    {\"${file}\", ${symbol}, ${symbol}_end},\n")
  math(EXPR number "${number} + 1")
endforeach()
set(embedded "${CMAKE_CURRENT_BINARY_DIR}/page_files.cc")
file(CONFIGURE OUTPUT "${embedded}" @ONLY CONTENT [[
// Made by web/CMakeLists.txt.
#include "web/static_files.h"

asm(R"(.section .rodata
@blobs@.previous
)");
@symbols@
namespace gg {
namespace {
constexpr EmbeddedFile kFiles[] = {
@table@};
}  // namespace

absl::Span<const EmbeddedFile> EmbeddedFiles() { return kFiles; }

}  // namespace gg
]])
list(TRANSFORM page_files PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/page/")

gg_library(web
  SRCS answer.cc host_names.cc partners.cc static_files.cc "${embedded}"
  DEPS core core/schedule core/spec proto proto/codec proto/json proto/json/spec telemetry
  EXT json
  ABSL status statusor strings span)
set_source_files_properties("${embedded}" TARGET_DIRECTORY ${compiled_in} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON OBJECT_DEPENDS "${page_files}")
