// SPDX-License-Identifier: Apache-2.0
//
// One HTML document that needs no other file, for light and dark screens and for paper. It embeds
// the live page's styles and chart renderer, escapes all text, and is well-formed XML.
// Thread-safety: Page is thread-compatible; the functions are pure.
#ifndef GOSSIPGRAD_GGCTL_REPORT_PAGE_H_
#define GOSSIPGRAD_GGCTL_REPORT_PAGE_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "ggctl/report/chart.h"

namespace gg {

// Puts narrow spaces between the thousands of each whole part of five or more digits in `text`.
std::string Grouped(absl::string_view text);

class Page {
 public:
  explicit Page(absl::string_view title);

  void Heading(absl::string_view text);
  void Paragraph(absl::string_view text);
  // The first row is the head. A first column of names to the left, all others to the right unless
  // `words`.
  void Table(const std::vector<std::vector<std::string>>& rows, bool words = false);
  // The few values that a reader looks for first: name and value.
  void Facts(const std::vector<std::pair<std::string, std::string>>& facts);
  // A table that a click unfolds.
  void FoldedTable(absl::string_view title, const std::vector<std::vector<std::string>>& rows);
  // Side by side where there is room.
  void Charts(const std::vector<Chart>& charts);
  void Code(absl::string_view text);

  // The document so far, closed.
  std::string Html() const;

 private:
  std::string title_;
  std::string body_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_REPORT_PAGE_H_
