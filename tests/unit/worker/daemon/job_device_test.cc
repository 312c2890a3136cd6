// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_device.h"

#include "gtest/gtest.h"
#include "worker/engine/engine.h"

namespace gg {
namespace {

TEST(JobDevice, IsTheWorkersWhereTheJobAsksForNoOther) {
  ComputeParts parts;
  parts.device_name = "reference";
  parts.device = MakeDevice("reference", {}).value();
  std::unique_ptr<Device> own;
  JobSpec spec;
  EXPECT_EQ(parts.DeviceFor(spec, own).value(), parts.device.get());
  spec.train.deterministic = true;
  EXPECT_NE(parts.DeviceFor(spec, own).value(), parts.device.get());
}

TEST(JobDevice, HasWhatTheJobAsksFor) {
  TrainSpec spec;
  EXPECT_FALSE(DeviceOptionsOf(spec).tf32);
  EXPECT_FALSE(DeviceOptionsOf(spec).capture);
  spec.precision = "tf32";
  spec.cuda_graphs = true;
  EXPECT_TRUE(DeviceOptionsOf(spec).tf32);
  EXPECT_TRUE(DeviceOptionsOf(spec).capture);
}

TEST(JobDevice, Tf32IsOfGpusAlone) {
  TrainSpec spec;
  spec.precision = "tf32";
  const absl::Status status = CheckPrecision(spec, *MakeDevice("reference", {}).value());
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace gg
