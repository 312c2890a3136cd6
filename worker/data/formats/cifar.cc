// SPDX-License-Identifier: Apache-2.0
//
// The binary versions of CIFAR: records without a header, so that a file's length and its label
// bytes are all that can be checked. docs/formats/datasets.md describes the files.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "worker/data/formats/data_folder.h"
#include "worker/data/formats/formats.h"
#include "worker/data/formats/pixel_files.h"

namespace gg {
namespace {

constexpr SampleShape kShape{.channels = 3, .height = 32, .width = 32};
constexpr int64_t kCoarseClasses = 20;

// One name a line. The files are optional, so one that does not fit is ignored.
std::vector<std::string> ReadCifarClassNames(const std::string& path, int64_t classes) {
  constexpr uint64_t kMaxNamesBytes = 64 << 10;
  const auto file = DataFile::Open(path);
  if (!file.ok() || (*file)->size() > kMaxNamesBytes) return {};
  std::string text((*file)->size(), '\0');
  if (!(*file)->ReadAt(0, {reinterpret_cast<uint8_t*>(text.data()), text.size()}).ok()) return {};
  std::vector<std::string> names;
  for (const absl::string_view line : absl::StrSplit(text, '\n', absl::SkipWhitespace())) {
    names.push_back(PrintableText(absl::StripAsciiWhitespace(line)));
  }
  if (std::ssize(names) != classes) names.clear();
  return names;
}

absl::StatusOr<std::shared_ptr<const Dataset>> OpenCifarSplit(const CifarLayout& layout,
                                                              const std::vector<std::string>& paths,
                                                              const std::string& names_path,
                                                              const OpenOptions& options,
                                                              Hasher& versions) {
  auto set = std::make_shared<PixelFiles>();
  set->shape = kShape;
  set->classes = layout.classes;
  set->class_names = ReadCifarClassNames(names_path, layout.classes);
  set->first_byte = static_cast<uint64_t>(layout.label_bytes);
  set->stride = set->first_byte + kShape.bytes();
  for (const std::string& path : paths) {
    GG_ASSIGN_OR_RETURN(CheckedFile file,
                        OpenChecked(path, absl::StrCat("cifar", layout.classes), options, versions,
                                    [&](ByteStream& in) { return ParseCifar(in, layout); }));
    const size_t expected = set->files.empty() ? 0 : set->labels.size() / set->files.size();
    if (expected != 0 && file.summary.size() != expected) {
      // A file that was cut between two records is valid in itself.
      return absl::DataLossError(
          absl::StrCat(path, ": byte ", file.summary.size() * set->stride,
                       ": number of records: expected ", expected, ", as in ", paths.front(),
                       ", found ", file.summary.size(), "; replace the file with an intact copy"));
    }
    set->labels.insert(set->labels.end(), file.summary.begin(), file.summary.end());
    set->files.push_back({path, std::move(file.content)});
  }
  return set;
}

absl::StatusOr<FoundData> OpenCifar(const CifarLayout& layout, DataFiles (*files)(Split),
                                    absl::string_view names_file, const DataSpec& spec,
                                    const OpenOptions& options) {
  FoundData found;
  found.sources = {absl::StrCat(spec.path, "/", names_file)};
  Hasher versions;
  for (const Split split : {Split::kTrain, Split::kTest}) {
    GG_ASSIGN_OR_RETURN(const std::vector<std::string> paths,
                        FindDataFiles(spec.path, files(split)));
    auto set =
        OpenCifarSplit(layout, paths, absl::StrCat(spec.path, "/", names_file), options, versions);
    // Token files are called train.bin too.
    if (absl::IsDataLoss(set.status()) && spec.format == "auto") {
      return absl::DataLossError(absl::StrCat(
          SplitTitle(split), ": ", set.status().message(), " if it is CIFAR-", layout.classes,
          ", as its name suggests; save other data with numpy.savez(FILE, x=samples, y=labels)"));
    }
    if (!set.ok()) return Annotate(set.status(), SplitTitle(split));
    found.sources.insert(found.sources.end(), paths.begin(), paths.end());
    (split == Split::kTrain ? found.train : found.test) = *std::move(set);
  }
  found.fingerprint = versions.value();
  return found;
}

// The label of record `record`, whose label bytes lie at `offset`.
absl::StatusOr<uint8_t> CheckedLabel(const ByteStream& file, const CifarLayout& layout,
                                     absl::Span<const uint8_t> bytes, int64_t record,
                                     uint64_t offset) {
  const int64_t bounds[] = {kCoarseClasses, layout.classes};
  for (size_t i = 0; i < bytes.size(); ++i) {
    const int64_t bound = bounds[i + 2 - bytes.size()];
    if (bytes[i] < bound) continue;
    return file.Damage(offset + i, absl::StrCat("label of record ", record),
                       absl::StrCat("0 .. ", bound - 1),
                       absl::StrCat(bytes[i], " (a file of another kind, or a shifted one?)"));
  }
  return bytes.back();
}

}  // namespace

absl::StatusOr<std::vector<uint8_t>> ParseCifar(ByteStream& file, const CifarLayout& layout) {
  const size_t label_bytes = static_cast<size_t>(layout.label_bytes);
  std::vector<uint8_t> record(label_bytes + kShape.bytes());
  std::vector<uint8_t> labels;
  for (;;) {
    const uint64_t offset = file.offset();
    GG_ASSIGN_OR_RETURN(const bool at_end, file.AtEnd());
    if (at_end) break;
    GG_RETURN_IF_ERROR(file.Read(absl::MakeSpan(record),
                                 absl::StrCat("record ", labels.size(), " (label and pixels)")));
    const auto bytes = absl::MakeConstSpan(record).first(label_bytes);
    GG_ASSIGN_OR_RETURN(const uint8_t label,
                        CheckedLabel(file, layout, bytes, std::ssize(labels), offset));
    labels.push_back(label);
  }
  if (labels.empty()) return file.Damage(0, "number of records", "at least 1", "0");
  return labels;
}

DataFiles Cifar10Files(Split split) {
  DataFiles files{.names = {"test_batch.bin"},
                  .remedy =
                      "unpack cifar-10-binary.tar.gz (the binary version) and set data.path to its "
                      "directory cifar-10-batches-bin"};
  if (split == Split::kTrain) {
    files.names.clear();
    for (int i = 1; i <= 5; ++i) files.names.push_back(absl::StrCat("data_batch_", i, ".bin"));
  }
  return files;
}

DataFiles Cifar100Files(Split split) {
  return {.names = {split == Split::kTrain ? "train.bin" : "test.bin"},
          .remedy =
              "unpack cifar-100-binary.tar.gz (the binary version) and set data.path to its "
              "directory cifar-100-binary"};
}

absl::StatusOr<FoundData> OpenCifar10(const DataSpec& spec, const OpenOptions& options) {
  return OpenCifar(kCifar10, Cifar10Files, "batches.meta.txt", spec, options);
}

absl::StatusOr<FoundData> OpenCifar100(const DataSpec& spec, const OpenOptions& options) {
  return OpenCifar(kCifar100, Cifar100Files, "fine_label_names.txt", spec, options);
}

}  // namespace gg
