// SPDX-License-Identifier: Apache-2.0
#include "security/access.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "gossipgrad/v1/file_service.pb.h"
#include "gossipgrad/v1/job_service.pb.h"
#include "gossipgrad/v1/join_service.pb.h"
#include "gossipgrad/v1/peer.pb.h"
#include "gossipgrad/v1/worker_control.pb.h"

namespace gg {
namespace {

using testing::HasSubstr;

constexpr char kGet[] = "/gossipgrad.v1.JobService/GetJob";
constexpr char kSubmit[] = "/gossipgrad.v1.JobService/SubmitJob";
constexpr char kDrain[] = "/gossipgrad.v1.JobService/DrainWorker";
constexpr char kConnect[] = "/gossipgrad.v1.WorkerControl/Connect";
constexpr char kExchange[] = "/gossipgrad.v1.PeerService/Exchange";

bool May(Role role, const char* method) {
  return MayCall(Certificate{.name = "x", .roles = {role}, .not_before = {}, .not_after = {}},
                 method)
      .ok();
}

TEST(Access, EachRoleMayCallWhatItNeeds) {
  struct Row {
    Role role;
    bool get, submit, drain, connect, exchange;
  };
  for (const Row& row : {Row{Role::kCoordinator, false, false, false, false, false},
                         Row{Role::kJoin, false, false, false, false, false},
                         Row{Role::kWorker, false, false, false, true, true},
                         Row{Role::kObserve, true, false, false, false, false},
                         Row{Role::kSubmit, true, true, false, false, false},
                         Row{Role::kAdmin, true, true, true, false, false}}) {
    EXPECT_EQ(May(row.role, kGet), row.get) << Name(row.role);
    EXPECT_EQ(May(row.role, kSubmit), row.submit) << Name(row.role);
    EXPECT_EQ(May(row.role, kDrain), row.drain) << Name(row.role);
    EXPECT_EQ(May(row.role, kConnect), row.connect) << Name(row.role);
    EXPECT_EQ(May(row.role, kExchange), row.exchange) << Name(row.role);
    EXPECT_EQ(May(row.role, "/gossipgrad.v1.JoinService/Join"), row.role == Role::kJoin);
    EXPECT_EQ(May(row.role, "/gossipgrad.v1.JoinService/CreateToken"), row.role == Role::kAdmin);
    EXPECT_TRUE(May(row.role, "/grpc.health.v1.Health/Check"));
    EXPECT_FALSE(May(row.role, "/gossipgrad.v1.JobService/Unheard"));
  }
}

TEST(Access, TheRefusalSaysWhoAndWhatItTakes) {
  const absl::Status status = MayCall(
      Certificate{.name = "ann", .roles = {Role::kObserve}, .not_before = {}, .not_after = {}},
      kSubmit);
  EXPECT_EQ(status.code(), absl::StatusCode::kPermissionDenied);
  EXPECT_THAT(std::string(status.message()), HasSubstr("ann (observe) may not call SubmitJob"));
  EXPECT_THAT(std::string(status.message()), HasSubstr("gossipgrad:submit"));
}

TEST(Access, EveryMethodOfEveryServiceHasARule) {
  for (const google::protobuf::FileDescriptor* file :
       {gossipgrad::v1::SubmitJobRequest::descriptor()->file(),
        gossipgrad::v1::WorkerMessage::descriptor()->file(),
        gossipgrad::v1::Frame::descriptor()->file(), gossipgrad::v1::Artifact::descriptor()->file(),
        gossipgrad::v1::JoinRequest::descriptor()->file()}) {
    for (int s = 0; s < file->service_count(); ++s) {
      for (int m = 0; m < file->service(s)->method_count(); ++m) {
        const std::string method = absl::StrCat("/", file->service(s)->full_name(), "/",
                                                file->service(s)->method(m)->name());
        EXPECT_NE(FindRule(method), nullptr) << method;
      }
    }
  }
}

}  // namespace
}  // namespace gg
