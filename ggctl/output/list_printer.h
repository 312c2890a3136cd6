// SPDX-License-Identifier: Apache-2.0
//
// Lists as -o, --sort-by and --no-headers want them, whole or piece by piece. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_LIST_PRINTER_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_LIST_PRINTER_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "ggctl/output/json_columns.h"
#include "ggctl/output/json_path.h"
#include "ggctl/output/listing.h"

namespace gg {

class ListPrinter {
 public:
  // kInvalidArgument: a path, column or template that cannot be read.
  static absl::StatusOr<ListPrinter> Make(const ListForm& form);

  // As one document, or one table with its head.
  void PrintWhole(Session& session, const ResourceList& listing) const;
  // The entries at `places`, each by itself: a line, a document, or the next row of the table that the first call has begun.
  void PrintNext(Session& session, const ResourceList& listing, std::vector<size_t> places);

 private:
  explicit ListPrinter(const ListForm& form) : form_(form) {}

  void Sort(const ResourceList& listing, std::vector<size_t>* places) const;
  Rows TableOf(const ResourceList& listing, const std::vector<size_t>& places) const;

  ListForm form_;
  std::optional<JsonPath> sort_by_;
  std::optional<JsonTemplate> template_;
  std::optional<std::vector<JsonColumn>> columns_;
  std::vector<std::string> widest_;  // cell of each column so far
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_LIST_PRINTER_H_
