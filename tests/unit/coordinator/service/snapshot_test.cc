// SPDX-License-Identifier: Apache-2.0
//
// Snapshots that are under way: of a store whose copies never end.
#include <memory>
#include <optional>
#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/unit/coordinator/service/server_fixture.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

class EndlessCopy final : public StoreCopy {
 public:
  absl::StatusOr<std::optional<std::string>> Next() override {
    return std::make_optional(std::string(64 << 10, 'x'));
  }
};

class EndlessStore final : public JobStore {
 public:
  absl::Status Append(absl::Span<const Event>) override { return absl::OkStatus(); }
  absl::Status Replay(absl::FunctionRef<absl::Status(const Event&)>) override {
    return absl::OkStatus();
  }
  absl::Status KeepHistories(absl::Span<const KeptHistory>) override { return absl::OkStatus(); }
  absl::StatusOr<std::string> ReadHistory(absl::string_view) override { return ""; }
  absl::Status Probe() override { return absl::OkStatus(); }
  absl::StatusOr<std::unique_ptr<StoreCopy>> BeginCopy() override {
    return std::make_unique<EndlessCopy>();
  }
  int64_t Bytes() const override { return 0; }
  absl::string_view name() const override { return "endless"; }
};

class SnapshotTest : public ServerFixture {
 protected:
  class Download {
   public:
    explicit Download(v1::JobService::Stub& jobs) {
      SetDeadline(&context_);
      reader_ = jobs.SnapshotStore(&context_, {});
    }
    bool ReadOne() {
      v1::SnapshotStoreResponse response;
      return reader_->Read(&response);
    }
    grpc::Status ReadAll() {
      while (ReadOne()) {
      }
      return reader_->Finish();
    }

   private:
    grpc::ClientContext context_;
    std::unique_ptr<grpc::ClientReader<v1::SnapshotStoreResponse>> reader_;
  };
};

TEST_F(SnapshotTest, AClientThatHangsHoldsUpNeitherJobsNorTheNextOneNorTheEnd) {
  Start(TestOptions(), std::make_unique<EndlessStore>());
  Download first(*jobs_);
  ASSERT_TRUE(first.ReadOne());
  v1::Job job;
  EXPECT_TRUE(Submit(Spec("meanwhile"), "r1", &job).ok());
  Download second(*jobs_);
  ASSERT_TRUE(second.ReadOne());
  EXPECT_EQ(first.ReadAll().error_code(), grpc::StatusCode::ABORTED);
  EXPECT_TRUE(second.ReadOne());
  server_->Shutdown(absl::ZeroDuration());
  EXPECT_FALSE(second.ReadAll().ok());
}

TEST_F(SnapshotTest, ThereIsNoneOfAStoreInMemory) {
  Start();
  const grpc::Status end = Download(*jobs_).ReadAll();
  EXPECT_EQ(end.error_code(), grpc::StatusCode::FAILED_PRECONDITION);
  EXPECT_THAT(end.error_message(), testing::HasSubstr("--store FILE"));
}

}  // namespace
}  // namespace gg
