// SPDX-License-Identifier: Apache-2.0
#include "core/spec/data_paths.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_join.h"

namespace gg {
namespace {

TEST(ExpandBraces, AgreesWithBash) {
  const std::pair<const char*, const char*> cases[] = {
      {"a.tar", "a.tar"},
      {"t-{008..010}.tar", "t-008.tar t-009.tar t-010.tar"},
      {"{9..11}", "9 10 11"},
      {"{10..08}", "10 09 08"},
      {"{0..10..5}", "0 5 10"},
      {"{a,b}/{0..1}", "a/0 a/1 b/0 b/1"},
      {"x{a,b{1..2},}y", "xay xb1y xb2y xy"},
      {"{a}{}{1..}{1...2}", "{a}{}{1..}{1...2}"},
      {"{{a,b}", "{a {b"},
      {"{x{a,b}}", "{xa} {xb}"}};
  for (const auto& [pattern, expected] : cases) {
    const auto paths = ExpandBraces(pattern);
    ASSERT_TRUE(paths.ok()) << pattern;
    EXPECT_EQ(absl::StrJoin(*paths, " "), expected);
  }
}

TEST(ExpandBraces, RefusesTooManyPathsBeforeMakingThem) {
  EXPECT_THAT(ExpandBraces("{1..100000}").value(), ::testing::SizeIs(kMaxExpandedPaths));
  std::string doubling;
  for (int i = 0; i < 64; ++i) doubling += "{a,b}";
  for (const std::string& pattern : {std::string("{0..100000}"), std::string("{a,{1..100000}}"),
                                     std::string("{0..999999999999999999}{0..999999999999999999}"),
                                     doubling, std::string(5000, '{')}) {
    EXPECT_EQ(ExpandBraces(pattern).status().code(), absl::StatusCode::kInvalidArgument) << pattern;
  }
}

TEST(DataPaths, TellUrlsFromFiles) {
  EXPECT_TRUE(IsUrl("HTTPS://host/a"));
  EXPECT_FALSE(IsUrl("http/a"));
  EXPECT_FALSE(IsUrl("s3://bucket/a"));
  EXPECT_TRUE(HasScheme("s3://bucket/a"));
  EXPECT_FALSE(HasScheme("/mirror/http://a"));
}

TEST(DataPaths, AreDisplayedWithoutSecrets) {
  EXPECT_EQ(DisplayPath("https://me:p@ss@host:8/a@b.tar?key=x@y"), "https://host:8/a@b.tar");
  EXPECT_EQ(DisplayPath("http://host?key=x@y"), "http://host");
  EXPECT_EQ(DisplayPath("/data/me:x@y?z"), "/data/me:x@y?z");
  for (const std::string password : {"a/b", "12/b", "/b", "a@b/c"}) {
    EXPECT_EQ(DisplayPath("http://me:" + password + "@host/a?k=v"), "http://***host/a");
  }
  EXPECT_EQ(DisplayPath("http://me:a?b@host/a"), "http://***");
  EXPECT_EQ(DisplayPath("http://host:8/a?user=x@y/z&sig=s"), "http://***");
  EXPECT_EQ(DisplayPath("http://host/set@v1/a"), "http://host/set@v1/a");
}

TEST(DataPaths, AreMaskedInText) {
  EXPECT_EQ(MaskUrlSecrets("got \"http://me:ä b@h/my set?k=v\", not s3://a:b@c/d: no"),
            "got \"http://******@h/my set?***\", not s3://***@c/d: no");
  EXPECT_EQ(MaskUrlSecrets("/jobs/https:/me:pw@h/a"), "/jobs/https:/*****@h/a");
  EXPECT_EQ(MaskUrlSecrets("[http://h/a,http://u:p@h/b]"), "[http://h/a,http://***@h/b]");
  for (const char* plain : {"only http:// and https://", "http://h:8/a: is it up?", "me@h:/a?b"}) {
    EXPECT_EQ(MaskUrlSecrets(plain), plain);
  }
}

}  // namespace
}  // namespace gg
