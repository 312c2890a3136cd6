// SPDX-License-Identifier: Apache-2.0
//
// FileService: checks who may touch which files (docs/security.md#files), tells the loop of
// uploaded checkpoints, and has old files collected.
// Thread-safety: thread-safe. Calls run on gRPC's synchronous threads, so the disk delays no
// heartbeat.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_FILE_SERVICE_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_FILE_SERVICE_H_

#include <atomic>
#include <map>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "coordinator/service/loop.h"
#include "core/clock.h"
#include "files/store.h"
#include "gossipgrad/v1/file_service.grpc.pb.h"

namespace gg {

inline constexpr char kKeepsNoFiles[] =
    "the coordinator keeps no files: start it with --state-dir or --store, and --files-gib above 0";

class FileServiceImpl final : public gossipgrad::v1::FileService::Service {
 public:
  // `loop` outlives the service.
  FileServiceImpl(CoordinatorLoop* loop, std::string ca_directory)
      : loop_(loop), store_(loop->options().files.get()), ca_directory_(std::move(ca_directory)) {}
  ~FileServiceImpl() override;

  // Once the loop runs, and before a worker can register.
  void Start();

  grpc::Status PutChunk(grpc::ServerContext* context,
                        const gossipgrad::v1::PutChunkRequest* request,
                        gossipgrad::v1::PutChunkResponse* response) override;
  grpc::Status GetChunk(grpc::ServerContext* context,
                        const gossipgrad::v1::GetChunkRequest* request,
                        gossipgrad::v1::GetChunkResponse* response) override;
  grpc::Status ListArtifacts(grpc::ServerContext* context,
                             const gossipgrad::v1::ListArtifactsRequest* request,
                             gossipgrad::v1::ListArtifactsResponse* response) override;
  grpc::Status NotePull(grpc::ServerContext* context,
                        const gossipgrad::v1::NotePullRequest* request,
                        gossipgrad::v1::NotePullResponse* response) override;
  grpc::Status AnnounceModel(grpc::ServerContext* context,
                             const gossipgrad::v1::AnnounceModelRequest* request,
                             gossipgrad::v1::AnnounceModelResponse* response) override;
  grpc::Status LocateBlocks(grpc::ServerContext* context,
                            const gossipgrad::v1::LocateBlocksRequest* request,
                            gossipgrad::v1::LocateBlocksResponse* response) override;
  grpc::Status MoveBlock(grpc::ServerContext* context,
                         const gossipgrad::v1::MoveBlockRequest* request,
                         gossipgrad::v1::MoveBlockResponse* response) override;
  grpc::Status ProbeBucket(grpc::ServerContext* context,
                           const gossipgrad::v1::ProbeBucketRequest* request,
                           gossipgrad::v1::ProbeBucketResponse* response) override;
  grpc::Status GetLog(grpc::ServerContext* context, const gossipgrad::v1::GetLogRequest* request,
                      gossipgrad::v1::GetLogResponse* response) override;
  grpc::Status SnapshotFiles(grpc::ServerContext* context,
                             const gossipgrad::v1::SnapshotFilesRequest* request,
                             grpc::ServerWriter<gossipgrad::v1::GetChunkResponse>* writer) override;

 private:
  using Use = ObjectUse;

  // Returns what the store needs to know of the caller's job.
  absl::StatusOr<UploadingJob> Authorize(const grpc::ServerContext& context,
                                         const gossipgrad::v1::FileAccess& access,
                                         const Artifact& artifact, Use use);
  grpc::Status Serve(grpc::ServerContext& context, absl::FunctionRef<absl::Status()> work);
  // Shares the memory for chunks among the connections that move blocks.
  uint64_t ChunkBytesFor(const std::string& peer);
  void PublishUploads(const std::string& job_id);
  // Has old jobs forgotten, unless their files are the only copy of a result.
  void ExpireJobs();
  void Collect();
  void CollectUntilEnd();

  CoordinatorLoop* const loop_;
  FileStore* const store_;          // null: the coordinator keeps no files
  const std::string ca_directory_;  // "" = none
  std::atomic<bool> is_backing_up_ = false;
  std::atomic<int> calls_ = 0;
  Monitor monitor_;  // also orders what is published
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
  Mutex peers_mu_;
  std::map<std::string, absl::Time> peers_
      ABSL_GUARDED_BY(peers_mu_);                          // when each last moved a block
  absl::Time next_reconciliation_ = absl::InfinitePast();  // these two are Collect's
  absl::Time next_warning_ = absl::InfinitePast();
  std::thread collector_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_FILE_SERVICE_H_
