// SPDX-License-Identifier: Apache-2.0
#include "platform/gpu/nvml.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/support/nvml_on_host.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

constexpr double kGiB = 1 << 30;

void ExpectUnavailable(const absl::Status& status, const std::string& part) {
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr(part));
}

GpuMeter Meter() {
  absl::StatusOr<GpuMeter> meter = GpuMeter::Open(kGpuOnHostUuid, GG_NVML_ON_HOST);
  EXPECT_TRUE(meter.ok()) << meter.status();
  return *std::move(meter);
}

TEST(Nvml, AMachineWithoutADriverIsToldWhatIsMissing) {
  ExpectUnavailable(GpuMeter::Open(kGpuOnHostUuid, "libnot-there.so.1").status(),
                    "cannot open libnot-there.so.1");
  ExpectUnavailable(ListGpus("libm.so.6").status(), "libm.so.6 has no function nvmlInit_v2");
}

TEST(Nvml, ADriverThatDoesNotWorkSaysWhy) {
  const GpuOnHost broken("broken");
  ExpectUnavailable(ListGpus(GG_NVML_ON_HOST).status(), "Driver/library version mismatch");
}

TEST(Nvml, ReadsTheGpuThatIsAskedFor) {
  const GpuMeter meter = Meter();
  EXPECT_EQ(meter.name(), std::string("GPU-") + kGpuOnHostUuid);
  const GpuReadings first = meter.Read().value(), second = meter.Read().value();
  EXPECT_EQ(first.utilization, 0.9);
  EXPECT_EQ(first.used_bytes, 20 * kGiB);
  EXPECT_EQ(first.free_bytes, 60 * kGiB);
  EXPECT_EQ(first.celsius, 61);
  EXPECT_EQ(second.joules.value() - first.joules.value(), 1000);
  ExpectUnavailable(
      GpuMeter::Open("ffffffff-0405-0607-0809-0a0b0c0d0e0f", GG_NVML_ON_HOST).status(),
      "does not give GPU-ffffffff-0405-0607-0809-0a0b0c0d0e0f: Not Found");
}

TEST(Nvml, WhatAllPartsOfAGpuDoIsNotToldOfOne) {
  const GpuOnHost part("part");
  const GpuMeter meter = Meter();
  EXPECT_EQ(meter.name(), std::string("MIG-") + kGpuOnHostUuid);
  const GpuReadings readings = meter.Read().value();
  EXPECT_EQ(readings.used_bytes, 20 * kGiB);
  EXPECT_EQ(readings.celsius, 61);
  EXPECT_FALSE(readings.utilization.has_value());
  EXPECT_FALSE(readings.joules.has_value());
}

TEST(Nvml, WhatAGpuCannotTellIsMissingAndTheRestIsThere) {
  const GpuOnHost old("old");
  const GpuReadings readings = Meter().Read().value();
  EXPECT_FALSE(readings.joules.has_value());
  EXPECT_EQ(readings.utilization, 0.9);
}

TEST(Nvml, AGpuThatIsLostIsAnError) {
  const GpuMeter meter = Meter();
  const GpuOnHost lost("lost");
  ExpectUnavailable(meter.Read().status(), "GPU is lost");
  ExpectUnavailable(GpuMeter::Open(kGpuOnHostUuid, GG_NVML_ON_HOST).status(), "GPU is lost");
  const GpuList list = ListGpus(GG_NVML_ON_HOST).value();
  ASSERT_EQ(list.gpus.size(), 1u);
  ExpectUnavailable(list.gpus[0].working, "GPU is lost");
}

TEST(Nvml, ListsWhatTheDriverShows) {
  const GpuList list = ListGpus(GG_NVML_ON_HOST).value();
  EXPECT_EQ(list.driver, "580.65.06");
  ASSERT_EQ(list.gpus.size(), 1u);
  EXPECT_EQ(list.gpus[0].name, "NVIDIA Test");
  EXPECT_EQ(list.gpus[0].now.free_bytes, 60 * kGiB);
  EXPECT_TRUE(list.gpus[0].working.ok());
}

}  // namespace
}  // namespace gg
