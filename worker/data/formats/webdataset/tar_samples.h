// SPDX-License-Identifier: Apache-2.0
//
// Groups the members of a shard into samples as the webdataset package does: adjacent members whose
// paths agree up to the first dot of the base name belong together.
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
  struct Group {
    std::string key, first_name;
    std::set<std::string> extensions;
    std::optional<TarMember> image;
    bool plain_image = false;                 // "jpg", which wins over "seg.png"
    std::vector<std::string> images, labels;  // the member that is used, then its equals
    bool has_link = false;
    LabelSource source = LabelSource::kNone;
    std::string label;
  };

  static LabelSource SourceOf(absl::string_view extension);
  void CloseGroup();

  Group group_;
  LabelSource awaited_ = LabelSource::kNone;
  ShardContent content_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_TAR_SAMPLES_H_
