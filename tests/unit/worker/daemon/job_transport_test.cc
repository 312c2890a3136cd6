// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_transport.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/support/inproc/inproc_transport.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

class JobTransportTest : public ::testing::Test {
 protected:
  static JobSpec Wants(const char* transport) {
    JobSpec spec;
    spec.workers.transport = transport;
    return spec;
  }
  static View Of(const std::string& a, const std::string& b) {
    return {1, {{"a", "", {}, a}, {"b", "", {}, b}}};
  }
  std::string Refusal(const JobTransports& transports, const View& view) {
    const auto chosen = ChooseTransport(transports, Wants("rdma"), view, 0);
    EXPECT_EQ(chosen.status().code(), absl::StatusCode::kFailedPrecondition);
    return std::string(chosen.status().message());
  }

  const std::unique_ptr<InprocNetwork> wire_ = MakeInprocNetwork();
  const std::unique_ptr<Transport> plain_ = wire_->MakeTransport({}),
                                   rdma_ = wire_->MakeTransport({});
  const JobTransports both_ = {plain_.get(), rdma_.get()}, one_ = {plain_.get(), nullptr};
  const View able_ = Of("ethernet 10.0.0.1", "ethernet 10.0.0.2");
};

TEST_F(JobTransportTest, TakesRdmaWhereItIsAndMayBe) {
  EXPECT_EQ(*ChooseTransport(both_, Wants("auto"), able_, 0), rdma_.get());
  EXPECT_EQ(*ChooseTransport(both_, Wants("rdma"), able_, 0), rdma_.get());
  EXPECT_EQ(*ChooseTransport(both_, Wants("grpc"), able_, 0), plain_.get());
  EXPECT_EQ(*ChooseTransport(one_, Wants("auto"), able_, 0), plain_.get());
  // The others may have it.
  EXPECT_EQ(*ChooseTransport(both_, Wants("auto"), Of("ethernet 10.0.0.1", ""), 0), rdma_.get());
}

TEST_F(JobTransportTest, ADemandThatCannotBeMetNamesWorkerAndReason) {
  EXPECT_THAT(Refusal(both_, Of("ethernet 10.0.0.1", "none: the port is down")),
              AllOf(HasSubstr("worker b"), HasSubstr("the port is down")));
  EXPECT_THAT(Refusal(both_, Of("ethernet 10.0.0.1", "ethernet fd00::1")), HasSubstr("IPv6"));
  EXPECT_THAT(Refusal(one_, able_), HasSubstr("this worker has none"));
  const View alone{1, {{"a", ""}}};
  EXPECT_TRUE(ChooseTransport(one_, Wants("rdma"), alone, 0).ok());
}

}  // namespace
}  // namespace gg
