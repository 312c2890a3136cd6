// SPDX-License-Identifier: Apache-2.0
#include "kernels/choice_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "gtest/gtest.h"
#include "kernels/check/kernel_run.h"
#include "kernels/device.h"
#include "kernels/onednn/base/slivers.h"
#include "kernels/onednn/base/winograd.h"
#include "model/ops/convolution.h"
#include "model/ops/elementwise.h"
#include "model/ops/linear.h"
#include "tests/conformance/kernel/compare.h"
#include "tests/support/test_files.h"

namespace gg::onednn {
namespace {

std::string Fresh(const std::string& name) {
  const std::string path = absl::StrCat(testing::TempDir(), "/choices_", getpid(), "_", name);
  unlink(path.c_str());
  return path;
}

void Append(const std::string& path, const std::string& text) {
  std::ofstream(path, std::ios::app) << text;
}

void AddLocked(ChoiceFile& file, const std::string& key, size_t choice) {
  ASSERT_TRUE(file.Lock(absl::Seconds(5)).ok());
  file.Add(key, choice);
  file.Unlock();
}

TEST(ChoiceFile, WhatOneHasAddedTheOtherFinds) {
  const std::string path = Fresh("shared");
  ChoiceFile one(path, "cpu"), other(path, "cpu"), elsewhere(path, "another cpu");
  EXPECT_EQ(one.Find("conv"), std::nullopt);
  EXPECT_NE(access(path.c_str(), F_OK), 0) << "looking makes no file";
  AddLocked(one, "conv", 2);
  EXPECT_EQ(one.Find("conv"), 2u);
  EXPECT_EQ(other.Find("conv"), 2u);
  EXPECT_EQ(elsewhere.Find("conv"), std::nullopt);
  AddLocked(other, "linear", 1);
  EXPECT_EQ(one.Find("linear"), 1u);
}

TEST(ChoiceFile, TheLastAnswerCounts) {
  const std::string path = Fresh("last");
  ChoiceFile one(path, "cpu"), other(path, "cpu");
  AddLocked(one, "conv", 99);
  EXPECT_EQ(other.Find("conv"), 99u);
  AddLocked(one, "conv", 3);
  for (ChoiceFile* file : {&one, &other}) EXPECT_EQ(file->Find("conv"), 3u);
  EXPECT_EQ(ChoiceFile(path, "cpu").Find("conv"), 3u);
}

TEST(ChoiceFile, TornAndSenselessLinesArePassedOver) {
  const std::string path = Fresh("torn");
  Append(path,
         "x\tcpu\ta\n-"
         "1\tcpu\tb\n\n99999999999999999999999\tcpu\tc\n2\tcpu\n1\tcpu\td\te\n3\tcpu\tgood\n1\tcpu"
         "\tto");
  ChoiceFile file(path, "cpu");
  for (const char* key : {"a", "b", "c", "d", "to", ""})
    EXPECT_EQ(file.Find(key), std::nullopt) << key;
  EXPECT_EQ(file.Find("good"), 3u);
  AddLocked(file, "torn", 2);
  EXPECT_EQ(ChoiceFile(path, "cpu").Find("torn"), 2u);
  EXPECT_TRUE(absl::EndsWith(ContentsOf(path), "\n2\tcpu\ttorn\n")) << ContentsOf(path);
}

TEST(ChoiceFile, ALockOfAnotherProcessIsWaitedForNoLongerThanAsked) {
  const std::string path = Fresh("locked");
  const int held = open(path.c_str(), O_RDWR | O_CREAT, 0600);
  ASSERT_EQ(flock(held, LOCK_EX), 0);
  ChoiceFile file(path, "cpu");
  EXPECT_EQ(file.Lock(absl::Milliseconds(50)).code(), absl::StatusCode::kDeadlineExceeded);
  // And only once: the next of a hundred layers does not begin anew.
  EXPECT_EQ(file.Lock(absl::Hours(24)).code(), absl::StatusCode::kDeadlineExceeded);
  close(held);
  EXPECT_TRUE(file.Lock(absl::Seconds(5)).ok());
  file.Unlock();
}

TEST(ChoiceFile, AFolderThatIsNotThereIsAnErrorOfLockAndNothingElse) {
  ChoiceFile file(absl::StrCat(testing::TempDir(), "/nowhere/at/all"), "cpu");
  EXPECT_EQ(file.Find("a"), std::nullopt);
  const absl::Status status = file.Lock(absl::Seconds(1));
  EXPECT_FALSE(status.ok());
  EXPECT_TRUE(absl::StrContains(status.message(), "nowhere/at/all")) << status;
}

TEST(ChoiceFile, ProcessesThatAddAtOnceLoseNothing) {
  const std::string path = Fresh("processes");
  constexpr int kProcesses = 4, kEach = 50;
  std::vector<pid_t> children;
  for (int p = 0; p < kProcesses; ++p) {
    const pid_t child = fork();
    if (child == 0) {
      ChoiceFile file(path, "cpu");
      for (int i = 0; i < kEach; ++i) {
        if (!file.Lock(absl::Seconds(60)).ok()) _exit(1);
        file.Add(absl::StrCat(p, "/", i), static_cast<size_t>(i));
        file.Unlock();
      }
      _exit(0);
    }
    children.push_back(child);
  }
  for (const pid_t child : children) {
    int status = -1;
    ASSERT_EQ(waitpid(child, &status, 0), child);
    EXPECT_EQ(status, 0);
  }
  ChoiceFile file(path, "cpu");
  for (int p = 0; p < kProcesses; ++p) {
    for (int i = 0; i < kEach; ++i) {
      EXPECT_EQ(file.Find(absl::StrCat(p, "/", i)), static_cast<size_t>(i));
    }
  }
}

// Choices of a device: the kernel that they lead to.
class KeptChoices : public testing::Test {
 protected:
  struct Outcome {
    std::string implementation, output;
    kernel_test::StepResult step;
  };

  Outcome Prepared(const DeviceOptions& options) {
    const kernel_test::Case c = {"convolution",
                                 "choices",
                                 std::make_shared<model::Convolution>(model::ConvolutionOptions{
                                     .out_channels = 32, .window = {3, 3}}),
                                 {{{4, 32, 8, 8}}}};
    return Prepared(options, c, nullptr);
  }
  Outcome Prepared(const DeviceOptions& options, const kernel_test::Case& c,
                   const model::Op* activation, DataType precision = DataType::kFloat32) {
    const auto device = MakeDevice("onednn", options);
    EXPECT_TRUE(device.ok()) << device.status();
    const auto run = kernel_test::KernelRun::Make(
        **device, c, {.precision = precision, .activation = activation});
    EXPECT_TRUE(run.ok()) << run.status();
    auto step = (*run)->Step(kernel_test::ValuesOf(c));
    EXPECT_TRUE(step.ok()) << step.status();
    const KernelTraits& traits = (*run)->traits();
    return {traits.implementation, traits.outputs[0].Text(), *std::move(step)};
  }
  // The file with other choices: `of` is asked for each key.
  void Rewrite(const std::string& path, const std::function<size_t(absl::string_view key)>& of) {
    const std::string text = ContentsOf(path);
    std::ofstream out(path, std::ios::trunc);
    for (const absl::string_view line : absl::StrSplit(text, '\n', absl::SkipEmpty())) {
      const std::vector<absl::string_view> fields = absl::StrSplit(line, '\t');
      ASSERT_EQ(fields.size(), 3u) << line;
      out << of(fields[2]) << '\t' << fields[1] << '\t' << fields[2] << '\n';
    }
  }
};

TEST_F(KeptChoices, ASecondDeviceComputesWithWhatTheFileSays) {
  const std::string path = Fresh("device");
  const DeviceOptions options{.choices_file = path};
  const Outcome timed = Prepared(options);
  const std::string kept = ContentsOf(path);
  ASSERT_NE(kept, "");
  const Outcome again = Prepared(options);
  EXPECT_EQ(again.implementation, timed.implementation);
  EXPECT_TRUE(again.step == timed.step) << "other bits";
  EXPECT_EQ(ContentsOf(path), kept) << "nothing is timed twice";
  // Of the two layouts the file decides, whatever is faster.
  const auto pass_or = [](size_t layout) {
    return [layout](absl::string_view key) {
      return absl::StrContains(key, " in format ") ? 0 : layout;
    };
  };
  Rewrite(path, pass_or(0));
  const Outcome first = Prepared(options);
  Rewrite(path, pass_or(1));
  const Outcome second = Prepared(options);
  EXPECT_NE(first.output, second.output);
}

TEST_F(KeptChoices, WhatLeadsToNoKernelIsTimedAnewAndPutRight) {
  const std::string path = Fresh("damaged");
  const DeviceOptions options{.choices_file = path};
  Prepared(options);
  // Numbers that no op has, and numbers of ways that these ops do not have on some processor or at all.
  for (const size_t number : {99, 1, 2, 3}) {
    Rewrite(path, [number](absl::string_view) { return number; });
    Prepared(options);
    const std::string healed = ContentsOf(path);
    Prepared(options);
    EXPECT_EQ(ContentsOf(path), healed) << "timed again after " << number;
  }
}

TEST_F(KeptChoices, DamageThatHidesMoreDamageIsPutRightToo) {
  const DeviceOptions options{.choices_file = Fresh("nested")};
  const kernel_test::Case c = {"convolution",
                               "nested",
                               std::make_shared<model::Convolution>(
                                   model::ConvolutionOptions{.out_channels = 32, .window = {3, 3}}),
                               {{{4, 32, 8, 8}}}};
  Prepared(options, c, nullptr);
  // The own product, which is none for 3x3 filters, in every layout.
  Rewrite(options.choices_file,
          [](absl::string_view key) { return absl::StrContains(key, " in format ") ? 4 : 0; });
  const auto device = MakeDevice("onednn", options).value();
  const auto run = kernel_test::KernelRun::Make(*device, c, {});
  EXPECT_TRUE(run.ok()) << run.status();
}

TEST_F(KeptChoices, ADeterministicDeviceNeitherReadsNorWrites) {
  const std::string path = Fresh("deterministic");
  const Outcome fixed = Prepared({.deterministic = true, .choices_file = path});
  EXPECT_NE(access(path.c_str(), F_OK), 0);
  Prepared({.choices_file = path});
  Rewrite(path,
          [](absl::string_view key) { return absl::StrContains(key, " in format ") ? 0 : 1; });
  const Outcome again = Prepared({.deterministic = true, .choices_file = path});
  EXPECT_EQ(again.implementation, fixed.implementation);
  EXPECT_TRUE(again.step == fixed.step) << "other bits";
}

TEST_F(KeptChoices, WithoutAPlaceForTheFileItWorksAllTheSame) {
  Prepared({.choices_file = absl::StrCat(testing::TempDir(), "/nowhere/kernels.tsv")});
}

// Timing picks it or not, so that no other test is sure to see it in a kernel. Without AVX2 the device has no such way to
// choose; winograd_test.cc tries the same loops in plain instructions on every processor.
TEST_F(KeptChoices, OwnWinogradAgreesWithTheDirectWayInBothLayouts) {
  if (WinogradTableOf(ChannelBlock()) == nullptr) GTEST_SKIP() << "no AVX2 on this processor";
  const model::Unary relu({model::UnaryOptions::kRelu}), tanh({model::UnaryOptions::kTanh});
  constexpr size_t kDirect = 0, kUsualTiles = 2, kLargerTiles = 3, kFewChannels = 5;
  const std::map<size_t, std::string> names = {{kUsualTiles, "own winograd"},
                                               {kLargerTiles, "own winograd, large tiles"},
                                               {kFewChannels, "own winograd, few channels"}};
  const struct {
    model::ConvolutionOptions options;
    const model::Op* activation;
    size_t way = kUsualTiles;
    int64_t channels = 16;
  } ops[] = {{{.out_channels = 16, .window = model::Square(3, 1, 1)}, &relu, kLargerTiles},
             {{.out_channels = 32, .window = {.kernel = {3, 3}, .pad = {0, 1, 1, 0}}}, &relu},
             {{.out_channels = 16, .window = model::Square(3, 1, 1)}, &tanh},
             {{.out_channels = 16, .window = model::Square(3, 2, 1)}, nullptr},
             {{.out_channels = 16, .window = model::Square(5, 1, 2), .bias = false}, nullptr},
             {{.out_channels = 32, .window = model::Square(5, 1, 1)}, &relu, kFewChannels, 3},
             {{.out_channels = 32, .window = model::Square(3, 1, 1)}, &tanh, kFewChannels, 1},
             {{.out_channels = 32, .window = model::Square(3, 1, 1)}, nullptr, kFewChannels, 2}};
  for (const auto& op : ops) {
    const bool has_data = op.way != kFewChannels;
    const kernel_test::Case c = {"convolution",
                                 "winograd",
                                 std::make_shared<model::Convolution>(op.options),
                                 {{{2, op.channels, 7, 9}}}};
    const DeviceOptions options{.threads = 2, .choices_file = Fresh("winograd")};
    const Outcome direct = Prepared({.deterministic = true}, c, op.activation);
    Prepared(options, c, op.activation);
    for (const size_t layout : {0, 1}) {
      Rewrite(options.choices_file, [&](absl::string_view key) {
        if (!absl::StrContains(key, " in format ")) return layout;
        return absl::EndsWith(key, "data") && !has_data ? kDirect : op.way;
      });
      const Outcome got = Prepared(options, c, op.activation);
      const std::string& name = names.at(op.way);
      const std::string before_data =
          absl::StrCat("forward ", name, "; backward weights ", name, "; backward data ");
      EXPECT_TRUE(has_data ? got.implementation == before_data + name
                           : absl::StartsWith(got.implementation, before_data))
          << got.implementation;
      for (const auto& error : kernel_test::CompareSteps(c, direct.step, got.step)) {
        EXPECT_LE(error.error, 5e-5)
            << error.tensor << " of " << c.op->Text() << ", " << got.output;
      }
    }
  }
}

TEST_F(KeptChoices, OwnProductsAgreeWithOneDnnsInAllLayouts) {
  if (!HasSlivers(Factors::kFloat32)) GTEST_SKIP() << "no AVX-512 on this processor";
  const model::Unary relu({model::UnaryOptions::kRelu}), tanh({model::UnaryOptions::kTanh});
  const auto pointwise = [](int64_t stride, bool bias) {
    return std::make_shared<model::Convolution>(model::ConvolutionOptions{
        .out_channels = 48, .window = model::Square(1, stride), .bias = bias});
  };
  const auto linear = std::make_shared<model::Linear>(model::LinearOptions{.out_features = 21});
  constexpr size_t kChannelsLast = 1, kOfConvolution = 4, kOfLinear = 5;
  const struct {
    kernel_test::Case c;
    const model::Op* activation;
    size_t layout, way;
  } cases[] = {
      {{"convolution", "plain", pointwise(1, false), {{{3, 32, 7, 5}}}}, &relu, 0, kOfConvolution},
      {{"convolution", "stride", pointwise(2, false), {{{3, 32, 7, 6}}}},
       nullptr,
       0,
       kOfConvolution},
      {{"convolution", "bias", pointwise(2, true), {{{3, 20, 7, 6}}}},
       &tanh,
       kChannelsLast,
       kOfConvolution},
      {{"linear", "tokens", linear, {{{3, 6, 35}}}}, &relu, kOfLinear, kOfLinear}};
  for (const DataType type : {DataType::kFloat32, DataType::kBfloat16}) {
    if (!MakeDevice("onednn", {}).value()->Supports(type)) continue;
    for (const auto& each : cases) {
      SCOPED_TRACE(absl::StrCat(each.c.name, " in ", ToString(type)));
      const DeviceOptions options{.threads = 2, .choices_file = Fresh("product")};
      const Outcome want = Prepared({.deterministic = true}, each.c, each.activation, type);
      Prepared(options, each.c, each.activation, type);
      Rewrite(options.choices_file, [&](absl::string_view key) {
        return absl::StrContains(key, " in format ") ? each.way : each.layout;
      });
      const Outcome got = Prepared(options, each.c, each.activation, type);
      const std::vector<std::string> parts = absl::StrSplit(got.implementation, "own loops");
      EXPECT_EQ(parts.size(), 4u) << got.implementation;
      for (const auto& error : kernel_test::CompareSteps(each.c, want.step, got.step)) {
        EXPECT_LE(error.error, type == DataType::kFloat32 ? 5e-6 : 2e-2)
            << error.tensor << ", " << got.output;
      }
    }
  }
}

// A square matrix and its transpose have one layout: what one pass has copied is not what the other wants.
TEST_F(KeptChoices, AnyTwoWaysOfASquareProductGoTogether) {
  const kernel_test::Case square = {
      "linear",
      "square",
      std::make_shared<model::Linear>(model::LinearOptions{.out_features = 16}),
      {{{3, 16}}}};
  const kernel_test::Values values = kernel_test::ValuesOf(square);
  const auto step = [&](absl::string_view device_name, const DeviceOptions& options,
                        DataType precision) -> absl::StatusOr<kernel_test::StepResult> {
    GG_ASSIGN_OR_RETURN(const auto device, MakeDevice(device_name, options));
    GG_ASSIGN_OR_RETURN(const auto run,
                        kernel_test::KernelRun::Make(*device, square, {.precision = precision}));
    return run->Step(values);
  };
  const auto want = step("reference", {}, DataType::kFloat32);
  ASSERT_TRUE(want.ok()) << want.status();
  for (const DataType precision : {DataType::kFloat32, DataType::kBfloat16}) {
    const double tolerance = precision == DataType::kFloat32 ? 1e-4 : 0.2;
    const std::string path = Fresh(absl::StrCat("square", static_cast<int>(precision)));
    const DeviceOptions options{.choices_file = path};
    if (!MakeDevice("onednn", {}).value()->Supports(precision)) continue;
    const auto timed = step("onednn", options, precision);
    ASSERT_TRUE(timed.ok()) << timed.status();
    int pairs = 0;
    for (size_t forward = 0; forward < 3; ++forward) {
      for (size_t data = 0; data < 3; ++data) {
        Rewrite(path, [&](absl::string_view key) -> size_t {
          if (absl::EndsWith(key, ", forward")) return forward;
          return absl::EndsWith(key, ", data") ? data : 0;
        });
        const auto got = step("onednn", options, precision);
        if (absl::IsUnavailable(got.status())) continue;  // a way that this processor has not
        ASSERT_TRUE(got.ok()) << got.status();
        ++pairs;
        for (const auto& error : kernel_test::CompareSteps(square, *want, *got)) {
          EXPECT_LE(error.error, tolerance)
              << error.tensor << " of type " << static_cast<int>(precision) << ", ways " << forward
              << " and " << data;
        }
      }
    }
    EXPECT_GE(pairs, 4);
  }
}

}  // namespace
}  // namespace gg::onednn
