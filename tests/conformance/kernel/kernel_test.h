// SPDX-License-Identifier: Apache-2.0
//
// Test fixtures: each test runs for every device that is there, every precision that it has, every case.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_TESTS_CONFORMANCE_KERNEL_KERNEL_TEST_H_
#define GOSSIPGRAD_TESTS_CONFORMANCE_KERNEL_KERNEL_TEST_H_

#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kernels/check/cases.h"
#include "kernels/check/kernel_run.h"
#include "kernels/device.h"
#include "tests/conformance/kernel/compare.h"

namespace gg::kernel_test {

struct Setting {
  std::string device;
  DataType precision;
  const Case* c;
};
void PrintTo(const Setting& setting, std::ostream* out);

// A device that is not there has one setting, whose tests are skipped with the reason.
std::vector<Setting> AllSettings();
std::string SettingName(const testing::TestParamInfo<Setting>& info);

#define GG_FOR_ALL_CASES(suite)                                                           \
  INSTANTIATE_TEST_SUITE_P(All, suite, testing::ValuesIn(gg::kernel_test::AllSettings()), \
                           gg::kernel_test::SettingName)

class KernelTest : public testing::TestWithParam<Setting> {
 protected:
  void SetUp() override;

  Device& device() { return *device_; }
  const Case& test_case() const { return *GetParam().c; }
  DataType precision() const { return GetParam().precision; }
  double tolerance() const { return Tolerance(precision()); }
  size_t inputs() const { return test_case().inputs.size(); }
  // The case's own, rounded to the precision.
  const Values& values() const { return values_; }

  // With the precision of the setting. A failure of the test and null where it cannot be prepared.
  std::unique_ptr<KernelRun> Prepared(RunOptions options = {});
  // A training step with the values of the case; a failure of the test where it fails.
  StepResult Step(KernelRun& run, uint8_t poison = kNanPoison);

 private:
  std::unique_ptr<Device> device_;
  Values values_;
};

void ExpectSmall(const std::vector<TensorError>& errors, double tolerance);

}  // namespace gg::kernel_test

#endif  // GOSSIPGRAD_TESTS_CONFORMANCE_KERNEL_KERNEL_TEST_H_
