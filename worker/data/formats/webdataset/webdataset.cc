// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/webdataset/webdataset.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/first_names.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "core/utf8.h"
#include "worker/data/formats/record_index.h"
#include "worker/data/formats/text_encoding.h"
#include "worker/data/formats/webdataset/shard_list.h"
#include "worker/data/formats/webdataset/shard_source.h"
#include "worker/data/formats/webdataset/tar_samples.h"

namespace gg {
namespace {

// Change it with the rules of TarSamples, so that cached indexes are built again.
constexpr absl::string_view kSampleRulesVersion = "2";
constexpr uint64_t kMaxClassFileBytes = uint64_t{64} << 20;
// The note of an index without samples: images lie in directories, and nothing is a label. One
// with samples may have a ShardContent::ambiguity as its note.
constexpr absl::string_view kClassDirectoriesNote = "class directories";
constexpr absl::string_view kClassFileRemedy =
    "write one line for each label, beginning with label 0";
constexpr absl::string_view kSampleRemedy =
    "give each sample an image and an integer label as adjacent members, such as 0001.jpg and "
    "0001.cls (tar --sort=name keeps them together)";

std::string MemberName(const ShardSource::Shard& shard, absl::string_view member) {
  return absl::StrCat(shard.name, ": ", PrintableText(member));
}

// The shards of one split: `count` of those of `source`, from `first` on.
struct SplitShards {
  std::shared_ptr<const ShardSource> source;
  size_t first = 0, count = 0;
  const ShardSource::Shard& operator[](size_t i) const { return source->shards()[first + i]; }
};

struct TarDataset final : Dataset {
  SplitShards shards;
  std::shared_ptr<const RecordIndex> index;

  int64_t size() const override { return index->size(); }
  int32_t label(int64_t i) const override { return index->entry(i).label; }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    const IndexEntry entry = index->entry(i);
    record.resize(entry.length);
    return shards.source->Read(shards.first + entry.shard, entry.offset, absl::MakeSpan(record),
                               may_continue);
  }
  std::string Name(int64_t i) const override {
    const IndexEntry entry = index->entry(i);
    return MemberName(shards[entry.shard], entry.name);
  }
  uint64_t Length(int64_t i) const override { return index->entry(i).length; }

  std::function<absl::Status()> may_continue = [] { return absl::OkStatus(); };
};

absl::Status BuildTarIndex(const SplitShards& shards, const OpenOptions& options,
                           IndexBuilder& builder) {
  // Only this many shards' samples wait in memory to be added in order.
  constexpr size_t kWindow = 4 * kConcurrentShards;
  bool has_labels = false, has_nested_images = false;
  std::string ambiguity;
  for (size_t begin = 0; begin < shards.count; begin += kWindow) {
    std::vector<TarSamples> window(std::min(kWindow, shards.count - begin));
    GG_RETURN_IF_ERROR(ForEachInParallel(window.size(), kConcurrentShards, options.may_continue,
                                         [&](size_t i, MayContinue may_continue) {
                                           return shards.source->Scan(shards.first + begin + i,
                                                                      window[i], may_continue);
                                         }));
    for (size_t i = 0; i < window.size(); ++i) {
      const ShardContent content = window[i].Take();
      for (const auto& [image, label] : content.samples) {
        builder.Add({image.name, label, static_cast<uint32_t>(begin + i), image.offset,
                     static_cast<uint32_t>(image.size)});
      }
      for (const SkippedFile& skipped : content.skipped) {
        builder.Skip(MemberName(shards[begin + i], skipped.name), PrintableText(skipped.reason));
      }
      has_labels |= content.has_labels;
      has_nested_images |= content.has_nested_images;
      if (ambiguity.empty() && !content.ambiguity.empty()) {
        ambiguity = MemberName(shards[begin + i], content.ambiguity);
      }
    }
  }
  if (has_nested_images && !has_labels) builder.SetNotes({std::string(kClassDirectoriesNote)});
  if (!ambiguity.empty()) builder.SetNotes({ambiguity});
  return absl::OkStatus();
}

// It may be empty. `classes` covers its own labels.
absl::StatusOr<std::shared_ptr<TarDataset>> IndexSplit(const SplitShards& shards,
                                                       const OpenOptions& options) {
  std::string names, identities(kSampleRulesVersion);
  for (size_t i = 0; i < shards.count; ++i) {
    absl::StrAppend(&names, shards[i].name, "\n");
    absl::StrAppend(&identities, shards[i].identity, "\n");
  }
  auto data = std::make_shared<TarDataset>();
  data->encoding = RecordEncoding::kImage;
  data->shards = shards;
  GG_ASSIGN_OR_RETURN(data->index,
                      RecordIndex::Cached(options, "webdataset " + ShardDigest(names),
                                          ShardDigest(identities), [&](IndexBuilder& builder) {
                                            return BuildTarIndex(shards, options, builder);
                                          }));
  for (int64_t i = 0; i < data->size(); ++i) {
    data->classes = std::max<int64_t>(data->classes, data->label(i) + 1);
  }
  return data;
}

absl::Status NoSamplesError(const TarDataset& data) {
  const std::string where = absl::StrCat(
      data.shards[0].name,
      data.shards.count > 1 ? absl::StrCat(" and ", data.shards.count - 1, " more") : "");
  if (!data.index->notes().empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat(where,
                     ": holds directories of images without labels, so it is an archive and not a "
                     "WebDataset shard; unpack it with `tar -xf` and name the directory"));
  }
  const std::vector<SkippedFile>& skipped = data.index->skipped();
  return absl::InvalidArgumentError(absl::StrCat(
      where, ": no usable sample",
      skipped.empty() ? "" : absl::StrCat(" (", skipped[0].name, ": ", skipped[0].reason, ")"),
      "; ", kSampleRemedy, ", or unpack the file if it is an archive of another format"));
}

// kNotFound: there is none.
absl::StatusOr<std::string> ReadClassFile(const std::string& path, HttpClient& http,
                                          const OpenOptions& options) {
  const absl::Status too_large = absl::InvalidArgumentError(
      absl::StrCat(DisplayPath(path), ": is larger than ", kMaxClassFileBytes >> 20,
                   " MiB; write one class name per line"));
  if (!IsUrl(path)) {
    GG_ASSIGN_OR_RETURN(const auto file, DataFile::Open(path));
    if (file->size() > kMaxClassFileBytes) return too_large;
    std::string text(file->size(), '\0');
    GG_RETURN_IF_ERROR(
        Annotate(file->ReadAt(0, {reinterpret_cast<uint8_t*>(text.data()), text.size()}), path));
    return text;
  }
  absl::StatusOr<std::string> text = http.Read(path, kMaxClassFileBytes + 1, options.may_continue);
  // Object stores answer so for a missing file, and for a signature that was made for another.
  if (absl::IsPermissionDenied(text.status()) || absl::IsInvalidArgument(text.status())) {
    return absl::NotFoundError(text.status().message());
  }
  if (text.ok() && text->size() > kMaxClassFileBytes) return too_large;
  return text;
}

absl::StatusOr<std::vector<std::string>> ReadClassNames(const ShardList& list, HttpClient& http,
                                                        const OpenOptions& options,
                                                        std::vector<DataWarning>& warnings) {
  std::vector<std::string> names;
  for (const std::string& path : list.class_files) {
    const absl::StatusOr<std::string> file = ReadClassFile(path, http, options);
    if (absl::IsNotFound(file.status())) continue;
    GG_RETURN_IF_ERROR(file.status());
    const absl::StatusOr<std::string> decoded = DecodeText(*file, options.encoding);
    GG_RETURN_IF_ERROR(Annotate(decoded.status(), DisplayPath(path)));
    const std::string text = absl::StrReplaceAll(absl::StripTrailingAsciiWhitespace(*decoded),
                                                 {{"\r\n", "\n"}, {"\r", "\n"}});
    if (text.empty()) continue;
    if (std::count(text.begin(), text.end(), '\n') > kMaxShardLabel) {
      return absl::InvalidArgumentError(absl::StrCat(DisplayPath(path), ": has more than ",
                                                     kMaxShardLabel + 1,
                                                     " lines; write one class name per line"));
    }
    bool warned = false;
    for (absl::string_view line : absl::StrSplit(text, '\n')) {
      line = absl::StripAsciiWhitespace(line);
      if (line.empty() && !std::exchange(warned, true)) {
        warnings.push_back({"spec.data.path",
                            absl::StrCat(DisplayPath(path), ": line ", names.size() + 1,
                                         " is blank, and counts as label ", names.size()),
                            std::string(kClassFileRemedy)});
      }
      names.push_back(line.empty() ? absl::StrCat(names.size()) : ValidUtf8(line));
    }
    break;
  }
  return names;
}

// Training, test and validation shards. They share a source where they can, so that they do not
// evict each other from the cache.
absl::StatusOr<std::array<SplitShards, 3>> OpenSplitShards(const ShardList& list,
                                                           const std::shared_ptr<HttpClient>& http,
                                                           const DataSpec& spec,
                                                           const OpenOptions& options,
                                                           std::vector<DataWarning>& warnings) {
  const std::array lists = {&list.train, &list.test, &list.validation};
  std::array<SplitShards, 3> splits;
  for (const bool remote : {false, true}) {
    std::vector<std::string> paths;
    std::vector<SplitShards*> members;
    for (size_t i = 0; i < lists.size(); ++i) {
      if (lists[i]->empty() || IsUrl(lists[i]->front()) != remote) continue;
      splits[i] = {nullptr, paths.size(), lists[i]->size()};
      members.push_back(&splits[i]);
      paths.insert(paths.end(), lists[i]->begin(), lists[i]->end());
    }
    if (paths.empty()) continue;
    GG_ASSIGN_OR_RETURN(const auto source,
                        remote ? OpenRemoteShards(paths, http, spec.cache_mib, options, warnings)
                               : OpenLocalShards(paths, options));
    for (SplitShards* split : members) split->source = source;
  }
  return splits;
}

// Null if neither has a labelled sample.
absl::StatusOr<std::shared_ptr<TarDataset>> ChooseTestShards(const SplitShards& test,
                                                             const SplitShards& validation,
                                                             const DataSpec& spec,
                                                             const OpenOptions& options,
                                                             std::vector<DataWarning>& warnings) {
  std::shared_ptr<TarDataset> chosen;
  absl::Status unusable;
  for (const SplitShards* shards : {&test, &validation}) {
    if (shards->count == 0) continue;
    if (chosen != nullptr) {
      warnings.push_back({"spec.data.test_path",
                          absl::StrCat("the validation shards, such as ", validation[0].name,
                                       ", are not used, because there are test shards"),
                          "name them in data.test_path to evaluate on them"});
      break;
    }
    GG_ASSIGN_OR_RETURN(chosen, IndexSplit(*shards, options));
    if (chosen->size() > 0) continue;
    unusable = NoSamplesError(*std::exchange(chosen, nullptr));
    warnings.push_back({"spec.data.test_path",
                        absl::StrCat("the shards such as ", (*shards)[0].name,
                                     " are not used, because they have no labelled image"),
                        "name labelled test shards in data.test_path"});
  }
  if (chosen == nullptr && !spec.test_path.empty()) return unusable;
  return chosen;
}

void AddSkippedSamples(const RecordIndex& index, FoundData& found) {
  for (const SkippedFile& file : index.skipped()) NoteSkipped(found, file.name, file.reason);
  found.skipped_count += index.skipped_count() - static_cast<int64_t>(index.skipped().size());
}

// `test` is null, or one of the lists of `list`.
void NoteSources(const ShardList& list, const std::vector<std::string>* test, FoundData& found) {
  for (const auto* paths : {&list.train, &list.class_files, &list.test, &list.validation,
                            &list.unused, &list.replaced}) {
    auto& to = paths == &list.train || paths == &list.class_files || paths == test ? found.sources
                                                                                   : found.reported;
    to.insert(to.end(), paths->begin(), paths->end());
  }
  if (list.unused.empty()) return;
  WarnOfData(found,
             absl::StrCat("these shards are not used, because their names have no split: ",
                          FirstNames(list.unused, 3)),
             "to train on them, put \"train-\" before their names; to evaluate on them, name them "
             "in data.test_path");
}

}  // namespace

absl::StatusOr<FoundData> OpenWebDataset(const DataSpec& spec, const OpenOptions& options) {
  GG_ASSIGN_OR_RETURN(const ShardList list, ListShards(spec));
  FoundData found;
  found.warnings = list.warnings;
  const auto http = std::make_shared<HttpClient>();
  GG_ASSIGN_OR_RETURN(const auto shards,
                      OpenSplitShards(list, http, spec, options, found.warnings));
  GG_ASSIGN_OR_RETURN(std::vector<std::string> names,
                      ReadClassNames(list, *http, options, found.warnings));
  GG_ASSIGN_OR_RETURN(const auto train, IndexSplit(shards[0], options));
  if (train->size() == 0) return NoSamplesError(*train);
  GG_ASSIGN_OR_RETURN(const auto test,
                      ChooseTestShards(shards[1], shards[2], spec, options, found.warnings));
  NoteSources(list,
              test == nullptr                                                ? nullptr
              : shards[1].count > 0 && test->shards.first == shards[1].first ? &list.test
                                                                             : &list.validation,
              found);

  int64_t classes = std::max(train->classes, test != nullptr ? test->classes : 0);
  if (!names.empty() && std::ssize(names) < classes) {
    found.warnings.push_back({"spec.data.path",
                              absl::StrCat("classes.txt is not used, because it has ", names.size(),
                                           " names and the labels go up to ", classes - 1),
                              std::string(kClassFileRemedy)});
    names.clear();
  } else if (std::ssize(names) > classes) {
    found.warnings.push_back(
        {"spec.data.path",
         absl::StrCat("classes.txt has ", names.size(), " names, but the labels go only up to ",
                      classes - 1, "; label 0 is \"", names.front(), "\", and no sample is \"",
                      names.back(), "\""),
         absl::StrCat(kClassFileRemedy, ", without a header")});
  }
  classes = std::max<int64_t>(
      {classes, std::ssize(names), spec.classes != DataSpec().classes ? spec.classes : 0});
  while (!names.empty() && std::ssize(names) < classes) names.push_back(absl::StrCat(names.size()));

  TarDataset probe = *train;  // only this copy may ask may_continue
  probe.may_continue = options.may_continue;
  GG_ASSIGN_OR_RETURN(const SampleShape shape, UsualImageShape(probe));

  std::string identity = absl::StrCat("webdataset ", classes);
  for (const std::string& name : names) absl::StrAppend(&identity, "\n", name);
  for (const auto& data : {train, test}) {
    if (data == nullptr) continue;
    data->shape = shape;
    data->classes = classes;
    data->class_names = names;
    AddSkippedSamples(*data->index, found);
    for (const std::string& ambiguity : data->index->notes()) {
      found.warnings.push_back(
          {"spec.data.path", ambiguity,
           "give only the member to use a plain extension, as in 0001.jpg and 0001.cls"});
    }
    absl::StrAppend(&identity, "\n", data->index->checksum());
  }
  if (!found.skipped.empty()) {
    found.warnings.push_back(
        {"spec.data.path",
         absl::StrCat("samples of the shards are skipped: ", found.skipped_count, ", such as ",
                      found.skipped[0].name, " (", found.skipped[0].reason, ")"),
         std::string(kSampleRemedy)});
    GG_RETURN_IF_ERROR(
        RefuseSmallRemainder(DisplayPath(spec.path), train->size(), train->index->skipped_count(),
                             absl::StrCat(found.warnings.back().message, "; ", kSampleRemedy)));
  }
  found.fingerprint = XXH3_64bits(identity.data(), identity.size());
  found.train = train;
  found.test = test;
  return found;
}

}  // namespace gg
