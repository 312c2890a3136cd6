// SPDX-License-Identifier: Apache-2.0
//
// What the words in a name of a directory, file or column suggest. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_NAME_WORDS_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_NAME_WORDS_H_

#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace gg {

// In lower case. "X_train2" and "xTrain 2" each have the words x, train and 2.
std::vector<std::string> WordsOf(absl::string_view name);
bool HasWord(absl::string_view name, std::initializer_list<absl::string_view> words);

bool IsDigits(absl::string_view text);

// It says how files are kept, and not what they show: "images", "train_set", "data_part_2".
bool IsStorageName(absl::string_view name);

// "masks", "SegmentationClass", "ground_truth".
bool IsMaskName(absl::string_view name);

// Two splits of one set, as "cars_train" and "cars_test" are, and "train" and "test_tube" are not.
bool AreSplitPair(absl::string_view a, absl::string_view b);

// What a set of names seems to stand for, if not for classes.
struct NotClasses {
  enum class Kind { kSplits, kMasks, kOther };
  Kind kind = Kind::kOther;
  std::string message;  // For example, "a and b look like splits".
};

// Returns why these names seem to be no classes, or nothing if they may be classes.
std::optional<NotClasses> WhyNotClasses(const std::vector<std::string>& names);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_NAME_WORDS_H_
