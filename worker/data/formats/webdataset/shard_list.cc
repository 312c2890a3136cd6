// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/shard_list.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/shard_count.h"
#include "worker/data/formats/webdataset/webdataset.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

struct ShardLocation {
  std::string directory;  // with its last slash
  std::string name, query;
};

ShardLocation Locate(const std::string& shard) {
  const size_t query = std::min(IsUrl(shard) ? shard.find('?') : shard.size(), shard.size());
  const size_t name = shard.rfind('/', query) + 1;
  if (IsUrl(shard) && name == shard.find("//") + 2) {  // a host without a path
    return {shard.substr(0, query) + "/", "", shard.substr(query)};
  }
  return {shard.substr(0, name), shard.substr(name, query - name), shard.substr(query)};
}

absl::Status CheckConverted(const fs::path& directory) {
  const fs::path marker = directory / std::string(kIncompleteConversionFile);
  std::error_code error;
  if (!fs::exists(marker, error)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(marker.string(),
                   ": the conversion of this data set is incomplete; run the same `ggctl data "
                   "convert` command again to finish it"));
}

absl::Status AddShardsIn(const fs::path& directory, int depth, std::vector<std::string>& shards) {
  GG_RETURN_IF_ERROR(CheckConverted(directory));
  std::error_code error, ignored;
  for (fs::directory_iterator it(directory, error), end; !error && it != end; it.increment(error)) {
    const std::string name = it->path().filename();
    if (IsHiddenName(name)) continue;
    if (it->is_directory(ignored)) {
      if (depth == 0 ? SplitNamed(name).has_value() : !it->is_symlink(ignored)) {
        GG_RETURN_IF_ERROR(AddShardsIn(it->path(), depth + 1, shards));
      }
    } else if (IsShardName(name)) {
      shards.push_back(it->path());
    }
  }
  if (!error) return absl::OkStatus();
  return absl::PermissionDeniedError(absl::StrCat(
      directory.string(), ": cannot list the directory: ", error.message(), "; make it readable"));
}

// After `gunzip --keep`, both forms of a shard lie side by side.
void DropPackedTwins(std::vector<std::string>& shards) {
  const std::set<std::string> all(shards.begin(), shards.end());
  std::erase_if(shards, [&](const std::string& shard) {
    fs::path plain = shard;
    if (plain.extension() == ".gz") return all.contains(plain.replace_extension(""));
    return plain.extension() == ".tgz" && all.contains(plain.replace_extension(".tar"));
  });
}

absl::StatusOr<std::vector<std::string>> ShardsAt(const std::string& pattern) {
  if (IsUrl(pattern)) {
    const ShardLocation at = Locate(pattern);
    if (!at.name.empty() || !at.query.empty()) return ExpandBraces(pattern);
    return absl::InvalidArgumentError(
        absl::StrCat(DisplayPath(pattern),
                     ": a server's directory cannot be listed; name the "
                     "shards, as in train-{000000..000015}.tar"));
  }
  std::error_code error;
  std::vector<std::string> paths = {pattern}, shards;
  if (!fs::exists(pattern, error)) {  // a name may hold braces
    GG_ASSIGN_OR_RETURN(paths, ExpandBraces(pattern));
  }
  fs::path checked;
  for (const std::string& given : paths) {
    const fs::path path = fs::absolute(given, error);
    const fs::file_status status = fs::status(path, error);
    if (fs::is_directory(status)) {
      std::vector<std::string> found;
      GG_RETURN_IF_ERROR(AddShardsIn(path, 0, found));
      if (found.empty()) {
        return absl::NotFoundError(absl::StrCat(
            given, ": no .tar files here or in train/, val/ or test/; name the shards' directory"));
      }
      DropPackedTwins(found);
      std::sort(found.begin(), found.end());
      shards.insert(shards.end(), found.begin(), found.end());
      continue;
    }
    if (std::exchange(checked, path.parent_path()) != path.parent_path()) {
      GG_RETURN_IF_ERROR(CheckConverted(checked));
    }
    if (status.type() == fs::file_type::not_found) {
      return absl::NotFoundError(absl::StrCat(
          given, paths.size() > 1 ? ": this shard is missing; fetch it, or correct the range"
                                  : ": no such file or directory; correct the path"));
    }
    shards.push_back(path);
  }
  return shards;
}

// `listed`: the shards were found in a directory, and the job has not named each.
ShardList SortIntoSplits(const std::vector<std::string>& shards, bool listed) {
  // A directory that holds all shards, such as ~/test-run, says nothing about their splits.
  std::string shared = Locate(shards.front()).directory;
  for (const std::string& shard : shards) {
    const auto end = std::mismatch(shared.begin(), shared.end(), shard.begin(), shard.end()).first;
    shared.erase(end, shared.end());
  }
  shared.resize(shared.rfind('/') + 1);

  ShardList list;
  for (const std::string& shard : shards) {
    const ShardLocation at = Locate(shard);
    std::string name = at.name;
    if (!SplitNamed(name) && at.directory.size() > shared.size()) {
      name = at.directory.substr(shared.size());
    }
    if (listed && !SplitNamed(name)) {
      list.unused.push_back(shard);
    } else if (SplitNamed(name) != Split::kTest) {
      list.train.push_back(shard);
    } else {
      (NamesTestProper(name) ? list.test : list.validation).push_back(shard);
    }
  }
  if (list.train.empty()) list.train.swap(list.unused);
  const ShardLocation first = Locate((list.train.empty() ? shards : list.train).front());
  list.class_files = {absl::StrCat(first.directory, "classes.txt", first.query)};
  // Where the hosts of URLs differ, `shared` is only their scheme.
  if (shared != first.directory && !absl::EndsWith(shared, "//") && !shared.empty()) {
    list.class_files.push_back(absl::StrCat(shared, "classes.txt", first.query));
  }
  return list;
}

constexpr char kPartOfShardsRemedy[] = "name these with braces";

// For shards that a directory has given.
absl::Status CheckEvaluatedShards(const ShardList& list) {
  return CheckShardCount(list.test.empty() ? list.validation : list.test, kPartOfShardsRemedy);
}

}  // namespace

absl::StatusOr<ShardList> ListShards(const DataSpec& spec) {
  GG_ASSIGN_OR_RETURN(const std::vector<std::string> shards, ShardsAt(spec.path));
  std::error_code error;
  const bool listed = fs::is_directory(spec.path, error);
  ShardList list = SortIntoSplits(shards, listed);
  if (listed) GG_RETURN_IF_ERROR(CheckShardCount(list.train, kPartOfShardsRemedy));
  if (listed && spec.test_path.empty()) GG_RETURN_IF_ERROR(CheckEvaluatedShards(list));
  if (list.train.empty()) {
    list.train = shards;
    list.test.clear();
    list.validation.clear();
    list.warnings.push_back({"spec.data.path",
                             "all shards are named as test or validation data, and are trained on",
                             "name the training shards in data.path"});
  }
  if (listed) {  // it may hold nothing but train/
    list.class_files.push_back(fs::path(spec.path) / "classes.txt");
  }
  if (spec.test_path.empty()) return list;

  list.replaced = list.test;
  list.replaced.insert(list.replaced.end(), list.validation.begin(), list.validation.end());
  GG_ASSIGN_OR_RETURN(list.test, ShardsAt(spec.test_path));
  list.validation.clear();
  if (fs::is_directory(spec.test_path, error)) {  // it may hold the training shards too
    ShardList named = SortIntoSplits(list.test, true);
    if (!named.test.empty() || !named.validation.empty()) {
      list.test = std::move(named.test);
      list.validation = std::move(named.validation);
    }
    GG_RETURN_IF_ERROR(CheckEvaluatedShards(list));
  }
  std::set<fs::path> tested;
  for (const std::string& shard : list.test) tested.insert(fs::path(shard).lexically_normal());
  const auto is_tested = [&](const fs::path& shard) {
    return tested.contains(shard.lexically_normal());
  };
  std::erase_if(list.unused, is_tested);
  if (std::all_of(list.train.begin(), list.train.end(), is_tested)) {
    list.warnings.push_back({"spec.data.test_path", "the test shards are the training shards",
                             "name other shards, or remove data.test_path to hold out a share"});
  } else {
    std::erase_if(list.train, is_tested);
  }
  return list;
}

}  // namespace gg
