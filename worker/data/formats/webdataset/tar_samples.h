// SPDX-License-Identifier: Apache-2.0
//
// Groups the members of a shard into samples as the webdataset package does: adjacent members whose
// paths agree up to the first dot of the base name belong together. Where that would merge whole
// samples, as cat.1.jpg and cat.1.cls with cat.2.jpg and cat.2.cls, the last dot counts.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_TAR_SAMPLES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_TAR_SAMPLES_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "worker/data/formats/open_data.h"
#include "worker/data/formats/webdataset/tar.h"

namespace gg {

inline constexpr int32_t kMaxShardLabel = 999999;

struct ShardContent {
  struct Sample {
    TarMember image;  // of at most kMaxRecordBytes
    int32_t label = 0;
  };
  std::vector<Sample> samples;
  std::vector<SkippedFile> skipped;  // by member name
  bool has_labels = false;           // some member is a label, valid or not
  bool has_nested_images = false;    // some image lies in a directory
  std::string ambiguity;  // the first choice between equally likely images or labels, in words
};

class TarSamples final : public TarReader::Visitor {
 public:
  bool OnMember(const TarMember& member) override;
  void OnContent(absl::string_view content) override;
  // Once, after the last member.
  ShardContent Take();

 private:
  // Where a label can be. The first of these that a sample has counts.
  enum class LabelSource { kClassFile, kNamedClassFile, kJson, kText, kNone };
  struct Member {
    TarMember file;
    std::optional<std::string> label;
  };

  // `dot` is where the extension of a name begins.
  static LabelSource SourceOf(absl::string_view name, size_t dot);
  static void AddSample(absl::Span<const Member> members, size_t dot, ShardContent& content);
  void CloseGroup();

  std::vector<Member> group_;  // their names agree up to the first dot
  std::string key_;
  std::set<std::string> extensions_;
  ShardContent content_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_TAR_SAMPLES_H_
