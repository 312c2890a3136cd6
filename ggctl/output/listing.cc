// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/listing.h"

#include <CLI/CLI.hpp>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/output/list_printer.h"
#include "ggctl/output/output.h"

namespace gg {
namespace {

constexpr absl::Duration kLookAgain = absl::Milliseconds(500);

// What was seen of a list the last time, by id.
class ListMemory {
 public:
  // The places of what is new or has changed since. Names what has gone.
  std::vector<size_t> Changes(Session& session, const ResourceList& listing) {
    std::map<std::string, Known> now;
    std::vector<size_t> changes;
    for (size_t i = 0; i < listing.entries.size(); ++i) {
      const ResourceList::Entry& entry = listing.entries[i];
      const auto before = known_.find(entry.id);
      if (before == known_.end() || before->second.state != entry.state) changes.push_back(i);
      now[entry.id] = {entry.name, entry.state};
    }
    for (const auto& [id, before] : known_) {
      if (!before.state.empty() && !now.contains(id))
        session.Hint(absl::StrCat(before.name, " is no longer in the list"));
    }
    known_ = std::move(now);
    return changes;
  }

 private:
  struct Known {
    std::string name, state;
  };
  std::map<std::string, Known> known_;
};

// Outlives a restart of the coordinator, as `watch` does.
ExitCode WatchList(Session& session, ListPrinter& printer, const LookAtList& look) {
  Signals signals;  // before gRPC makes threads
  JobClient client = session.Client();
  ListMemory memory;
  absl::Time heard = absl::InfinitePast();
  bool is_lost = false;
  do {
    const absl::StatusOr<ResourceList> listing = look(client);
    if (!listing.ok()) {
      const bool may_come_back =
          absl::IsUnavailable(listing.status()) && absl::Now() - heard < client.timeout();
      if (!may_come_back) return session.Fail(listing.status());
      if (!std::exchange(is_lost, true))
        session.Warn(absl::StrCat("lost the coordinator at ", client.server(), "; trying again"));
      continue;
    }
    if (heard == absl::InfinitePast() && listing->entries.empty())
      session.Hint(absl::StrCat("no ", listing->things, " yet"));
    heard = absl::Now();
    is_lost = false;
    printer.PrintNext(session, *listing, memory.Changes(session, *listing));
  } while (session.out->good() && !Signals::IsStop(signals.Wait(kLookAgain)));
  return session.out->good() ? ExitCode::kInterrupted : ExitCode::kOk;
}

}  // namespace

void AddListForm(CLI::App& app, ListForm* form) {
  app.add_option("--sort-by", form->sort_by,
                 "Sort by this path in the -o json output, for example .status.progress.loss");
  app.add_flag("--no-headers", form->no_headers, "Omit table headers");
  app.add_flag("-w,--watch", form->watch,
               "Keep printing a line per change until Ctrl-C; with -o json, one document per line");
  AddOutput(app, &form->output,
            {{"wide", "more columns"},
             {"name", "job/NAME or worker/NAME, one per line"},
             {"json", "one JSON document, for example of kind JobList"},
             kYamlForm,
             kJsonPathForm,
             kColumnsForm});
}

ExitCode ShowList(Session& session, const ListForm& form, const LookAtList& look) {
  absl::StatusOr<ListPrinter> printer = ListPrinter::Make(form);
  if (!printer.ok()) {
    // Further lines show the user's own path, with a caret under the mistake.
    const std::vector<std::string> lines = absl::StrSplit(printer.status().message(), '\n');
    const ExitCode code = session.Fail(ExitCodeOf(printer.status()), lines.front());
    for (size_t i = 1; i < lines.size(); ++i) session.Hint(lines[i]);
    return code;
  }
  if (form.watch) return WatchList(session, *printer, look);
  JobClient client = session.Client();
  const absl::StatusOr<ResourceList> listing = look(client);
  if (!listing.ok()) return session.Fail(listing.status());
  printer->PrintWhole(session, *listing);
  if (!listing->note.empty()) session.Hint(listing->note);
  return ExitCode::kOk;
}

}  // namespace gg
