// SPDX-License-Identifier: Apache-2.0
#include "rdma/load_verbs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cerrno>

#include "rdma/verbs_table.h"
#include "tests/support/fake_rdma/fabric.h"

namespace gg::rdma {
namespace {

using ::testing::HasSubstr;

void ExpectUnavailable(const absl::Status& status, const char* words, const char* remedy) {
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(status.message()), HasSubstr(words));
  EXPECT_THAT(std::string(status.message()), HasSubstr(remedy));
}

TEST(LoadVerbs, AMissingLibraryIsNamedWithItsPackage) {
  ExpectUnavailable(OpenVerbsLibrary("libibverbs-not-here.so.1").status(),
                    "cannot open libibverbs-not-here.so.1", "install libibverbs1");
}

TEST(LoadVerbs, ALibraryWithoutTheFunctionsIsTooOld) {
  ExpectUnavailable(OpenVerbsLibrary("libc.so.6").status(), "has no ibv_fork_init@IBVERBS_1.1",
                    "install libibverbs1 32 or later");
}

TEST(LoadVerbs, TheSystemsLibraryHasEveryFunction) {
  const auto verbs = OpenVerbsLibrary("libibverbs.so.1");
  if (!verbs.ok() &&
      std::string(verbs.status().message()).find("cannot open") != std::string::npos) {
    GTEST_SKIP() << verbs.status().message();
  }
  ASSERT_TRUE(verbs.ok()) << verbs.status();
  EXPECT_NE((*verbs)->query_gid_table, nullptr);
}

TEST(LoadVerbs, NoModuleAndNoDeviceHaveTheirRemedies) {
  VerbsTable table = *FakeFabric({}).verbs();
  ExpectUnavailable(CheckAnyDevice(table), "no RDMA device", "rdma link add");
  table.get_device_list = [](int* /*count*/) -> ibv_device** {
    errno = ENOSYS;
    return nullptr;
  };
  ExpectUnavailable(CheckAnyDevice(table), "Function not implemented", "modprobe ib_uverbs");
}

}  // namespace
}  // namespace gg::rdma
