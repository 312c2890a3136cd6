// SPDX-License-Identifier: Apache-2.0
#include "ggctl/compare/compare_output.h"

#include <sstream>

#include "absl/strings/str_cat.h"
#include "ggctl/compare/compare_html.h"
#include "ggctl/compare/compare_text.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/output.h"
#include "ggctl/output/tables.h"
#include "platform/file.h"

namespace gg {
namespace {

std::string Tables(const Comparison& comparison) {
  std::string text = Table(ComparisonTable(comparison));
  for (const Rows& more :
       {RingTable(comparison), DepartureTable(comparison), FailureTable(comparison)}) {
    if (!more.empty()) absl::StrAppend(&text, "\n", Table(more));
  }
  return text;
}

}  // namespace

ExitCode CompareOutput::Probe(Session& session) {
  if (file_.empty()) return ExitCode::kOk;
  if (const absl::Status writable = CheckOutFile(file_); !writable.ok())
    return session.Fail(ExitCode::kUsage, absl::StrCat("--out: ", writable.message()));
  had_content_ = platform::FileBytes(file_).value_or(0) > 0;
  return ExitCode::kOk;
}

ExitCode CompareOutput::Write(Session& session, const Comparison& comparison, ExitCode code) const {
  if (comparison.interrupted) {
    session.Warn(InterruptedText(comparison));
    *session.err << Tables(comparison) << std::flush;
  }
  const bool keep = had_content_ && !comparison.any_succeeded();
  if (keep) {
    session.Warn(
        absl::StrCat("no run succeeded: ", file_, " is left as it was",
                     comparison.interrupted ? "" : ", the result goes to standard output"));
  }
  if (keep || file_.empty()) {
    // Whoever waits for the whole on standard output gets no part of a page or table, which would not show.
    if (!comparison.interrupted || form_ == "json") WriteForm(session, comparison);
    return code;
  }
  std::ostringstream text;
  Session to_text = session;
  to_text.out = &text;
  WriteForm(to_text, comparison);
  const absl::Status written = WriteOutFile(file_, text.str());
  if (written.ok()) return code;
  // Hours of work are not lost for it.
  *session.out << text.str() << std::flush;
  return session.Fail(ExitCode::kGeneral, absl::StrCat("--out: ", written.message(),
                                                       "; the result goes to standard output"));
}

void CompareOutput::WriteForm(Session& to, const Comparison& comparison) const {
  if (form_ == "json") {
    WriteDocument(to, ComparisonToJson(comparison), "json");
  } else if (form_ == "html") {
    *to.out << ComparisonToHtml(comparison) << std::flush;
  } else {
    if (comparison.interrupted) *to.out << Printable(InterruptedText(comparison)) << "\n\n";
    *to.out << Tables(comparison) << std::flush;
  }
}

}  // namespace gg
