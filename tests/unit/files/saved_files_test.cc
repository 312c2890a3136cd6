// SPDX-License-Identifier: Apache-2.0
#include "files/saved_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/support/test_files.h"

namespace gg {
namespace {

// Returns a time of the disk's clock that lies between what was written and what will be.
int64_t AwaitFileTick(const TestFolder& job) {
  const auto touch = [&] {
    job.Write(".mark", "x");
    return ChangedNanosOf(job.In(".mark"));
  };
  const int64_t before = touch();
  while (touch() == before) {
  }
  return before;
}

TEST(SavedFiles, AreNeitherInputNorDownloadsNorCaches) {
  const TestFolder job;
  const std::string large(2 << 20, 'x');
  job.Write("train.py", "");
  job.Write("out/of-an-earlier-job.pt", "");
  SavedFilesRule rule = {.arrived_nanos = AwaitFileTick(job), .output = "out/"};
  for (const char* name : {"args.json", "images/1.png", "runs/config.json"}) job.Write(name, "");
  for (const char* name : {"corpus.bin", "out/first.pt", "inherited.pt"}) job.Write(name, large);
  rule.joined_nanos = AwaitFileTick(job);
  for (const char* name : {"best.pt", "runs/events", "hf_cache/a", "__pycache__/a", ".hidden/a",
                           "tagged/CACHEDIR.TAG", "out/final.safetensors"})
    job.Write(name, "");
  rule.known = {"inherited.pt"};
  rule.skipped = {"out/final.safetensors"};
  // args.json might say that corpus.bin is there.
  EXPECT_THAT(PathsOf(ListSavedFiles(job.In(""), rule)),
              testing::ElementsAre("best.pt", "inherited.pt", "out/", "out/first.pt", "runs/",
                                   "runs/config.json", "runs/events"));
  rule.is_result = true;
  EXPECT_THAT(PathsOf(ListSavedFiles(job.In(""), rule)),
              testing::ElementsAre("args.json", "best.pt", "inherited.pt", "out/", "out/first.pt",
                                   "runs/", "runs/config.json", "runs/events"));
}

}  // namespace
}  // namespace gg
