// SPDX-License-Identifier: Apache-2.0
//
// Checkpoints on disk: whole or not there, whatever ends their writer.
#include "worker/checkpoint/store.h"
#include "tests/support/test_files.h"

#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "core/rng.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kernels/host_view.h"
#include "kernels/reference/reference_device.h"
#include "model/ops/tensors.h"
#include "worker/engine/state/replica_files.h"
#include "worker/optim/optimizer.h"

namespace gg {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class Store : public ::testing::Test {
 protected:
  Store() {
    network_ = Build({24});
    Fill(*network_, 1);
  }

  std::unique_ptr<Network> Build(std::vector<int64_t> hidden,
                                 const std::string& name = "lenet-bn") {
    NetworkOptions options;
    options.model.name = name;
    options.model.hidden = std::move(hidden);
    options.input = {1, 28, 28};
    options.batch_size = 2;
    auto network = MakeNetwork(*device_, options);
    EXPECT_TRUE(network.ok()) << network.status();
    EXPECT_TRUE((*network)->arena().AllocateState(*device_, 2).ok());
    return *std::move(network);
  }

  // Other values in every tensor, which the gaps between them do not get.
  void Fill(Network& network, int from) {
    ParamArena& arena = network.arena();
    float value = static_cast<float>(from);
    for (BlockIndex b = 0; b < arena.block_count(); ++b) {
      for (const TensorInfo& t : arena.block(b).tensors) {
        for (size_t i = 0; i < t.count; ++i) {
          arena.weights()[t.offset + i] = value += 0.25f;
          arena.state(0)[t.offset + i] = value + 1;
          arena.state(1)[t.offset + i] = value + 2;
        }
      }
    }
    for (float& buffer : arena.buffers()) buffer = value += 1;
  }

  ReplicaCopy Copy() { return CopyReplica(*device_, *network_).value(); }
  static CheckpointManifest Manifest(Rank replica = 0, int workers = 1) {
    CheckpointManifest manifest;
    manifest.job = "a";
    manifest.replica = replica;
    manifest.workers = workers;
    manifest.samples = 10;
    return manifest;
  }

  // The newest whose replica 0 is whole; 0: none.
  uint64_t NewestSound() const {
    for (const StoredCheckpoint& checkpoint : ListCheckpoints(folder_)) {
      if (!checkpoint.replicas.empty() && CheckReplica(checkpoint, 0).ok())
        return checkpoint.id.number;
    }
    return 0;
  }

  const TestFolder temporary_;
  const std::string folder_ = temporary_.path().string();
  const std::unique_ptr<Device> device_ = MakeReferenceDevice();
  std::unique_ptr<Network> network_;
};

TEST_F(Store, AReplicaComesBackWithEveryNumber) {
  const auto bytes = WriteReplica(folder_, {12, 3}, Manifest(1, 2), SnapshotOf(Copy()));
  ASSERT_TRUE(bytes.ok()) << bytes.status();
  const std::vector<StoredCheckpoint> found = ListCheckpoints(folder_);
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(NameOf(found[0].id), "checkpoint-000012-view-3");
  EXPECT_THAT(found[0].replicas, ElementsAre(1));
  EXPECT_EQ(ListCheckpoints(found[0].folder + "/").size(), 1u);  // it can be named by itself
  const auto manifest = CheckReplica(found[0], 1);
  ASSERT_TRUE(manifest.ok()) << manifest.status();
  const std::unique_ptr<Network> other = Build({24});
  const auto read = ReadReplica(Locate(found[0], *manifest), other->Snapshot().value());
  ASSERT_TRUE(read.ok()) << read.status();
  ASSERT_TRUE(RestoreReplica(*read, *device_, *other).ok());
  ParamArena &a = network_->arena(), &b = other->arena();
  EXPECT_EQ(a.weights(), b.weights());
  EXPECT_EQ(a.buffers(), b.buffers());
  for (int i = 0; i < 2; ++i) EXPECT_EQ(a.state(i), b.state(i));
}

TEST_F(Store, ARenamedCheckpointOpensByItsPathAndIsNeverDeleted) {
  CheckpointManifest manifest = Manifest();
  manifest.state.standing.checkpoints = 12;
  ASSERT_TRUE(WriteReplica(folder_, {12, 3}, manifest, SnapshotOf(Copy())).ok());
  fs::rename(folder_ + "/checkpoint-000012-view-3", folder_ + "/best");
  EXPECT_THAT(ListCheckpoints(folder_), ::testing::IsEmpty());
  DeleteOldCheckpoints(folder_, {13, 3}, 0);
  const std::vector<StoredCheckpoint> found = ListCheckpoints(folder_ + "/best/");
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(NameOf(found[0].id), "checkpoint-000012-view-0");
  EXPECT_TRUE(CheckReplica(found[0], 0).ok());
}

TEST_F(Store, OptimizerStateIsFoundByNameAndZeroWhereItIsMissing) {
  ReplicaCopy copy = Copy();
  ParamArena& arena = network_->arena();
  const TensorInfo& first = arena.block(0).tensors.front();
  std::vector<float> expected(arena.state(0).begin(), arena.state(0).end());
  std::fill_n(expected.begin(), first.count, 0.0f);
  copy.optimizer.pop_back();
  copy.optimizer[0].front().name = "now.a.buffer";
  std::reverse(copy.optimizer[0].begin(), copy.optimizer[0].end());
  Fill(*network_, 7);
  ASSERT_TRUE(RestoreReplica(copy, *device_, *network_).ok());
  EXPECT_EQ(arena.state(0), absl::MakeSpan(expected));
  EXPECT_THAT(arena.state(1), ::testing::Each(0.0f));
}

TEST_F(Store, ATensorIsSkippedOnlyWhereTheModelHasAConstantInstead) {
  ReplicaCopy copy = Copy();
  model::Graph like = copy.model;
  const std::vector<float> values = {1, 2, 3};
  copy.model.parameters.push_back({"std", {3}, {}, std::make_shared<std::vector<float>>(values)});
  ASSERT_TRUE(WriteReplica(folder_, {1, 1}, Manifest(), SnapshotOf(copy)).ok());
  const StoredCheckpoint found = ListCheckpoints(folder_).front();
  const CheckpointManifest manifest = CheckReplica(found, 0).value();
  EXPECT_THAT(ReadReplica(Locate(found, manifest), like).status().message(),
              HasSubstr("unexpected: std"));

  like.buffers.push_back({.name = "std", .shape = {3}});
  const ReplicaCopy as_buffer = ReadReplica(Locate(found, manifest), like).value();
  EXPECT_EQ(*as_buffer.model.buffers.back().values, values);
  EXPECT_THAT(as_buffer.now_constant, ElementsAre());

  like.buffers.pop_back();
  like.nodes.push_back(
      {"c", std::make_shared<model::Constant>(model::ConstantOptions{{3}, values})});
  const ReplicaCopy as_constant = ReadReplica(Locate(found, manifest), like).value();
  EXPECT_THAT(as_constant.now_constant, ElementsAre("std"));
  EXPECT_EQ(as_constant.model.buffers.size(), like.buffers.size());
}

TEST_F(Store, AnotherModelIsRefusedWithWhatDiffers) {
  ASSERT_TRUE(WriteReplica(folder_, {1, 1}, Manifest(), SnapshotOf(Copy())).ok());
  const StoredCheckpoint found = ListCheckpoints(folder_).front();
  const auto read = ReadReplica(Locate(found, CheckReplica(found, 0).value()),
                                Build({24}, "mlp")->Snapshot().value());
  EXPECT_EQ(read.status().code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(read.status().message(), HasSubstr("missing: "));
}

TEST_F(Store, DamageAndCutsAreFound) {
  ASSERT_TRUE(WriteReplica(folder_, {1, 1}, Manifest(), SnapshotOf(Copy())).ok());
  const StoredCheckpoint found = ListCheckpoints(folder_).front();
  for (const char* name : {"replica-0000.safetensors", "replica-0000.optimizer.safetensors"}) {
    const fs::path path = fs::path(found.folder) / name;
    const auto size = fs::file_size(path);
    {
      std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
      file.seekp(static_cast<std::streamoff>(size / 2));
      file.put('x');
    }
    EXPECT_EQ(CheckReplica(found, 0).status().code(), absl::StatusCode::kDataLoss) << name;
    fs::resize_file(path, size - 1);
    EXPECT_THAT(CheckReplica(found, 0).status().message(), HasSubstr("were written")) << name;
    fs::remove(path);
    EXPECT_EQ(CheckReplica(found, 0).status().code(), absl::StatusCode::kNotFound) << name;
    ASSERT_TRUE(WriteReplica(folder_, {1, 1}, Manifest(), SnapshotOf(Copy())).ok());
  }
}

TEST_F(Store, OldOnesAreDeletedAndNothingElse) {
  for (uint64_t number = 1; number <= 4; ++number)
    ASSERT_TRUE(WriteReplica(folder_, {number, 1}, Manifest(), SnapshotOf(Copy())).ok());
  fs::create_directories(fs::path(folder_) / "notes");
  DeleteOldCheckpoints(folder_, {4, 1}, 1);  // another worker has its part of the fourth already
  const std::vector<StoredCheckpoint> left = ListCheckpoints(folder_);
  ASSERT_EQ(left.size(), 2u);
  EXPECT_EQ(left[1].id.number, 3u);
  EXPECT_TRUE(fs::exists(fs::path(folder_) / "notes"));
}

TEST_F(Store, OnesWithoutAllReplicasDoNotPushOutAWholeOne) {
  const ReplicaCopy copy = Copy();
  const auto write = [&](uint64_t number, Rank replica, int workers) {
    ASSERT_TRUE(
        WriteReplica(folder_, {number, 1}, Manifest(replica, workers), SnapshotOf(copy)).ok());
  };
  const auto numbers = [&] {
    std::vector<uint64_t> left;
    for (const StoredCheckpoint& checkpoint : ListCheckpoints(folder_))
      left.push_back(checkpoint.id.number);
    return left;
  };
  for (const Rank replica : {0, 1}) write(1, replica, 2);
  for (const uint64_t number : {2, 3, 4}) write(number, 0, 2);  // no room for the other
  DeleteOldCheckpoints(folder_, {5, 1}, 2);
  EXPECT_THAT(numbers(), ElementsAre(4, 3, 1));
  // One worker is left: its whole checkpoint has fewer replicas.
  write(5, 0, 1);
  DeleteOldCheckpoints(folder_, {6, 1}, 2);
  EXPECT_THAT(numbers(), ElementsAre(5, 4));
}

TEST_F(Store, OneWithTheReplicasOfAllItsWritersIsComplete) {
  const ReplicaCopy copy = Copy();
  for (const Rank replica : {0, 1})
    ASSERT_TRUE(WriteReplica(folder_, {1, 1}, Manifest(replica, 2), SnapshotOf(copy)).ok());
  CheckpointManifest one_of_many = Manifest(0, 100);
  one_of_many.writers = 1;
  for (const uint64_t number : {2, 3})
    ASSERT_TRUE(WriteReplica(folder_, {number, 1}, one_of_many, SnapshotOf(copy)).ok());
  DeleteOldCheckpoints(folder_, {4, 1}, 1);
  const std::vector<StoredCheckpoint> left = ListCheckpoints(folder_);
  ASSERT_EQ(left.size(), 1u);
  EXPECT_EQ(left[0].id.number, 3u);
}

TEST_F(Store, AFolderOfOneWorkersOwnKeepsNoMoreThanIsAskedFor) {
  // Others have joined after the first, and their replicas are elsewhere.
  for (const uint64_t number : {1, 2, 3, 4}) {
    const int workers = static_cast<int>(number);
    ASSERT_TRUE(
        WriteReplica(folder_, {number, number}, Manifest(0, workers), SnapshotOf(Copy())).ok());
  }
  DeleteOldCheckpoints(folder_, {5, 5}, 1);
  const std::vector<StoredCheckpoint> left = ListCheckpoints(folder_);
  ASSERT_EQ(left.size(), 1u);
  EXPECT_EQ(left[0].id.number, 4u);
}

// Runs `write` in a process of its own; returns how that ended.
template <typename Write>
int InProcess(Write write) {
  const pid_t pid = fork();
  if (pid == 0) {
    const rlimit none = {0, 0};
    setrlimit(RLIMIT_CORE, &none);
    write();
    _exit(0);
  }
  int status = 0;
  EXPECT_EQ(waitpid(pid, &status, 0), pid);
  return status;
}

void LimitFiles(uint64_t bytes) {
  const rlimit limit = {bytes, bytes};
  setrlimit(RLIMIT_FSIZE, &limit);
}

// The kernel ends a process that writes a file beyond its limit at that very byte.
TEST_F(Store, AWriterThatIsKilledAtAnyByteLeavesTheOneBefore) {
  const ReplicaCopy copy = Copy();
  ASSERT_TRUE(WriteReplica(folder_, {1, 1}, Manifest(), SnapshotOf(copy)).ok());
  uint64_t largest = 0;
  for (const auto& file : fs::directory_iterator(ListCheckpoints(folder_).front().folder))
    largest = std::max<uint64_t>(largest, file.file_size());
  Rng rng(11, "kills");
  uint64_t whole = 1;
  int killed = 0;
  for (uint64_t number = 2; number <= 201; ++number) {
    // Some of them are not reached.
    const uint64_t limit = rng.Below(largest + largest / 10);
    const int status = InProcess([&] {
      LimitFiles(limit);
      DeleteOldCheckpoints(folder_, {number, 1}, 2);
      if (!WriteReplica(folder_, {number, 1}, Manifest(), SnapshotOf(copy)).ok()) _exit(1);
    });
    if (WIFSIGNALED(status)) {
      ASSERT_EQ(WTERMSIG(status), SIGXFSZ);
      ++killed;
    } else {
      ASSERT_EQ(status, 0);
      whole = number;
    }
    ASSERT_EQ(NewestSound(), whole) << "after number " << number;
  }
  EXPECT_GT(killed, 100);
  EXPECT_LT(killed, 200);
}

TEST_F(Store, AFullDiskIsAnErrorAndCostsNothingElse) {
  const ReplicaCopy copy = Copy();
  ASSERT_TRUE(WriteReplica(folder_, {1, 1}, Manifest(), SnapshotOf(copy)).ok());
  const fs::path whole = ListCheckpoints(folder_).front().folder;
  // No room for anything, and room for all but the optimizer's state, which is twice as large.
  for (const uint64_t room : {uint64_t{1000}, fs::file_size(whole / "replica-0000.safetensors")}) {
    SCOPED_TRACE(room);
    const int status = InProcess([&] {
      signal(SIGXFSZ, SIG_IGN);
      LimitFiles(room);
      const auto written = WriteReplica(folder_, {2, 1}, Manifest(), SnapshotOf(copy));
      _exit(written.ok() ? 1 : absl::IsResourceExhausted(written.status()) ? 0 : 2);
    });
    EXPECT_EQ(status, 0);
    EXPECT_EQ(NewestSound(), 1u);
    EXPECT_FALSE(fs::exists(fs::path(folder_) / NameOf({2, 1})));  // nothing half written stays
  }
}

}  // namespace
}  // namespace gg
