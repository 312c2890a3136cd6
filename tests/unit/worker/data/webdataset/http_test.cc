// SPDX-License-Identifier: Apache-2.0
#include "core/status.h"
#include "tests/support/test_files.h"
#include "tests/unit/worker/data/webdataset/shard_files.h"
#include "tests/unit/worker/data/webdataset/test_server.h"
#include "worker/data/formats/webdataset/http_client.h"
#include "worker/data/formats/webdataset/shard_cache.h"
#include "worker/data/formats/webdataset/webdataset.h"

namespace gg {
namespace {

using absl::StatusCode;
using State = TestServer::State;

constexpr auto kAlways = [] { return absl::OkStatus(); };

absl::StatusOr<std::string> FetchText(HttpClient& http, const RemoteFile& file, uint64_t offset,
                                      uint64_t length) {
  std::string text;
  GG_RETURN_IF_ERROR(
      http.Fetch(file, offset, length, kAlways, [&](uint64_t at, absl::Span<const uint8_t> bytes) {
        EXPECT_EQ(at, offset + text.size());
        text.append(bytes.begin(), bytes.end());
        return absl::OkStatus();
      }));
  return text;
}

TEST(HttpClientTest, ResumesAfterFaultsWithAndWithoutRanges) {
  for (const bool ranges : {true, false}) {
    TestServer server;
    server.With([&](State& s) {
      s.files["/a"] = "0123456789";
      s.redirects["/b"] = "/a";
      s.ranges = ranges;
      s.faults = {TestServer::kHangUp, 429};
    });
    HttpClient http;
    const RemoteFile file = http.Stat(server.Url("/b"), kAlways).value();
    EXPECT_EQ(file.size, 10u);
    EXPECT_EQ(file.ranges, ranges);
    server.With([](State& s) { s.faults = {0, TestServer::kHalfBody, 503, 408}; });
    EXPECT_EQ(FetchText(http, file, 2, 7).value(), "2345678");
    EXPECT_TRUE(server.state().faults.empty());
  }
}

TEST(HttpClientTest, ReadsASmallFileAcrossFaultsUpToALimit) {
  TestServer server;
  server.With([](State& s) {
    s.files = {{"/a", "0123456789"}, {"/empty", ""}};
    s.faults = {TestServer::kHalfBody, 503};
  });
  HttpClient http;
  EXPECT_EQ(http.Read(server.Url("/a"), 99, kAlways).value(), "0123456789");
  EXPECT_EQ(http.Read(server.Url("/a"), 4, kAlways).value(), "0123");
  EXPECT_EQ(http.Read(server.Url("/empty"), 4, kAlways).value(), "");
}

TEST(HttpClientTest, KeepsItsConnection) {
  TestServer server;
  server.With([](State& s) { s.files["/a"] = "0123456789"; });
  HttpClient http;
  const RemoteFile file = http.Stat(server.Url("/a"), kAlways).value();
  for (int i = 0; i < 5; ++i) EXPECT_EQ(FetchText(http, file, i, 1).value(), absl::StrCat(i));
  EXPECT_EQ(server.state().connections, 1);
}

TEST(HttpClientTest, GivesUpWithoutShowingSecrets) {
  TestServer server;
  const TestFolder folder;
  folder.Write("local", "text");
  HttpClient http({absl::Seconds(1), absl::Milliseconds(200), absl::Milliseconds(200)});
  const auto expect = [&](const char* path, std::deque<int> faults, StatusCode code,
                          const char* text) {
    server.With([&](State& s) { s.faults = faults; });
    const auto status = http.Stat(server.Url(path, "me:secret@") + "?key=secret", kAlways).status();
    ExpectRefusal(status, code, text);
    ExpectRefusal(status, code, path);
    EXPECT_EQ(status.message().find("secret"), std::string::npos) << status;
  };
  server.With([&](State& s) {
    s.redirects = {{"/file", "file://" + folder.In("local")}, {"/loop", "/loop"}};
  });
  expect("/a", {}, StatusCode::kNotFound, "HTTP 404");
  expect("/a", {403}, StatusCode::kPermissionDenied, "HTTP 403");
  EXPECT_EQ(server.state().requests, 2);
  expect("/a", std::deque<int>(50, 500), StatusCode::kFailedPrecondition, "HTTP 500");
  expect("/a", {TestServer::kSilence}, StatusCode::kFailedPrecondition, "Timeout");
  expect("/file", {}, StatusCode::kFailedPrecondition, "another protocol");
  expect("/loop", {}, StatusCode::kFailedPrecondition, "too many redirects");
}

TEST(ShardCacheTest, CountsDownloadsAndEvictsOnlyIdleCopies) {
  const TestFolder folder;
  folder.Write("shards/dead-60.tar.part", "left by a killed process");
  const auto cache = ShardCache::Open(folder.path(), 100, true, kAlways).value();
  const auto reserve = [&](const char* name) {
    return cache
        ->Reserve(
            name, [](const std::string&) { return true; }, kAlways)
        .value();
  };
  const auto first = reserve("a-60.tar");
  ASSERT_NE(first.download, nullptr);
  EXPECT_EQ(cache->Find("a-60.tar"), nullptr);
  EXPECT_EQ(reserve("a-60.tar").download, nullptr);
  EXPECT_TRUE(reserve("b-60.tar").full);
  ASSERT_TRUE(first.download->Write(0, BytesOfText(std::string(60, 'a'))).ok());
  ASSERT_TRUE(first.download->Commit().ok());
  auto copy = cache->Find("a-60.tar");
  EXPECT_TRUE(reserve("b-60.tar").full);
  copy.reset();
  EXPECT_NE(reserve("b-60.tar").download, nullptr);
  EXPECT_EQ(cache->Find("a-60.tar"), nullptr);
  EXPECT_FALSE(std::filesystem::exists(folder.In("shards/b-60.tar.part")));
}

// Four shards of 0.4 MiB.
class RemoteShardsTest : public ::testing::Test {
 protected:
  static constexpr size_t kPadding = 100000;

  RemoteShardsTest() {
    server_.With([&](State& s) {
      for (int i = 0; i < 4; ++i)
        s.files[absl::StrCat("/s", i, ".tar")] = ShardOf(4 * i, 4, kPadding);
    });
    spec_.path = server_.Url("/s{0..3}.tar?key=1");
    options_.cache_dir = cache_.path();
  }
  absl::StatusOr<FoundData> Open() { return OpenWebDataset(spec_, options_); }
  uint64_t CacheBytes() const {
    const auto names = std::vector<std::filesystem::path>(
        std::filesystem::directory_iterator(cache_.In("shards")), {});
    uint64_t bytes = 0;
    for (const auto& name : names) {
      std::error_code gone;
      const uint64_t size = std::filesystem::file_size(name, gone);
      if (!gone) bytes += size;
    }
    return bytes;
  }

  TestFolder cache_;
  TestServer server_;
  DataSpec spec_;
  OpenOptions options_;
};

TEST_F(RemoteShardsTest, DownloadsEachShardOnce) {
  server_.With([](State& s) { s.files["/classes.txt"] = "a\nb\nc\n"; });
  const FoundData found = Open().value();
  EXPECT_THAT(found.train->class_names, ::testing::ElementsAre("a", "b", "c"));
  EXPECT_EQ(found.train->Name(0), server_.Url("/s0.tar: 0.png"));
  const FoundData again = Open().value();
  const int requests = server_.state().requests;
  ExpectSamples(*again.train, 0, 16, kPadding);
  EXPECT_EQ(server_.state().requests, requests);
  EXPECT_EQ(server_.state().whole_files.at("/s3.tar"), 1);
}

TEST_F(RemoteShardsTest, ReadsByRangeBeyondTheCache) {
  spec_.cache_mib = 1;
  const FoundData found = Open().value();
  for (int epoch = 0; epoch < 30; ++epoch) ExpectSamples(*found.train, 0, 16, kPadding);
  EXPECT_EQ(CacheBytes(), 2 * ShardOf(0, 4, kPadding).size());
  for (const auto& [path, count] : server_.state().whole_files) EXPECT_EQ(count, 1) << path;
  EXPECT_TRUE(found.warnings.empty());
}

TEST_F(RemoteShardsTest, RefillsAClearedCache) {
  const FoundData found = Open().value();
  std::filesystem::remove_all(cache_.In("shards"));
  for (int epoch = 0; epoch < 30; ++epoch) ExpectSamples(*found.train, 0, 16, kPadding);
  EXPECT_EQ(CacheBytes(), 4 * ShardOf(0, 4, kPadding).size());
}

TEST_F(RemoteShardsTest, EvictsWithinTheBoundIfRangeIsIgnored) {
  spec_.cache_mib = 1;
  server_.With([](State& s) { s.ranges = false; });
  const FoundData first = Open().value(), second = Open().value();
  EXPECT_EQ(first.warnings.at(0).field, "spec.data.cache_mib");
  server_.With([&](State& s) { s.on_request = [&] { EXPECT_LE(CacheBytes(), 1u << 20); }; });
  std::vector<std::thread> readers;
  for (const FoundData* found : {&first, &second, &first, &second}) {
    readers.emplace_back([found] {
      for (int epoch = 0; epoch < 3; ++epoch) ExpectSamples(*found->train, 0, 16, kPadding);
    });
  }
  for (std::thread& reader : readers) reader.join();
  server_.With([](State& s) { s.files["/s1.tar"] = ShardOf(0, 11, kPadding); });
  ExpectRefusal(Open().status(), StatusCode::kInvalidArgument, "s1.tar: the shard has 2 MiB");
}

TEST_F(RemoteShardsTest, WorksWithoutACacheDirectory) {
  options_.cache_dir = "";
  for (const bool ranges : {true, false}) {
    server_.With([&](State& s) { s.ranges = ranges; });
    ExpectSamples(*Open().value().train, 0, 16, kPadding);
  }
}

TEST_F(RemoteShardsTest, AChangedOrMissingShardFailsTheSource) {
  spec_.cache_mib = 0;
  const FoundData found = Open().value();
  server_.With([](State& s) {
    s.files["/s0.tar"] = ShardOf(1, 4, kPadding);
    s.files.erase("/s3.tar");
  });
  std::vector<uint8_t> record;
  ExpectRefusal(found.train->Read(0, record), StatusCode::kFailedPrecondition,
                "s0.tar: the file changed");
  ExpectRefusal(found.train->Read(15, record), StatusCode::kFailedPrecondition, "s3.tar: HTTP 404");
  ExpectRefusal(Open().status(), StatusCode::kNotFound, "s3.tar: HTTP 404");
  spec_.path = server_.Url("/");
  ExpectRefusal(Open().status(), StatusCode::kInvalidArgument, "name the shards");
}

TEST_F(RemoteShardsTest, TrustsNoCopyOfAShardWithoutAVersion) {
  spec_.path = server_.Url("/s0.tar");
  server_.With([](State& s) { s.etags = false; });
  ExpectSamples(*Open().value().train, 0, 4, kPadding);
  server_.With([](State& s) { s.files["/s0.tar"] = ShardOf(1, 4, kPadding); });
  ExpectSamples(*Open().value().train, 1, 4, kPadding);
}

TEST_F(RemoteShardsTest, AsksWhetherToContinueOnlyWhileOpening) {
  bool cancelled = false;
  options_.may_continue = [&] { return cancelled ? absl::AbortedError("stop") : absl::OkStatus(); };
  spec_.cache_mib = 0;
  const FoundData found = Open().value();
  cancelled = true;
  ExpectSamples(*found.train, 0, 16, kPadding);

  server_.With([](State& s) { s.faults.assign(4, TestServer::kSilence); });
  options_.may_continue = [&] {
    return server_.state().faults.empty() ? absl::AbortedError("stop") : absl::OkStatus();
  };
  EXPECT_EQ(Open().status(), absl::AbortedError("stop"));
}

}  // namespace

}  // namespace gg
