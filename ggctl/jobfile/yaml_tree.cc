// SPDX-License-Identifier: Apache-2.0
#include "ggctl/jobfile/yaml_tree.h"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/mark.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <exception>
#include <map>
#include <set>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace gg {
namespace {

constexpr size_t kMaxDepth = 16;
// After so many problems of form the rest is noise.
constexpr size_t kMaxProblems = 50;
constexpr int kMaxEmptyDocuments = 8;
constexpr size_t kMaxAliasBytes = 4 << 20;  // of all copies together

size_t MemoryOf(const YamlNode& node) {
  size_t bytes = sizeof(node) + node.text.size() + node.folds.size() * sizeof(size_t);
  for (const YamlNode& item : node.items) bytes += MemoryOf(item);
  return bytes;
}

bool IsMergeKey(const YamlNode& key) {
  return key.text == "<<" && !key.quoted;
}

// Removes the first word and the white space before it from `text`, and returns the word.
absl::string_view NextSpacedWord(absl::string_view& text) {
  text = absl::StripLeadingAsciiWhitespace(text);
  const absl::string_view word = text.substr(0, text.find_first_of(" \t\r\n"));
  text.remove_prefix(word.size());
  return word;
}

// Returns YamlNode::folds for the scalar at the start of `source`. yaml-cpp does not report them,
// so this walks through the words of both texts.
std::vector<size_t> FindFolds(absl::string_view source, absl::string_view value) {
  std::vector<size_t> folds;
  if (!absl::StrContains(value, ' ')) return folds;
  while (absl::StartsWith(source, "&") || absl::StartsWith(source, "!")) {
    NextSpacedWord(source);
    source = absl::StripLeadingAsciiWhitespace(source);
  }
  if (source.empty() || source[0] == '|') return folds;
  if (source[0] == '>') {
    source.remove_prefix(std::min(source.find('\n'), source.size()));
  } else if (source[0] == '"' || source[0] == '\'') {
    source.remove_prefix(1);
  }
  absl::string_view rest = value;
  // An escape can put the texts out of step, which ends the search.
  while (absl::EndsWith(NextSpacedWord(source), "\\") ==
         absl::EndsWith(NextSpacedWord(rest), "\\")) {
    const size_t gap = rest.find_first_not_of(" \t\r\n");
    if (gap == absl::string_view::npos) break;
    const bool had_break =
        absl::StrContains(source.substr(0, source.find_first_not_of(" \t\r\n")), '\n');
    const bool has_break = absl::StrContains(rest.substr(0, gap), '\n');
    if (has_break && !had_break) break;
    if (had_break && !has_break) folds.push_back(value.size() - rest.size() + gap);
    rest.remove_prefix(gap);
  }
  return folds;
}

class TreeBuilder : public YAML::EventHandler {
 public:
  TreeBuilder(absl::string_view text, std::vector<Problem>* problems)
      : text_(text), problems_(problems) {}

  YamlNode TakeRoot() { return std::move(root_); }

  // yaml-cpp counts lines and columns from 0, columns in bytes.
  Position Where(const YAML::Mark& mark) const {
    if (mark.is_null()) return {1, 1};
    const absl::string_view line = LineOf(text_, mark.line + 1);
    const size_t bytes = std::min(line.size(), static_cast<size_t>(std::max(0, mark.column)));
    return {mark.line + 1, static_cast<int>(CountCharacters(line.substr(0, bytes))) + 1};
  }

  void Complain(const Position& position, std::string message, std::string suggestion) {
    if (problems_->size() >= kMaxProblems) return;
    Problem problem;
    problem.position = position;
    problem.message = std::move(message);
    problem.suggestion = std::move(suggestion);
    problems_->push_back(std::move(problem));
  }

  void OnDocumentStart(const YAML::Mark&) override {}
  void OnDocumentEnd() override {}

  void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    Add(MakeNode(YamlNode::Kind::kNull, mark), anchor);
  }
  void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    YamlNode node;
    const auto anchored = anchors_.find(anchor);
    if (anchored == anchors_.end()) {
      Complain(Where(mark), "an alias cannot stand inside its own anchor", "write the value out");
    } else if (alias_bytes_ <= kMaxAliasBytes) {
      node = anchored->second;
      alias_bytes_ += MemoryOf(node);
      if (alias_bytes_ > kMaxAliasBytes) {
        Complain(Where(mark),
                 absl::StrCat("aliases expand to more than ", kMaxAliasBytes >> 20, " MiB"),
                 "use fewer aliases inside anchors");
      }
    }
    node.position = Where(mark);
    Add(std::move(node));
  }
  void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                const std::string& value) override {
    CheckTag(mark, tag);
    YamlNode node = MakeNode(YamlNode::Kind::kScalar, mark);
    node.text = value;
    node.quoted = tag == "!";
    node.folds = FindFolds(absl::ClippedSubstr(text_, static_cast<size_t>(mark.pos)), value);
    Add(std::move(node), anchor);
  }
  void OnSequenceStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                       YAML::EmitterStyle::value) override {
    Open(YamlNode::Kind::kList, mark, tag, anchor);
  }
  void OnSequenceEnd() override { Close(); }
  void OnMapStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  YAML::EmitterStyle::value) override {
    Open(YamlNode::Kind::kMap, mark, tag, anchor);
  }
  void OnMapEnd() override { Close(); }

 private:
  YamlNode MakeNode(YamlNode::Kind kind, const YAML::Mark& mark) const {
    YamlNode node;
    node.kind = kind;
    node.position = Where(mark);
    return node;
  }

  void CheckTag(const YAML::Mark& mark, const std::string& tag) {
    if (tag.empty() || tag == "?" || tag == "!") return;
    // The field decides the type.
    for (const char* type : {"str", "int", "float", "bool", "seq", "map", "merge"}) {
      if (tag == absl::StrCat("tag:yaml.org,2002:", type)) return;
    }
    Complain(Where(mark), absl::StrCat("tag ", tag, " is not supported"), "remove the tag");
  }

  void Open(YamlNode::Kind kind, const YAML::Mark& mark, const std::string& tag,
            YAML::anchor_t anchor) {
    CheckTag(mark, tag);
    if (open_.size() == kMaxDepth && too_deep_++ == 0) {
      Complain(Where(mark), absl::StrCat("nested deeper than ", kMaxDepth, " levels"),
               "a job file has four; close the brackets before this point");
    } else if (too_deep_ > 0) {
      ++too_deep_;
    }
    if (too_deep_ == 0) open_.emplace_back(MakeNode(kind, mark), anchor);
  }
  void Close() {
    if (too_deep_ > 0) {
      // Stands for all that was left out, so that keys keep their values.
      if (--too_deep_ == 0) Add(YamlNode());
      return;
    }
    auto [node, anchor] = std::move(open_.back());
    open_.pop_back();
    if (node.kind == YamlNode::Kind::kMap) Merge(node.items);
    Add(std::move(node), anchor);
  }
  // Replaces "<<" with the members of its mappings. The map's own keys win, then earlier mappings.
  void Merge(std::vector<YamlNode>& members) {
    std::vector<YamlNode> merged, sources;
    for (size_t i = 0; i + 1 < members.size(); i += 2) {
      YamlNode& value = members[i + 1];
      if (!IsMergeKey(members[i])) {
        merged.push_back(std::move(members[i]));
        merged.push_back(std::move(value));
      } else if (!sources.empty()) {
        Complain(members[i].position, "<< is given twice", "write <<: [*first, *second]");
      } else if (value.kind == YamlNode::Kind::kList) {
        sources = std::move(value.items);
      } else {
        sources.push_back(std::move(value));
      }
    }
    std::set<std::string> taken;
    size_t counted = 0;
    for (YamlNode& source : sources) {
      if (source.kind != YamlNode::Kind::kMap) {
        Complain(source.position, absl::StrCat("<< needs a mapping, got ", KindName(source.kind)),
                 "write <<: *name");
        continue;
      }
      // Not after each key: one that a source has twice must reach the reader twice.
      for (; counted < merged.size(); counted += 2) taken.insert(merged[counted].text);
      for (size_t i = 0; i + 1 < source.items.size(); i += 2) {
        if (taken.contains(source.items[i].text)) continue;
        merged.push_back(std::move(source.items[i]));
        merged.push_back(std::move(source.items[i + 1]));
      }
    }
    members = std::move(merged);
  }
  void Add(YamlNode node, YAML::anchor_t anchor = YAML::NullAnchor) {
    if (too_deep_ > 0) return;
    if (anchor != YAML::NullAnchor) anchors_[anchor] = node;
    if (open_.empty()) {
      root_ = std::move(node);
    } else {
      open_.back().first.items.push_back(std::move(node));
    }
  }

  const absl::string_view text_;
  std::vector<Problem>* const problems_;
  // The lists and maps around the current place, with their anchors.
  std::vector<std::pair<YamlNode, YAML::anchor_t>> open_;
  std::map<YAML::anchor_t, YamlNode> anchors_;
  size_t alias_bytes_ = 0;
  size_t too_deep_ = 0;  // levels opened below kMaxDepth
  YamlNode root_;
};

std::string SyntaxHint(absl::string_view text, int line_number) {
  const absl::string_view line = LineOf(text, line_number);
  if (absl::StartsWith(line, "```")) return "remove the lines with ```";
  // yaml-cpp notices these only a line or more later.
  if (const size_t at = text.find("\u00A0"); at != absl::string_view::npos) {
    return absl::StrCat("line ", PositionOf(text, at).line,
                        " has a no-break space (U+00A0); use a plain space");
  }
  if (absl::StrContains(line, "\t")) return "YAML does not allow tabs for indentation; use spaces";
  if (absl::StrContains(line, "${"))
    return "inside { } or [ ], put quotes around a value with ${NAME}";
  if (absl::StrContains(line, "*"))
    return "define &name before *name, and put quotes around a pattern such as \"*.bias\"";
  if (absl::StrContains(line, ": ") && line.find(": ") != line.rfind(": ")) {
    return "put quotes around a value that holds \": \"";
  }
  return "check the indentation, brackets and quotes before this point";
}

}  // namespace

absl::string_view KindName(YamlNode::Kind kind) {
  switch (kind) {
    case YamlNode::Kind::kNull:
      return "nothing";
    case YamlNode::Kind::kScalar:
      return "a value";
    case YamlNode::Kind::kList:
      return "a list";
    case YamlNode::Kind::kMap:
      return "a mapping";
  }
  return "nothing";
}

YamlNode ParseYaml(absl::string_view text, std::vector<Problem>* problems) {
  TreeBuilder builder(text, problems);
  try {
    std::istringstream stream{std::string(text)};
    YAML::Parser parser(stream);
    if (!parser.HandleNextDocument(builder)) return {};
    YamlNode root = builder.TakeRoot();
    std::vector<Problem> unused;
    TreeBuilder next(text, &unused);
    // "---" or "..." at the end of a file is an empty document. Bounded: after some malformed ends
    // yaml-cpp 0.7 hands out empty documents for ever.
    for (int empty = 0; parser.HandleNextDocument(next); ++empty) {
      const YamlNode other = next.TakeRoot();
      if (other.kind == YamlNode::Kind::kNull && empty < kMaxEmptyDocuments) continue;
      const bool is_null = other.kind == YamlNode::Kind::kNull;
      builder.Complain(is_null ? PositionOf(text, text.size()) : other.position,
                       is_null ? "not valid YAML: the end of the file cannot be read"
                               : "a second document begins here",
                       "one job per file: split the file at \"---\"");
      break;
    }
    return root;
  } catch (const YAML::Exception& e) {
    const Position position = builder.Where(e.mark);
    builder.Complain(position, absl::StrCat("not valid YAML: ", e.msg),
                     SyntaxHint(text, position.line));
  } catch (const std::exception& e) {
    builder.Complain({1, 1}, absl::StrCat("not valid YAML: ", e.what()), "");
  }
  return {};
}

}  // namespace gg
