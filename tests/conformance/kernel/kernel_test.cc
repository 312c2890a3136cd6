// SPDX-License-Identifier: Apache-2.0
#include "tests/conformance/kernel/kernel_test.h"

#include <ostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/conformance/device/devices.h"

namespace gg::kernel_test {

void PrintTo(const Setting& setting, std::ostream* out) {
  *out << setting.device << " " << ToString(setting.precision) << " " << setting.c->FullName();
}

std::vector<Setting> AllSettings() {
  std::vector<Setting> settings;
  for (const char* name : TestDevices()) {
    auto device = MakeDevice(name, {});
    if (!device.ok()) {
      settings.push_back({name, DataType::kFloat32, &AllCases().front()});
      continue;
    }
    for (const DataType precision : kPrecisions) {
      if (!(*device)->Supports(precision)) continue;
      for (const Case& c : AllCases()) settings.push_back({name, precision, &c});
    }
  }
  return settings;
}

std::string SettingName(const testing::TestParamInfo<Setting>& info) {
  const Setting& s = info.param;
  return absl::StrCat(s.device, "_", ToString(s.precision), "_", s.c->family, "_", s.c->name);
}

void KernelTest::SetUp() {
  // Only then does cuDNN keep to algorithms that give the same bits each time.
  auto device = MakeDevice(GetParam().device, {.deterministic = GetParam().device == "cuda"});
  if (absl::IsUnavailable(device.status())) GTEST_SKIP() << device.status();
  ASSERT_TRUE(device.ok()) << device.status();
  device_ = *std::move(device);
  values_ = ValuesOf(test_case());
  if (precision() == DataType::kFloat32) return;
  auto rounded = Rounded(*device_, values_, precision());
  ASSERT_TRUE(rounded.ok()) << rounded.status();
  values_ = *std::move(rounded);
}

std::unique_ptr<KernelRun> KernelTest::Prepared(RunOptions options) {
  options.precision = precision();
  auto run = KernelRun::Make(device(), test_case(), options);
  EXPECT_TRUE(run.ok()) << run.status();
  return run.ok() ? *std::move(run) : nullptr;
}

StepResult KernelTest::Step(KernelRun& run, uint8_t poison) {
  auto result = run.Step(values_, 0, poison);
  EXPECT_TRUE(result.ok()) << result.status();
  return result.ok() ? *std::move(result) : StepResult();
}

void ExpectSmall(const std::vector<TensorError>& errors, double tolerance) {
  for (const TensorError& each : errors) {
    EXPECT_LE(each.error, tolerance) << each.tensor;
  }
}

}  // namespace gg::kernel_test
