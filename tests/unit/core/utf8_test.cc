// SPDX-License-Identifier: Apache-2.0
#include "core/utf8.h"

#include <gtest/gtest.h>

#include <string>

namespace gg {
namespace {

TEST(Utf8, EachInvalidByteIsReplaced) {
  EXPECT_EQ(ValidUtf8("a\u00E4\u30B9\U0001F600"), "a\u00E4\u30B9\U0001F600");
  EXPECT_EQ(ValidUtf8(std::string("a\0b", 3)), std::string("a\0b", 3));
  EXPECT_EQ(ValidUtf8("\xC0\xAF"), "??") << "overlong";
  EXPECT_EQ(ValidUtf8("\xED\xA0\x80"), "???") << "a surrogate";
  EXPECT_EQ(ValidUtf8("\xF4\x90\x80\x80"), "????") << "beyond U+10FFFF";
  EXPECT_EQ(ValidUtf8("x\xE3\x82"), "x??") << "cut off";
  EXPECT_EQ(CodePointOf("\u30B9x"), 0x30B9);
  EXPECT_EQ(CodePointOf("\xE3\x82"), -1);
}

TEST(Utf8, NamesCompareByTheirLetters) {
  EXPECT_EQ(NormalizedUtf8("\u30CF\u3099\u30B9"), "\u30D0\u30B9");
  EXPECT_EQ(NormalizedUtf8("A\u0308pfel"), "\u00C4pfel");
  EXPECT_EQ(LowerCaseUtf8("A\u0308pfel"), "\u00E4pfel");
  EXPECT_EQ(LowerCaseUtf8("\u00C4PFEL"), "\u00E4pfel");
  EXPECT_EQ(LowerCaseUtf8("Ma\u00DFe"), "ma\u00DFe");
  EXPECT_EQ(LowerCaseUtf8("A\xFF"), "A\xFF");
  EXPECT_EQ(LowerCaseUtf8({}), "");
}

TEST(Utf8, ColumnsAreThoseOfATerminal) {
  EXPECT_EQ(TerminalColumns("cafe\u0301"), 4);
  EXPECT_EQ(TerminalColumns("\u30D0\u30B9"), 4);
  EXPECT_EQ(TerminalColumns("\u1112\u1161\u11AB"), 2) << "one Hangul syllable, decomposed";
  EXPECT_EQ(TerminalColumns("\u0915\u093E"), 2) << "a consonant and a spacing mark";
  EXPECT_EQ(TerminalColumns("a\xFF"), 2);
}

}  // namespace
}  // namespace gg
