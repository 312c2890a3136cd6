// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/json_path.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>

namespace gg {
namespace {

const nlohmann::ordered_json& Document() {
  static const auto& document = *new nlohmann::ordered_json(nlohmann::ordered_json::parse(R"({
    "kind": "List",
    "items": [
      {"name": "a", "state": "Running", "loss": 0.5, "labels": {"example.com/team": "x y"}, "ranks": [0, 1, 2]},
      {"name": "b", "state": "Failed", "loss": null, "labels": {}, "ranks": []},
      {"name": "c", "state": "Running", "loss": 0.25, "labels": {"keep": ""}, "ranks": [3]}
    ]})"));
  return document;
}

struct Filled {
  const char* text;
  const char* result;  // without the newline at the end
};
class JsonTemplates : public ::testing::TestWithParam<Filled> {};

TEST_P(JsonTemplates, AreFilledAsKubectlDoes) {
  const auto parsed = JsonTemplate::Parse(GetParam().text);
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->Fill(Document()), std::string(GetParam().result) + "\n");
}

INSTANTIATE_TEST_SUITE_P(
    , JsonTemplates,
    ::testing::Values(
        Filled{"{.kind}", "List"}, Filled{"{$.kind}", "List"}, Filled{".kind", "List"},
        Filled{"kind", "List"}, Filled{"a {.kind} of {.items[0].name}!", "a List of a!"},
        Filled{"{.items[*].name}", "a b c"}, Filled{"{.items[-1].name}", "c"},
        Filled{"{.items[0,2].name}", "a c"}, Filled{"{.items[1:].name}", "b c"},
        Filled{"{.items[:-1].name}", "a b"}, Filled{"{.items[7].name}", ""},
        Filled{"{.items[0]['name','state']}", "a Running"}, Filled{"{..name}", "a b c"},
        Filled{"{.items[0].labels.example\\.com/team}", "x y"},
        Filled{"{.items[0].labels['example.com/team']}", "x y"},
        Filled{"{.items[0].labels}", R"({"example.com/team":"x y"})"},
        Filled{"{.items[0].ranks.*}", "0 1 2"}, Filled{"{.nothing.here}", ""},
        Filled{"{.items[?(@.state==\"Running\")].name}", "a c"},
        Filled{"{.items[?(@.state != 'Running')].name}", "b"},
        Filled{"{.items[?(@.loss<0.3)].name}", "c"},
        Filled{"{.items[?(@.loss>=0.25)].name}", "a c"},
        Filled{"{.items[?(@.labels.keep)].name}", "c"},
        Filled{"{.items[?(@.loss==null)].name}", "b"},
        Filled{R"({range .items[*]}{.name}{"\t"}{@.loss}{"\n"}{end})", "a\t0.5\nb\t\nc\t0.25"},
        Filled{R"({range .items[*]}{range .ranks[*]}<{@}>{end}{end})", "<0><1><2><3>"}));

TEST(JsonTemplate, ControlCharactersOfOthersStayOffTheTerminal) {
  const auto parsed = JsonTemplate::Parse("{.reason}");
  ASSERT_TRUE(parsed.ok());
  EXPECT_EQ(parsed->Fill({{"reason", "bad\x1b[2J\nfaked"}}), "bad?[2J faked\n");
}

struct Misread {
  const char* text;
  const char* message;
};
class JsonTemplateMistakes : public ::testing::TestWithParam<Misread> {};

TEST_P(JsonTemplateMistakes, ShowThePlace) {
  const auto parsed = JsonTemplate::Parse(GetParam().text);
  ASSERT_FALSE(parsed.ok());
  EXPECT_EQ(parsed.status().message(), GetParam().message);
}

INSTANTIATE_TEST_SUITE_P(
    , JsonTemplateMistakes,
    ::testing::Values(Misread{"{.items[0.name}",
                              "expected ]\n"
                              "  {.items[0.name}\n"
                              "           ^"},
                      Misread{"{.items[*].name",
                              "expected }\n"
                              "  {.items[*].name\n"
                              "                 ^"},
                      Misread{"{.items[x]}",
                              "expected a number, *, a name in quotes, or ?(...)\n"
                              "  {.items[x]}\n"
                              "          ^"},
                      Misread{"{.items[?(@.a=1)]}",
                              "expected ), or one of == != < <= > >=\n"
                              "  {.items[?(@.a=1)]}\n"
                              "               ^"},
                      Misread{"{.items[?(@.a==b)]}",
                              "expected @.PATH, a number, or a text in quotes\n"
                              "  {.items[?(@.a==b)]}\n"
                              "                 ^"},
                      Misread{"{range .items[*]}{.name}",
                              "expected {end} of the range\n"
                              "  {range .items[*]}{.name}\n"
                              "                          ^"},
                      Misread{"{.a}{end}", "{end} without a range\n  {.a}{end}\n       ^"},
                      Misread{"{\"\u00e4}",
                              "this quote is not closed\n"
                              "  {\"\u00e4}\n"
                              "   ^"},
                      Misread{".items..",
                              "expected a name\n"
                              "  .items..\n"
                              "          ^"},
                      Misread{"a b",
                              "expected the end, a dot or [\n"
                              "  a b\n"
                              "   ^"}));

}  // namespace
}  // namespace gg
