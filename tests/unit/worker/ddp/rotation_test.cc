// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/rotation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gg {
namespace {

using testing::ElementsAre;

// Returns the paths that `listener` can delete, once `teller` has seen its own files.
std::vector<std::string> Hear(Rotation& teller, const FileTree& its_files, Rotation& listener,
                              const FileTree& files, const FileTree& last_save = {}) {
  teller.Observe(its_files, /*is_settled=*/true);
  listener.Apply(teller.TakeNews());
  return PathsOf(listener.LeftBehind(files, last_save));
}

TEST(Rotation, ARenamedDirectoryGoesOnlyWithItsFiles) {
  Rotation first(true, {});
  Rotation second(false, {});
  const FileTree shards = {
      {"own/", {}}, {"own/r1", {6}}, {"s1/", {}}, {"s1/r1", {7}}, {"tmp/", {}}};
  first.Observe({{"tmp/", {}}}, /*is_settled=*/false);
  EXPECT_THAT(Hear(first, {{"s1/", {}}, {"s1/r0", {1}}}, second, shards), ElementsAre());
  EXPECT_THAT(Hear(first, {{"best/", {}}, {"best/r0", {1}}}, second, shards), ElementsAre());
  const FileTree replaced = {{"best/", {}}, {"best/r0", {.inode = 1, .modified_nanos = 9}}};
  EXPECT_THAT(Hear(first, replaced, second, shards), ElementsAre("s1/", "s1/r1"));
  EXPECT_THAT(Hear(first, replaced, second, shards, {{"s1/r1", {7}}}), ElementsAre());
  EXPECT_THAT(Hear(first, {{"s1/", {}}}, second, shards), ElementsAre());
}

TEST(Rotation, ARestoredCopyGoesWhenAnotherRankHasDeletedItsOwn) {
  const FileTree restored = {{"kept", {1}}, {"old", {2}}, {"rewritten", {3}}};
  Rotation first(true, restored);
  Rotation second(false, restored);
  EXPECT_THAT(Hear(second, {}, first, restored), ElementsAre());
  EXPECT_THAT(Hear(second, {{"kept", {1}}, {"new", {5}}}, first,
                   {{"kept", {1}}, {"old", {2}}, {"rewritten", {4}}}),
              ElementsAre("old"));
}

}  // namespace
}  // namespace gg
