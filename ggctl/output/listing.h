// SPDX-License-Identifier: Apache-2.0
//
// The forms that `get` shows a list in, whatever is in it, once or with each change (-w).
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_LISTING_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_LISTING_H_

#include <cstddef>
#include <functional>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "ggctl/client/session.h"
#include "ggctl/output/tables.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library's name
class App;
}

namespace gg {

struct ListForm {
  std::string output;   // -o
  std::string sort_by;  // path in the documents of -o json; "" = as it comes
  bool no_headers = false;
  bool watch = false;
};

// Declares -o, --sort-by, --no-headers and --watch.
void AddListForm(CLI::App& app, ListForm* form);

struct ResourceList {
  const char* kind = "";    // of the document: "JobList"
  const char* things = "";  // "jobs", for when there are none
  struct Entry {
    std::string name;  // "job/lenet"
    nlohmann::ordered_json document;
    // Of who watches: by what it is known the next time, and what has to change to be worth a line. What has no state is news once.
    std::string id, state;
  };
  std::vector<Entry> entries;
  bool is_one = false;  // it was named: templates begin at it, not at the list
  std::string note;     // a hint below the whole list; "" = none
  // The text for people: the entries at these places, in this order.
  std::function<Rows(const std::vector<size_t>& places, bool wide)> table;
};

// What is there now.
using LookAtList = std::function<absl::StatusOr<ResourceList>(JobClient& client)>;

// Shows what `look` finds. With --watch it looks again and again, and shows what is new or has changed, until the user ends it.
ExitCode ShowList(Session& session, const ListForm& form, const LookAtList& look);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_LISTING_H_
