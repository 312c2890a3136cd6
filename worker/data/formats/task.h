// SPDX-License-Identifier: Apache-2.0
//
// Decides the task for every format: classes, numbers or labels (docs/formats/datasets.md#tasks). A
// reader says what its answers look like, and then reads them as the result asks.
// Thread-safety: pure functions and values.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TASK_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TASK_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/data/formats/open_data.h"

namespace gg {

enum class Task { kClasses, kNumbers, kLabels };

// Summarises answers that are numbers. Every sample has equally many.
struct NumberTally {
  // Counts `count` samples with the answer `row`.
  void Add(absl::Span<const double> row, int64_t count = 1);
  // Whether further samples can still change the task.
  bool undecided() const { return width > 1 ? flags : whole; }

  size_t width = 0;
  int64_t samples = 0;
  bool whole = true;                 // no value has a fraction
  bool flags = true;                 // all values are 0 or 1
  bool one_hot = true;               // and each sample has one 1
  std::map<double, int64_t> counts;  // of single whole values; a long tail is not counted
};

struct AnswerFacts {
  enum class Lists { kNone, kPerhaps, kCertain };
  // What released versions read this data as, under the job's loss. `auto` must keep to it.
  enum class Precedent { kNone, kClasses, kTargets };

  std::string subject;                      // for messages: "the column price"
  std::string name = {};                    // of the column or array: a hint, but not for a job
  std::optional<NumberTally> numbers = {};  // without it, the answers are text
  bool declared_classes = false;            // the format itself says that they are classes
  Lists lists = Lists::kNone;               // whether a text holds several labels
  std::string example = {};                 // a list, or else a text that is no number
  std::string why_not_classes = {};         // a limit of the reader; "" if there is none
  Precedent precedent = Precedent::kNone;
};

// `wanted` is data.task. Sets the task, its reason and its ambiguity in `data`, and may add a
// warning. kInvalidArgument, without a file name: the task does not fit the answers or the job's loss.
absl::StatusOr<Task> DecideTask(absl::string_view wanted, const AnswerFacts& facts,
                                const OpenOptions& options, OpenedData& data);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TASK_H_
