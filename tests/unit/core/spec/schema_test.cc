// SPDX-License-Identifier: Apache-2.0
#include "core/spec/schema.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <limits>
#include <set>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(Schema, PathsAreUniqueAndEachLiesInASection) {
  std::set<std::string> paths;
  for (const Field& field : Fields()) {
    EXPECT_TRUE(paths.insert(std::string(field.path)).second) << field.path;
    EXPECT_NE(FindSection(field.path.substr(0, field.path.rfind('.'))), nullptr) << field.path;
    EXPECT_FALSE(field.help.empty()) << field.path;
    EXPECT_TRUE(absl::EndsWith(field.help, ".")) << field.path;
  }
}

TEST(Schema, EveryFieldReachesAMemberOfItsOwn) {
  // Two lines of the table that write the same member would show here.
  JobSpec spec;
  std::set<const void*> members;
  for (const Field& field : Fields()) {
    const void* member = std::visit([](auto* m) -> const void* { return m; }, field.ref(spec));
    EXPECT_TRUE(members.insert(member).second) << field.path;
    const FieldType stored =
        field.type == FieldType::kFloatOrList ? FieldType::kFloatList : field.type;
    EXPECT_EQ(field.ref(spec).index(), static_cast<size_t>(stored)) << field.path;
  }
}

TEST(Schema, CoversEveryMemberOfTheSpec) {
  // Grows with job_spec.h: a member without a line in the table is one that nobody can set.
  EXPECT_EQ(Fields().size(), 2u + 11 + 23 + 11 + 12 + 10 + 34 + 10 + 13 + 12 + 13);
}

TEST(Schema, DefaultsAreInRangeAndAmongTheChoices) {
  for (const Field& field : Fields()) {
    const FieldValue value = DefaultValue(field);
    if (const auto* v = std::get_if<int64_t>(&value)) {
      EXPECT_TRUE(field.range.Contains(static_cast<double>(*v))) << field.path;
    }
    if (const auto* v = std::get_if<double>(&value)) {
      EXPECT_TRUE(field.range.Contains(*v)) << field.path;
    }
    if (const auto* v = std::get_if<std::string>(&value); v != nullptr && !field.choices.empty()) {
      EXPECT_NE(std::find(field.choices.begin(), field.choices.end(), *v), field.choices.end())
          << field.path;
    }
  }
}

TEST(Schema, ValuesSurviveTextAndBack) {
  for (const Field& field : Fields()) {
    if (field.type == FieldType::kStringMap || field.type == FieldType::kFloatMap) continue;
    const FieldValue value = DefaultValue(field);
    const auto parsed = ParseScalar(field, ValueToText(value));
    ASSERT_TRUE(parsed.ok()) << field.path << ": " << parsed.status();
    EXPECT_EQ(*parsed, value) << field.path;
  }
}

TEST(Schema, MembersAreListedInTheOrderOfTheFile) {
  EXPECT_THAT(MemberNames(""), ElementsAre("apiVersion", "kind", "metadata", "spec"));
  EXPECT_THAT(MemberNames("spec"),
              ElementsAre("model", "data", "optimizer", "learning_rate", "exchange", "train",
                          "workers", "checkpoint", "script"));
  EXPECT_THAT(MemberNames("spec.workers"),
              ElementsAre("min", "max", "threads", "device", "transport", "start_timeout_seconds",
                          "lost", "min_left", "stragglers", "straggler_factor", "partition",
                          "max_seconds", "dedicated"));
}

TEST(FieldRange, OpenEndsExcludeTheBound) {
  const FieldRange range{0, 1, false, true};
  EXPECT_TRUE(range.Contains(0));
  EXPECT_FALSE(range.Contains(1));
  EXPECT_FALSE(range.Contains(std::numeric_limits<double>::quiet_NaN()));
  EXPECT_EQ(range.ToString(), "0 <= value < 1");
  EXPECT_EQ(FieldRange().ToString(), "");
}

struct BadScalar {
  const char* path;
  const char* text;
  const char* message;
};

class ParseScalarRefuses : public ::testing::TestWithParam<BadScalar> {};

TEST_P(ParseScalarRefuses, WithAMessage) {
  const auto [path, text, message] = GetParam();
  const auto value = ParseScalar(*FindField(path), text);
  ASSERT_FALSE(value.ok()) << path << " took " << text;
  EXPECT_EQ(value.status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(value.status().message()), HasSubstr(message));
}

INSTANTIATE_TEST_SUITE_P(
    , ParseScalarRefuses,
    ::testing::Values(BadScalar{"spec.train.epochs", "five",
                                "expected a whole number, got \"five\""},
                      BadScalar{"spec.train.epochs", "60.000", "without the point"},
                      BadScalar{"spec.train.epochs", "2.5", "2.5"},
                      BadScalar{"spec.train.epochs", "", "got \"\""},
                      BadScalar{"spec.train.epochs", "99999999999999999999", "too large"},
                      BadScalar{"spec.train.seed", "-1", "0 or more"},
                      BadScalar{"spec.train.seed", "1e19", "all its digits"},
                      BadScalar{"spec.data.stddev", "nan", "expected a number"},
                      BadScalar{"spec.data.stddev", "inf", "expected a number"},
                      BadScalar{"spec.data.stddev", "0x1p3", "expected a number"},
                      BadScalar{"spec.train.epochs", "-99999999999999999999", "too small"},
                      BadScalar{"spec.data.stddev", "1,5", "expected a number"},
                      BadScalar{"spec.train.epochs", "0_10", "leading zeros"},
                      BadScalar{"spec.train.epochs", "+-5", "whole number"},
                      BadScalar{"spec.train.epochs", "1__0", "whole number"},
                      BadScalar{"spec.train.epochs", "0x", "whole number"},
                      BadScalar{"spec.train.epochs", "1:30", "whole number"},
                      BadScalar{"spec.train.epochs", "9223372036854775808", "too large"},
                      BadScalar{"spec.learning_rate.step_epochs", "010", "leading zeros"},
                      BadScalar{"spec.exchange.rotate", "maybe", "expected true or false"},
                      BadScalar{"spec.model.hidden", "[1, 2", "not closed"},
                      BadScalar{"spec.model.hidden", "1, x", "whole numbers"},
                      BadScalar{"metadata.labels", "x", "key: value"}));

TEST(ParseScalar, ReadsTheUsualSpellings) {
  const std::array<const char*, 3> cases[] = {
      {"train.epochs", "1_000", "1000"},
      {"train.epochs", "0x1F", "31"},
      {"train.epochs", "0o17", "15"},
      {"train.epochs", "0b101", "5"},
      {"train.epochs", "+5", "5"},
      {"train.epochs", "5.0", "5"},
      {"train.epochs", "1.5E3", "1500"},
      {"train.epochs", "-9223372036854775808", "-9223372036854775808"},
      {"train.seed", "0xFFFF_FFFF_FFFF_FFFF", "18446744073709551615"},
      {"model.dropout", "1e-3", "0.001"},
      {"model.dropout", "+.5", "0.5"},
      {"model.dropout", "-1.", "-1"},
      {"model.dropout", "1_0.2_5", "10.25"},
      {"train.loss_scale", "0x400", "1024"},
      {"model.hidden", "[1e2, 0x10]", "[100, 16]"},
      {"exchange.rotate", "Yes", "true"},
      {"exchange.rotate", "OFF", "false"},
      {"exchange.rotate", "0", "false"},
      {"optimizer.name", "AdamW", "adamw"},
      {"optimizer.name", "SGD_PyTorch", "sgd-pytorch"},
      {"model.name", "ResNet-18", "resnet18"},
      {"workers.device", "CPU", "cpu"},
      {"workers.device", "GPU", "cuda"},
      {"data.exchange", "no", "none"},
      {"data.transform.flip", "on", "horizontal"},
      // These have no single meaning, or are free text.
      {"data.exchange", "yes", "yes"},
      {"workers.lost", "no", "no"},
      {"data.path", "GPU", "GPU"}};
  for (const auto& [path, text, meant] : cases) {
    const auto value = ParseScalar(*FindField(absl::StrCat("spec.", path)), text);
    ASSERT_TRUE(value.ok()) << value.status();
    EXPECT_EQ(ValueToText(*value), meant) << path << "=" << text;
  }
}

// Fails if two names of the table differ only in what a spelling may change.
TEST(Schema, EveryNameIsFoundInAnotherSpelling) {
  const auto respelled = [](absl::string_view name) {
    return absl::AsciiStrToUpper(absl::StrReplaceAll(name, {{"_", "-"}, {"-", "_"}}));
  };
  for (const Field& field : Fields()) {
    EXPECT_EQ(CanonicalPath(respelled(field.path)), field.path);
    for (const absl::string_view choice : field.choices)
      EXPECT_EQ(ValueToText(*ParseScalar(field, respelled(choice))), choice);
  }
  EXPECT_EQ(CanonicalPath("Optimizer.rateFactors.Head.Std"), "optimizer.rate_factors.Head.Std");
}

TEST(FieldRange, CountsWholeNumbersExactly) {
  const FieldRange& range = FindField("spec.train.max_steps")->range;
  EXPECT_TRUE(range.ContainsWhole(9007199254740992));
  EXPECT_FALSE(range.ContainsWhole(9007199254740993));
  EXPECT_FALSE(range.ContainsWhole(-1));
  EXPECT_TRUE(FieldRange().ContainsWhole(std::numeric_limits<int64_t>::min()));
}

TEST(ParseScalar, KeepsAllBitsOfTheSeed) {
  const auto value = ParseScalar(*FindField("spec.train.seed"), "18446744073709551615");
  ASSERT_TRUE(value.ok());
  EXPECT_EQ(std::get<uint64_t>(*value), std::numeric_limits<uint64_t>::max());
}

TEST(ApplyOverride, TakesThePathWithAndWithoutSpec) {
  JobSpec spec;
  std::string path;
  ASSERT_TRUE(ApplyOverride("train.epochs=3", &spec, &path).ok());
  EXPECT_EQ(path, "spec.train.epochs");
  EXPECT_EQ(spec.train.epochs, 3);
  ASSERT_TRUE(ApplyOverride("spec.train.epochs=4", &spec, &path).ok());
  EXPECT_EQ(spec.train.epochs, 4);
  ASSERT_TRUE(ApplyOverride("model.hidden=[8, 9]", &spec, nullptr).ok());
  EXPECT_THAT(spec.model.hidden, ElementsAre(8, 9));
  ASSERT_TRUE(ApplyOverride("metadata.labels.team=a=b", &spec, &path).ok());
  EXPECT_EQ(spec.labels.at("team"), "a=b");
}

TEST(ApplyOverride, SetsOneKeyOfAMap) {
  JobSpec spec;
  std::string path;
  ASSERT_TRUE(ApplyOverride("optimizer.weight_decays.*.bias=0", &spec, &path).ok());
  EXPECT_EQ(path, "spec.optimizer.weight_decays.*.bias");
  ASSERT_TRUE(ApplyOverride("spec.optimizer.weight_decays.fc?.weight=0.5", &spec, &path).ok());
  EXPECT_THAT(spec.optimizer.weight_decays,
              ElementsAre(::testing::Pair("*.bias", 0), ::testing::Pair("fc?.weight", 0.5)));
  EXPECT_EQ(ValueToText(GetField(*FindField("spec.optimizer.weight_decays"), spec)),
            "{*.bias: 0, fc?.weight: 0.5}");
  for (const char* bad : {"optimizer.weight_decays.x=much", "optimizer.weight_decays.x=nan",
                          "optimizer.weight_decays=0"}) {
    const absl::Status status = ApplyOverride(bad, &spec, nullptr);
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << bad;
    EXPECT_THAT(std::string(status.message()), HasSubstr("spec.optimizer.weight_decays")) << bad;
  }
}

TEST(ApplyOverride, NamesTheNearestPath) {
  JobSpec spec;
  const absl::Status status = ApplyOverride("train.epoch=3", &spec, nullptr);
  EXPECT_EQ(status.code(), absl::StatusCode::kNotFound);
  EXPECT_THAT(std::string(status.message()), HasSubstr("did you mean \"spec.train.epochs\"?"));
}

TEST(ApplyOverride, NamesAPathOnlyForASlipInItsLastName) {
  const auto message = [](absl::string_view path) {
    JobSpec spec;
    return std::string(ApplyOverride(absl::StrCat(path, "=1"), &spec, nullptr).message());
  };
  for (const char* path : {"exchange.foo", "spec.exchange.foo", "foo", "model.foo", "train.x"})
    EXPECT_THAT(message(path), ::testing::Not(HasSubstr("did you mean"))) << path;
  for (const char* path : {"exchange.rotat", "exchnage.rotate", "spec.exchange.Rotates"})
    EXPECT_THAT(message(path), HasSubstr("did you mean \"spec.exchange.rotate\"?")) << path;
}

// Without "spec." it was said to be unknown.
TEST(ApplyOverride, ASectionIsNamedAsOneWithItsFields) {
  JobSpec spec;
  const auto message = [&](const char* assignment) {
    return std::string(ApplyOverride(assignment, &spec, nullptr).message());
  };
  for (const std::string path : {"train", "spec.train"}) {
    EXPECT_EQ(message((path + "=3").c_str()),
              "\"" + path +
                  "\" is a section and holds other fields (epochs, max_steps, batch_size, seed, "
                  "evaluate_every_epochs, keep_best, deterministic, precision, loss_scale, "
                  "cuda_graphs); set "
                  "one of those, as " +
                  path + ".epochs=VALUE");
  }
  for (const Section& section : Sections()) {
    std::string path(section.path);
    EXPECT_THAT(message((path + "=x").c_str()), HasSubstr("\"" + path + "\" is a section"));
    if (path.starts_with("spec.")) path.erase(0, 5);
    EXPECT_THAT(message((path + "=x").c_str()), HasSubstr("\"" + path + "\" is a section"));
  }
  EXPECT_THAT(message("spec=x"), HasSubstr("as spec.model.name=VALUE"));
  EXPECT_EQ(spec, JobSpec());
}

TEST(ApplyOverride, RefusesTextWithoutEquals) {
  JobSpec spec;
  EXPECT_THAT(std::string(ApplyOverride("train.epochs", &spec, nullptr).message()),
              HasSubstr("path=value"));
  EXPECT_THAT(std::string(ApplyOverride("=3", &spec, nullptr).message()), HasSubstr("path=value"));
  EXPECT_EQ(spec, JobSpec());
}

}  // namespace
}  // namespace gg
