// SPDX-License-Identifier: Apache-2.0
#include "ggctl/report/page.h"

#include <initializer_list>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/rng.h"
#include "ggctl/jobfile/text.h"
#include "web/static_files.h"

namespace gg {
namespace {

// Safe between tags and inside quoted attributes.
std::string Escaped(absl::string_view text) {
  return absl::StrReplaceAll(
      PrintableLines(text),
      {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}, {"'", "&#39;"}});
}

// Joins files of web/page for a <style> or <script>. Modules share one scope, so their imports and
// exports go.
std::string Bundle(std::initializer_list<absl::string_view> names) {
  std::string text = "/*<![CDATA[*/\n";
  for (const absl::string_view name : names) {
    for (const absl::string_view line : absl::StrSplit(FindStaticFile(name)->body, '\n')) {
      if (!absl::StartsWith(line, "import "))
        absl::StrAppend(&text, absl::StripPrefix(line, "export "), "\n");
    }
  }
  return text + "/*]]>*/";
}

// A name breaks after its colons only, never inside a word.
std::string Name(absl::string_view name) {
  std::string out;
  for (size_t begin = 0; begin < name.size();) {
    const size_t colon = name.find(':', begin);
    const size_t end = colon == absl::string_view::npos ? name.size() : colon + 1;
    absl::StrAppend(&out, begin == 0 ? "" : "<wbr/>", "<span class=\"part\">",
                    Escaped(name.substr(begin, end - begin)), "</span>");
    begin = end;
  }
  return out;
}

}  // namespace

std::string Grouped(absl::string_view text) {
  std::string out;
  for (size_t begin = 0; begin < text.size();) {
    size_t end = begin;
    while (end < text.size() && absl::ascii_isdigit(text[end])) ++end;
    const size_t digits = end - begin;
    const bool fraction = begin > 0 && text[begin - 1] == '.';
    for (size_t i = begin; i < end; ++i) {
      if (!fraction && digits > 4 && i > begin && (end - i) % 3 == 0) out += "\u202f";
      out += text[i];
    }
    if (digits == 0) out += text[end++];
    begin = end;
  }
  return out;
}

Page::Page(absl::string_view title) : title_(Escaped(title)) {}

void Page::Heading(absl::string_view text) {
  absl::StrAppend(&body_, "<h2>", Escaped(text), "</h2>\n");
}

void Page::Paragraph(absl::string_view text) {
  absl::StrAppend(&body_, "<p>", Escaped(text), "</p>\n");
}

void Page::Table(const std::vector<std::vector<std::string>>& rows, bool words) {
  absl::StrAppend(&body_, "<div class=\"scroll\"><table", words ? " class=\"words\"" : "", ">");
  for (size_t i = 0; i < rows.size(); ++i) {
    const absl::string_view cell = i == 0 ? "th" : "td";
    if (i == 0) absl::StrAppend(&body_, "<thead>");
    absl::StrAppend(&body_, "<tr>");
    for (size_t k = 0; k < rows[i].size(); ++k) {
      const std::string& value = rows[i][k];
      absl::StrAppend(&body_, "<", cell, ">", i > 0 && k == 0 ? Name(value) : Escaped(value), "</",
                      cell, ">");
    }
    absl::StrAppend(&body_, "</tr>\n", i == 0 ? "</thead><tbody>\n" : "");
  }
  absl::StrAppend(&body_, rows.empty() ? "" : "</tbody>", "</table></div>\n");
}

void Page::Facts(const std::vector<std::pair<std::string, std::string>>& facts) {
  absl::StrAppend(&body_, "<dl class=\"tiles\">\n");
  for (const auto& [name, value] : facts) {
    absl::StrAppend(&body_, "<div><dt>", Escaped(name), "</dt><dd>", Escaped(value),
                    "</dd></div>\n");
  }
  absl::StrAppend(&body_, "</dl>\n");
}

void Page::FoldedTable(absl::string_view title, const std::vector<std::vector<std::string>>& rows) {
  absl::StrAppend(&body_, "<details><summary>", Escaped(title), "</summary>\n");
  Table(rows);
  absl::StrAppend(&body_, "</details>\n");
}

void Page::Charts(const std::vector<Chart>& charts) {
  absl::StrAppend(&body_, "<div class=\"charts\">\n");
  for (const Chart& chart : charts) {
    absl::StrAppend(&body_, R"(<p class="note" data-chart=")", Escaped(ChartToJson(chart)), "\">",
                    Escaped(chart.title), ": this chart needs JavaScript.</p>\n");
  }
  absl::StrAppend(&body_, "</div>\n");
}

void Page::Code(absl::string_view text) {
  absl::StrAppend(&body_, "<pre>", Escaped(text), "</pre>\n");
}

std::string Page::Html() const {
  // A hash, so that the same report has the same bytes.
  const std::string nonce = absl::StrCat(absl::Hex(StableHash(title_ + body_), absl::kZeroPad16));
  return absl::StrCat(
      "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"/>\n"
      "<meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; base-uri 'none'; "
      "form-action 'none'; style-src 'nonce-",
      nonce, "'; script-src 'nonce-", nonce,
      "'\"/>\n"
      "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\"/>\n<title>",
      title_, "</title>\n<style nonce=\"", nonce, "\">",
      Bundle({"style.css", "charts.css", "report.css"}), "</style></head>\n<body>\n<h1>", title_,
      "</h1>\n", body_, "<script nonce=\"", nonce, R"(" type="module">)",
      Bundle({"dom.js", "format.js", "scale.js", "chart.js", "report.js"}),
      "</script></body></html>\n");
}

}  // namespace gg
