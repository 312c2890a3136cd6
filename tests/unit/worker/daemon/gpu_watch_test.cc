// SPDX-License-Identifier: Apache-2.0
#include "worker/job/gpu_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/support/nvml_on_host.h"
#include "tests/support/series_sink.h"

namespace gg {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;

class Watched : public ::testing::Test {
 protected:
  Watched() {
    LoggerOptions options;
    options.write = [this](absl::string_view line) { absl::StrAppend(&logged_, line, "\n"); };
    log_ = MakeLogger(std::move(options));
    watch_ = std::make_unique<GpuWatch>(metrics_, *log_, GG_NVML_ON_HOST);
  }

  static std::string Name(const std::string& metric, const std::string& more = "") {
    return absl::StrCat("gossipgrad_gpu_", metric, "{GPU-", kGpuOnHostUuid, more, "}");
  }

  SeriesSink metrics_;
  std::string logged_;
  std::unique_ptr<Logger> log_;
  std::unique_ptr<GpuWatch> watch_;
};

TEST_F(Watched, TheGpuOfTheJobIsAskedWhenSomebodyWantsToKnow) {
  watch_->Update();  // there is no job
  watch_->Begin("");
  watch_->Update();  // nor one on a GPU
  EXPECT_THAT(metrics_.series(), IsEmpty());

  watch_->Begin(kGpuOnHostUuid);
  EXPECT_EQ(metrics_.series().at(Name("energy_joules_total")), 0);
  watch_->Update();
  EXPECT_THAT(
      metrics_.series(),
      ElementsAre(Pair(Name("energy_joules_total"), 1000),
                  Pair(Name("memory_bytes", ",free"), double{60ull << 30}),
                  Pair(Name("memory_bytes", ",used"), double{20ull << 30}),
                  Pair(Name("temperature_celsius"), 61), Pair(Name("utilization_ratio"), 0.9)));
  watch_->End();
  watch_->Update();  // over
  EXPECT_EQ(metrics_.series().at(Name("energy_joules_total")), 2000);
  EXPECT_EQ(logged_, "");
}

TEST_F(Watched, AGpuThatIsLostShowsNoOldNumbersAndIsToldOfOnce) {
  watch_->Begin(kGpuOnHostUuid);
  {
    const GpuOnHost lost("lost");
    watch_->Update();
    EXPECT_THAT(metrics_.series(), ElementsAre(Pair(Name("energy_joules_total"), 0)));
    EXPECT_THAT(logged_, HasSubstr("GPU is lost"));
    logged_.clear();
    watch_->Update();
    EXPECT_EQ(logged_, "");
  }
  watch_->Update();
  EXPECT_EQ(metrics_.series().at(Name("utilization_ratio")), 0.9);
}

TEST_F(Watched, AWorkerWhoseGpuCannotBeWatchedWorksAllTheSame) {
  const GpuOnHost broken("broken");
  watch_->Begin(kGpuOnHostUuid);
  watch_->Update();
  EXPECT_THAT(metrics_.series(), IsEmpty());
  EXPECT_THAT(logged_, HasSubstr("version mismatch"));
}

}  // namespace
}  // namespace gg
