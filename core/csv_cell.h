// SPDX-License-Identifier: Apache-2.0
//
// Text as one cell of a CSV file that people open in spreadsheets. Thread-safety: a pure function.
#ifndef GOSSIPGRAD_CORE_CSV_CELL_H_
#define GOSSIPGRAD_CORE_CSV_CELL_H_

#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"

namespace gg {

// Text that a spreadsheet would run as a formula gets a leading apostrophe. Numbers such as -1 stay
// as they are. Quotes protect every usual delimiter.
inline std::string CsvCell(absl::string_view text) {
  double value = 0;
  const bool is_number = text.find_first_not_of("0123456789.eE+-") == absl::string_view::npos &&
                         absl::SimpleAtod(text, &value);
  const bool is_formula =
      !is_number && absl::StripLeadingAsciiWhitespace(text).find_first_of("=+-@") == 0;
  std::string cell = absl::StrCat(is_formula ? "'" : "", text);
  if (cell.find_first_of(",;\t\"\r\n") == std::string::npos) return cell;
  return absl::StrCat("\"", absl::StrReplaceAll(cell, {{"\"", "\"\""}}), "\"");
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_CSV_CELL_H_
