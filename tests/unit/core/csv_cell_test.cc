// SPDX-License-Identifier: Apache-2.0
#include "core/csv_cell.h"

#include <gtest/gtest.h>

#include <string>

namespace gg {
namespace {

TEST(CsvCellTest, FormulasBecomeText) {
  for (const std::string text : {"=SUM(A1)", "+1-2", "@home", "-a.png", " =1", "-inf"})
    EXPECT_EQ(CsvCell(text), "'" + text);
  EXPECT_EQ(CsvCell("=A(\"b\",1)"), "\"'=A(\"\"b\"\",1)\"");
  EXPECT_EQ(CsvCell("a;=1"), "\"a;=1\"");
}

TEST(CsvCellTest, NumbersAndWordsStay) {
  for (const char* text : {"-1", "+2.5e-3", "a=b", "t-shirt", ""}) EXPECT_EQ(CsvCell(text), text);
}

}  // namespace
}  // namespace gg
