// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/image_folder.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <memory>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/hasher.h"
#include "core/status.h"
#include "core/utf8.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/class_tree.h"
#include "worker/data/formats/listing.h"

namespace gg {
namespace {

constexpr int64_t kFingerprintedImages = 16;
constexpr size_t kShownClasses = 8;

class ImageFiles final : public Dataset {
 public:
  // `labels` has the label of each class of `tree`.
  ImageFiles(ClassTree tree, std::vector<int32_t> labels)
      : tree_(std::move(tree)), labels_(std::move(labels)) {
    encoding = RecordEncoding::kImage;
  }

  int64_t size() const override { return tree_.index->size(); }
  // Not from the index, so that a pass over the labels brings none of its pages into memory.
  int32_t label(int64_t i) const override {
    const std::vector<int64_t>& ends = tree_.class_ends;
    return labels_[static_cast<size_t>(std::upper_bound(ends.begin(), ends.end(), i) -
                                       ends.begin())];
  }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override {
    const int descriptor = open(Path(i).c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (descriptor < 0) return OpenFailure(errno);
    const DataFile file(descriptor, "");
    if (!file.regular()) return absl::DataLossError("not a regular file");
    if (file.size() > kMaxRecordBytes) {
      return absl::DataLossError(absl::StrCat("the file has ", file.size(),
                                              " bytes, more than the limit of ", kMaxRecordBytes));
    }
    record.resize(file.size());
    return file.ReadAt(0, absl::MakeSpan(record));
  }
  std::string Name(int64_t i) const override { return PrintableText(Path(i)); }
  uint64_t Length(int64_t i) const override {
    struct stat info {};
    return stat(Path(i).c_str(), &info) == 0 ? static_cast<uint64_t>(info.st_size) : 0;
  }

  absl::Status AddTo(Hasher& fingerprint) const {
    fingerprint.AddNumber(tree_.index->checksum());
    for (const std::string& name : tree_.classes) fingerprint.AddText(name);
    const int64_t count = std::min(size(), kFingerprintedImages);
    std::vector<uint8_t> record;
    for (int64_t k = 0; k < count; ++k) {
      const absl::Status read = Read(k * size() / count, record);
      if (!read.ok() && !absl::IsDataLoss(read)) return read;
      if (!read.ok()) record.clear();
      fingerprint.AddNumber(record.size()).AddBytes(record);
    }
    tree_.index->ReleasePages();
    return absl::OkStatus();
  }

 private:
  std::string Path(int64_t i) const { return PathIn(tree_.root, tree_.index->ReadName(i)); }

  // A lost mount or a lack of descriptors is no fault of the record, and must not be skipped.
  absl::Status OpenFailure(int error) const {
    struct stat info {};
    if (error == EMFILE || error == ENFILE || error == ENOMEM ||
        stat(tree_.root.c_str(), &info) != 0) {
      return absl::FailedPreconditionError(
          FileError(error, PrintableText(tree_.root) + ": cannot read the images").message());
    }
    return absl::DataLossError(FileError(error, "cannot open the file").message());
  }

  const ClassTree tree_;
  const std::vector<int32_t> labels_;
};

void ReportSkipped(const ClassTree& tree, const std::string& field, FoundData& found) {
  const RecordIndex& index = *tree.index;
  found.sources.push_back(tree.root);
  for (const SkippedFile& file : index.skipped()) {
    NoteSkipped(found, PathIn(tree.root, file.name), file.reason);
  }
  found.skipped_count += index.skipped_count() - std::ssize(index.skipped());
  const auto warn = [&](const std::string& message, std::string remedy) {
    found.warnings.push_back({field, absl::StrCat(tree.root, ": ", message), std::move(remedy)});
  };
  if (tree.unreadable_images > 0) {
    warn(absl::StrCat(tree.unreadable_images,
                      " image(s) are NOT USED, because their kind cannot be read, such as ",
                      tree.unreadable_image),
         "convert them to PNG or JPEG; `ggctl data inspect` lists them");
  }
  if (tree.loose_images > 0) {
    warn(absl::StrCat(tree.loose_images, " image(s) lie in no class directory and are not used"),
         "move each into the directory of its class");
  }
  if (tree.other_files > 0) {
    warn(absl::StrCat(tree.other_files, " file(s) are skipped, such as ", tree.other_file),
         "`ggctl data inspect` lists them; remove them to silence this warning");
  }
  std::vector<std::string> empty = tree.empty_classes;
  std::erase_if(empty, IsAnnotationDirectory);
  if (!empty.empty()) {
    warn(absl::StrCat("these directories hold no readable image and count as no class: ",
                      FirstNames(empty, kShownClasses)),
         "add images to them, or remove them");
  }
}

absl::Status ExpectTwoClasses(const ClassTree& train) {
  if (train.classes.size() >= 2) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      train.root, ": training needs at least 2 classes, but ",
      train.classes.empty() ? "no directory" : "only the directory " + train.classes.front(),
      " holds readable images; ",
      train.unreadable_images > 0
          ? absl::StrCat("convert the ", train.unreadable_images, " images of other kinds to PNG")
          : "put the images of each class into a directory of its own"));
}

// " (training has Cat, which ...)" for the first of `unknown` that has a near match, else "".
std::string NearClassHint(const ClassTree& train, const std::vector<std::string>& unknown) {
  for (const std::string& name : absl::MakeSpan(unknown).subspan(0, kShownClasses)) {
    const auto near = absl::c_find_if(train.classes, [&](const std::string& known) {
      return LowerCaseUtf8(name) == LowerCaseUtf8(known);
    });
    if (near == train.classes.end()) continue;
    return absl::StrCat(
        " (", name, " differs from the training class ", *near, " in ",
        NormalizedUtf8(name) == NormalizedUtf8(*near) ? "its Unicode normalisation" : "letter case",
        ")");
  }
  return "";
}

// The training labels of the classes of `test`; none if it is unlabelled.
absl::StatusOr<std::vector<int32_t>> MatchClasses(const ClassTree& train, const ClassTree& test) {
  std::vector<int32_t> labels;
  std::vector<std::string> unknown;
  for (const std::string& name : test.classes) {
    const auto match = std::lower_bound(train.classes.begin(), train.classes.end(), name);
    if (match == train.classes.end() || *match != name) {
      unknown.push_back(name);
    } else {
      labels.push_back(static_cast<int32_t>(match - train.classes.begin()));
    }
  }
  if (unknown.empty() || test.classes.size() == 1) return labels;
  return absl::InvalidArgumentError(
      absl::StrCat(test.root, ": has classes without images in ", train.root, ": ",
                   FirstNames(unknown, kShownClasses), NearClassHint(train, unknown),
                   "; add training images, or rename or remove these directories"));
}

// Without classes if none of the directories has labels.
absl::StatusOr<ClassTree> OpenTestImages(const ImageFolderPaths& paths, const ClassTree& train,
                                         const OpenOptions& options, FoundData& found) {
  const std::string field = paths.test_required ? "spec.data.test_path" : "spec.data.path";
  ClassTree test;
  for (const std::string& root : paths.tests) {
    found.reported.push_back(root);
    if (!test.classes.empty()) {
      found.warnings.push_back({field,
                                absl::StrCat(root, ": is not used; the test split is ", test.root),
                                "set data.test_path to choose the test split"});
      continue;
    }
    GG_ASSIGN_OR_RETURN(ClassTree tree, IndexClassTree(root, options));
    GG_ASSIGN_OR_RETURN(std::vector<int32_t> labels, MatchClasses(train, tree));
    if (labels.empty()) {
      const std::string message = absl::StrCat(
          root, ": is unlabelled (no readable image lies in a directory named for a training class",
          tree.classes.empty() ? "" : "; it has only " + tree.classes.front(), ")",
          NearClassHint(train, tree.classes));
      const std::string remedy =
          "to evaluate on it, sort its images into class directories, or label them in a test.csv";
      if (paths.test_required) return absl::InvalidArgumentError(message + "; " + remedy);
      found.warnings.push_back({field, message + " and is not used", remedy});
      continue;
    }
    ReportSkipped(tree, field, found);
    test = std::move(tree);
  }
  return test;
}

}  // namespace

absl::StatusOr<FoundData> OpenImageFolder(const ImageFolderPaths& paths,
                                          const OpenOptions& options) {
  FoundData found;
  GG_ASSIGN_OR_RETURN(const ClassTree tree, IndexClassTree(paths.train, options));
  GG_RETURN_IF_ERROR(ExpectTwoClasses(tree));
  ReportSkipped(tree, "spec.data.path", found);
  if (!found.warnings.empty()) {
    std::string causes;
    for (const DataWarning& warning : found.warnings) {
      absl::StrAppend(&causes, causes.empty() ? "" : "; ",
                      warning.message.substr(tree.root.size() + 2), "; ", warning.remedy);
    }
    GG_RETURN_IF_ERROR(RefuseSmallRemainder(tree.root, tree.index->size(),
                                            tree.loose_images + tree.unreadable_images, causes));
  }
  found.class_root = tree.root;
  found.class_subdirectories = tree.subdirectories;
  found.reported = paths.unused;
  GG_ASSIGN_OR_RETURN(ClassTree test, OpenTestImages(paths, tree, options, found));
  if (!paths.unused.empty()) {
    found.warnings.push_back(
        {"spec.data.path",
         absl::StrCat("these directories hold images and are not used: ",
                      FirstNames(paths.unused, kShownClasses)),
         "name one in data.test_path to evaluate on it, or move its images into a split"});
  }
  GG_RETURN_IF_ERROR(SetImageSplits(tree, std::move(test), tree.classes, found));
  return found;
}

absl::Status SetImageSplits(ClassTree train, ClassTree test,
                            const std::vector<std::string>& classes, FoundData& found) {
  std::map<absl::string_view, int32_t> numbers;
  for (const std::string& name : classes) numbers.emplace(name, numbers.size());
  Hasher fingerprint;
  for (ClassTree* const tree : {&train, &test}) {
    if (tree->classes.empty()) continue;
    std::vector<int32_t> labels;
    for (const std::string& name : tree->classes) labels.push_back(numbers.at(name));
    const auto set = std::make_shared<ImageFiles>(std::move(*tree), std::move(labels));
    GG_ASSIGN_OR_RETURN(set->shape, tree == &train ? UsualImageShape(*set) : found.train->shape);
    set->classes = std::ssize(classes);
    for (const std::string& name : classes) set->class_names.push_back(PrintableText(name));
    GG_RETURN_IF_ERROR(set->AddTo(fingerprint));
    (tree == &train ? found.train : found.test) = set;
  }
  found.fingerprint = fingerprint.value();
  return absl::OkStatus();
}

}  // namespace gg
