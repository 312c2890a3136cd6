// SPDX-License-Identifier: Apache-2.0
//
// Lists and uploads artifacts; download.h fetches them. A transfer continues where a broken
// connection or a restart of either end has left it.
// Thread-safety: one transfer at a time.
// Errors: those of artifact.h and block_transfer.h.
#ifndef GOSSIPGRAD_FILES_CLIENT_H_
#define GOSSIPGRAD_FILES_CLIENT_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "files/artifact.h"
#include "files/channel.h"
#include "files/local_files.h"

namespace gg {

class FileClient {
 public:
  explicit FileClient(FileClientOptions options) : channel_(std::move(options)) {}

  const FileClientOptions& options() const { return channel_.options(); }

  absl::StatusOr<std::vector<Artifact>> List(const std::string& job_id);
  // These two are as in FileService. The first speaks for the job of the options.
  absl::Status AnnounceModel(uint64_t bytes);
  absl::Status NotePull(const Artifact& model);
  // Returns whether the coordinator has answered that it does not know the job. It needs no token.
  absl::StatusOr<bool> HasForgotten(const std::string& job_id);

  // Adds the list to `artifact`, and sends the blocks that the coordinator lacks. `name` is that of
  // the directory, or of the first file.
  absl::Status Upload(Artifact artifact, const std::string& name, const LocalFiles& files);
  absl::Status Upload(Artifact artifact, const ArtifactReader& files);

  // Downloads and verifies the artifact's own files. It continues with what `directory` has of them.
  absl::Status ReceiveOwnFiles(const Artifact& artifact, const std::string& directory);

 private:
  gossipgrad::v1::ListArtifactsRequest ListRequest(const std::string& job_id) const;
  // Returns when the artifact is complete, or lacks only blocks.
  absl::StatusOr<gossipgrad::v1::PutChunkResponse> SendList(const Artifact& artifact,
                                                            absl::string_view list);

  FileChannel channel_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_CLIENT_H_
