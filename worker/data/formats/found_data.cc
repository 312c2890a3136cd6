// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/found_data.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/first_names.h"
#include "core/log_text.h"
#include "core/status.h"
#include "core/utf8.h"
#include "worker/data/formats/listing.h"
#include "worker/data/image/image.h"

namespace gg {

// A word is a run of letters; a capital after a small letter begins another ("xTrain").
SplitWord LastSplitWord(absl::string_view name) {
  constexpr std::pair<absl::string_view, SplitWord> kWords[] = {
      {"train", SplitWord::kTrain},
      {"training", SplitWord::kTrain},
      {"trainset", SplitWord::kTrain},
      {"test", SplitWord::kTest},
      {"testing", SplitWord::kTest},
      {"testset", SplitWord::kTest},
      {"t10k", SplitWord::kTest},
      {"val", SplitWord::kValidation},
      {"valid", SplitWord::kValidation},
      {"validation", SplitWord::kValidation},
      {"valset", SplitWord::kValidation},
      {"eval", SplitWord::kValidation},
      {"evaluation", SplitWord::kValidation},
      {"dev", SplitWord::kValidation},
  };
  const auto at_boundary = [&](size_t i) {
    return i == 0 || i == name.size() || !absl::ascii_isalpha(name[i - 1]) ||
           !absl::ascii_isalpha(name[i]) ||
           (absl::ascii_islower(name[i - 1]) && absl::ascii_isupper(name[i]));
  };
  for (size_t i = name.size(); i-- > 0;) {
    if (!at_boundary(i)) continue;
    for (const auto& [word, meaning] : kWords) {
      if (absl::StartsWithIgnoreCase(name.substr(i), word) && at_boundary(i + word.size())) {
        return meaning;
      }
    }
  }
  return SplitWord::kNone;
}

absl::Status RefuseSmallRemainder(absl::string_view where, int64_t used, int64_t lost,
                                  absl::string_view cause, absl::string_view unit) {
  if (lost <= used) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      where, ": only ", used, " ", unit, " would be used, and ", lost, " left out: ", cause));
}

absl::Status RefuseOpenColumns(absl::string_view where, const FoundData& guessed) {
  std::vector<std::string> fields;
  const auto add = [&](absl::string_view field, const std::vector<std::string>& names) {
    if (!names.empty()) fields.push_back(absl::StrCat(field, ": [", FirstNames(names, 32), "]"));
  };
  add("data.answer_columns", guessed.answer_columns);
  add("data.ignored_columns", guessed.ignored_columns);
  if (!guessed.split_column.empty()) fields.push_back("data.split_column: " + guessed.split_column);
  return absl::InvalidArgumentError(absl::StrCat(
      where, ": the job does not say which columns to use, and it does not go by their names; set ",
      fields.empty() ? "data.answer_columns" : absl::StrJoin(fields, " and "),
      ", or write the job file with `ggctl init`"));
}

std::string LabelName(const Dataset& set, int32_t label) {
  return set.class_names.empty() ? absl::StrCat(label)
                                 : set.class_names[static_cast<size_t>(label)];
}

std::optional<Split> SplitNamed(absl::string_view name) {
  const SplitWord word = LastSplitWord(name);
  if (word == SplitWord::kNone) return std::nullopt;
  return word == SplitWord::kTrain ? Split::kTrain : Split::kTest;
}

bool NamesTestProper(absl::string_view name) {
  return LastSplitWord(name) == SplitWord::kTest;
}

bool IsHiddenName(absl::string_view name) {
  constexpr absl::string_view kSystemNames[] = {
      "__MACOSX",     "__pycache__", "Thumbs.db", "ehthumbs.db", "desktop.ini",
      "$RECYCLE.BIN", "lost+found",  "@eaDir",    "#recycle",    "System Volume Information",
      "Icon\r"};
  return absl::StartsWith(name, ".") || absl::EndsWith(name, ":Zone.Identifier") ||
         absl::c_any_of(kSystemNames, [&](absl::string_view system) {
           return name.size() == system.size() && absl::EqualsIgnoreCase(name, system);
         });
}

bool HasImageExtension(absl::string_view name) {
  return HasEnding(name, {".jpg", ".jpeg", ".png", ".webp", ".jpe", ".jfif", ".bmp", ".gif", ".tif",
                          ".tiff", ".ppm", ".pgm"});
}

bool IsShardName(absl::string_view name) {
  return HasEnding(name, {".tar", ".tar.gz", ".tgz"});
}

bool IsDocumentName(absl::string_view name) {
  return HasEnding(name,
                   {".txt",  ".xml",   ".json",  ".jsonl",  ".csv",    ".tsv", ".md",  ".rst",
                    ".html", ".yaml",  ".yml",   ".py",     ".ipynb",  ".sh",  ".md5", ".sha256",
                    ".idx",  ".index", "readme", "license", "licence", "sums"});
}

std::string PrintableText(absl::string_view text) {
  return LogLineOf(ValidUtf8(text));
}

absl::StatusOr<std::vector<SampleShape>> ProbeImageShapes(const Dataset& images) {
  const int64_t count = std::min(images.size(), kProbedImages);
  std::vector<SampleShape> shapes;
  std::vector<uint8_t> record;
  std::string first_problem;
  for (int64_t k = 0; k < count; ++k) {
    const int64_t i = k * images.size() / count;
    const absl::Status read = images.Read(i, record);
    if (!read.ok() && !absl::IsDataLoss(read)) return read;
    const absl::StatusOr<ImageInfo> info = read.ok() ? ProbeImage(record) : read;
    if (info.ok()) {
      shapes.push_back({.channels = 3, .height = info->height, .width = info->width});
    } else if (first_problem.empty()) {
      first_problem = absl::StrCat(images.Name(i), ": ", info.status().message());
    }
  }
  if (shapes.empty()) {
    return absl::DataLossError(absl::StrCat("none of the ", count,
                                            " images that were tried can be read; ", first_problem,
                                            "; replace the files with intact copies"));
  }
  return shapes;
}

absl::StatusOr<SampleShape> UsualImageShape(const Dataset& images) {
  GG_ASSIGN_OR_RETURN(const std::vector<SampleShape> shapes, ProbeImageShapes(images));
  const auto frequency = [&](const SampleShape& shape) { return absl::c_count(shapes, shape); };
  const SampleShape usual = *absl::c_max_element(
      shapes,
      [&](const SampleShape& a, const SampleShape& b) { return frequency(a) < frequency(b); });
  const int64_t max_side = frequency(usual) == std::ssize(shapes) ? 1024 : 256;
  if (std::max(usual.height, usual.width) <= max_side) return usual;
  return SampleShape{.channels = 3, .height = 224, .width = 224};
}

}  // namespace gg
