// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/list_printer.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "core/status.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/output.h"

namespace gg {
namespace {

std::vector<nlohmann::ordered_json> DocumentsAt(const ResourceList& listing,
                                                const std::vector<size_t>& places) {
  std::vector<nlohmann::ordered_json> documents;
  for (const size_t place : places) documents.push_back(listing.entries[place].document);
  return documents;
}

void PrintNames(Session& session, const ResourceList& listing, const std::vector<size_t>& places) {
  for (const size_t place : places) session.PrintLine(listing.entries[place].name);
}

}  // namespace

absl::StatusOr<ListPrinter> ListPrinter::Make(const ListForm& form) {
  ListPrinter printer(form);
  if (!form.sort_by.empty()) {
    absl::StatusOr<JsonPath> path = JsonPath::Parse(form.sort_by);
    if (!path.ok()) return Annotate(path.status(), "--sort-by");
    printer.sort_by_ = *std::move(path);
  }
  absl::string_view rest = form.output;
  if (absl::ConsumePrefix(&rest, kJsonPathForm.name)) {
    absl::StatusOr<JsonTemplate> parsed = JsonTemplate::Parse(rest);
    if (!parsed.ok()) return Annotate(parsed.status(), "-o jsonpath");
    printer.template_ = *std::move(parsed);
  } else if (absl::ConsumePrefix(&rest, kColumnsForm.name)) {
    absl::StatusOr<std::vector<JsonColumn>> columns = ParseColumns(rest);
    if (!columns.ok()) return Annotate(columns.status(), "-o custom-columns");
    printer.columns_ = *std::move(columns);
  }
  return printer;
}

void ListPrinter::Sort(const ResourceList& listing, std::vector<size_t>* places) const {
  if (!sort_by_.has_value()) return;
  std::stable_sort(places->begin(), places->end(), [&](size_t a, size_t b) {
    return ComesBefore(*sort_by_, listing.entries[a].document, listing.entries[b].document);
  });
}

Rows ListPrinter::TableOf(const ResourceList& listing, const std::vector<size_t>& places) const {
  return columns_.has_value() ? ColumnTable(*columns_, DocumentsAt(listing, places))
                              : listing.table(places, form_.output == "wide");
}

void ListPrinter::PrintWhole(Session& session, const ResourceList& listing) const {
  std::vector<size_t> places(listing.entries.size());
  std::iota(places.begin(), places.end(), size_t{0});
  Sort(listing, &places);
  if (IsDocument(form_.output)) {
    WriteDocument(session, ListToJson(listing.kind, DocumentsAt(listing, places)), form_.output);
  } else if (template_.has_value()) {
    *session.out << template_->Fill(listing.is_one
                                        ? listing.entries.front().document
                                        : ListToJson(listing.kind, DocumentsAt(listing, places)))
                 << std::flush;
  } else if (form_.output == "name") {
    PrintNames(session, listing, places);
  } else if (places.empty() && !columns_.has_value()) {
    session.Hint(absl::StrCat("no ", listing.things));
  } else {
    Rows rows = TableOf(listing, places);
    if (form_.no_headers) rows.erase(rows.begin());
    session.Print(Table(rows));
  }
}

void ListPrinter::PrintNext(Session& session, const ResourceList& listing,
                            std::vector<size_t> places) {
  if (places.empty()) return;
  Sort(listing, &places);
  if (form_.output == "name") return PrintNames(session, listing, places);
  if (IsDocument(form_.output) || template_.has_value()) {
    for (const size_t place : places) {
      const nlohmann::ordered_json& document = listing.entries[place].document;
      if (template_.has_value()) {
        *session.out << template_->Fill(document) << std::flush;
      } else {
        WriteNextDocument(session, document, form_.output);
      }
    }
    return;
  }
  Rows rows = TableOf(listing, places);
  if (form_.no_headers || !widest_.empty()) rows.erase(rows.begin());
  // One row more, with the widest cells so far, keeps the columns where they are.
  for (const std::vector<std::string>& row : rows) {
    widest_.resize(std::max(widest_.size(), row.size()), "<none>");
    for (size_t i = 0; i < row.size(); ++i) {
      if (row[i].size() > widest_[i].size()) widest_[i] = row[i];
    }
  }
  rows.insert(rows.begin(), widest_);
  const std::string text = Table(rows);
  session.Print(text.substr(text.find('\n') + 1));
}

}  // namespace gg
