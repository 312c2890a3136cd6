// SPDX-License-Identifier: Apache-2.0
//
// Tells from names and a few first bytes what a directory holds. Its cost is bounded whatever the
// number of files. A directory that cannot be listed counts as empty.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_SURVEY_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_SURVEY_H_

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "worker/data/formats/image_folder.h"
#include "worker/data/formats/listing.h"

namespace gg {

// What may be a data set.
struct Sighting {
  enum class Evidence {
    kStray,    // counts only where there is nothing else: arrays without labels, a doubtful tar
    kTables,   // images in no classes, and files that may label them
    kWeak,     // counts only where there is nothing surer: nested images
    kClasses,  // several directories of images
    kNames,    // the format's own names of files or splits
  };
  std::string format, path;
  Evidence evidence = Evidence::kNames;
};

inline constexpr absl::string_view kInnermostRemedy =
    "if the innermost directories are the classes, set data.path to the table that this writes "
    "there: "
    "find -L . -mindepth 2 -type f | awk -F/ -v OFS='|' '{print $0, $(NF-1)}' > labels.csv";

// By its first members. A shard pairs images with labels, and an archive's files share no names.
enum class TarKind { kArchive, kUnknown, kShard };
TarKind KindOfTar(const std::string& path);

class Survey {
 public:
  // The result lives as long as the survey.
  const Listing& List(const std::string& directory);
  void SetListing(const std::string& directory, Listing listing) {
    listings_[directory] = std::move(listing);
  }

  // The sets that lie in `directory` itself. `format` is the job's, and gets the benefit of doubt.
  std::vector<Sighting> SetsIn(const std::string& directory, absl::string_view format);

  // The splits of a sighted image folder. kInvalidArgument: several may be the training split.
  absl::StatusOr<ImageFolderPaths> ImageSplitsIn(const std::string& directory);

  // Names of the directories in `directory` that stand for `split`, the likeliest first.
  std::vector<std::string> SplitDirectories(const std::string& directory, Split split);

  // Where tables of labels may lie, from `top` down. `classes` holds the class directories, or is "".
  std::vector<std::string> TableDirectories(const std::string& top, const std::string& classes);

  std::string Unwrapped(std::string split_directory);
  bool HoldsImages(const std::string& directory);

 private:
  TarKind TarsIn(const std::string& directory, int depth);
  void AddArrays(const std::string& directory, std::vector<Sighting>& sets);
  std::vector<std::string> ImageDirectories(const std::string& directory);
  std::vector<std::string> UnnamedTrainingSplit(const std::string& directory);
  std::vector<std::string> TrainingSplits(const std::string& directory);
  void AddImageFolder(const std::string& directory, absl::string_view format,
                      std::vector<Sighting>& sets);

  std::map<std::string, Listing> listings_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_REGISTRY_SURVEY_H_
