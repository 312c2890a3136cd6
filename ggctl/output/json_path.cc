// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/json_path.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/status.h"
#include "ggctl/jobfile/text.h"

namespace gg {

namespace {

using Json = nlohmann::ordered_json;

using Values = JsonPath::Values;
using Step = JsonPath::Step;

constexpr absl::string_view kEndsName = " \t\n.[](){}=!<>,'\"$@";
constexpr absl::string_view kEndsLiteral = " \t\n)]}=!<>";

class PathText {
 public:
  explicit PathText(absl::string_view text) : text_(text) {}

  bool AtEnd() const { return at_ == text_.size(); }
  char Next() const { return AtEnd() ? '\0' : text_[at_]; }
  bool At(absl::string_view what) const { return absl::StartsWith(text_.substr(at_), what); }
  bool Take(absl::string_view what) {
    if (!At(what)) return false;
    at_ += what.size();
    return true;
  }
  // `word` with nothing of a longer one behind it.
  bool AtWord(absl::string_view word) const {
    const size_t end = at_ + word.size();
    return At(word) && (end == text_.size() || absl::StrContains(kEndsName, text_[end]));
  }
  // The next character; "" at the end.
  absl::string_view TakeOne() {
    const absl::string_view taken = text_.substr(at_, 1);
    at_ += taken.size();
    return taken;
  }
  absl::string_view TakeUntil(absl::string_view ends) {
    const size_t end = std::min(text_.find_first_of(ends, at_), text_.size());
    const absl::string_view taken = text_.substr(at_, end - at_);
    at_ = end;
    return taken;
  }
  absl::string_view TakeOnly(absl::string_view characters) {
    const size_t end = std::min(text_.find_first_not_of(characters, at_), text_.size());
    const absl::string_view taken = text_.substr(at_, end - at_);
    at_ = end;
    return taken;
  }
  void SkipSpace() { TakeOnly(" \t\n"); }

  absl::Status Mistake(absl::string_view what) const {
    return absl::InvalidArgumentError(
        absl::StrCat(what, "\n  ", Printable(text_), "\n  ",
                     std::string(CountCharacters(text_.substr(0, at_)), ' '), "^"));
  }

 private:
  absl::string_view text_;
  size_t at_ = 0;
};

// ---- steps ----

Step ToMember(std::string name) {
  return [name = std::move(name)](const Json& from, Values* to) {
    if (!from.is_object()) return;
    if (const auto found = from.find(name); found != from.end()) to->push_back(&*found);
  };
}

void ToChildren(const Json& from, Values* to) {
  if (!from.is_structured()) return;
  for (const Json& child : from) to->push_back(&child);
}

void ToAllBelow(const Json& from, Values* to) {
  to->push_back(&from);
  if (!from.is_structured()) return;
  for (const Json& child : from) ToAllBelow(child, to);
}

// Of an array, from `begin` to before `end`. Negative ones count from its end.
Step ToItems(std::optional<int64_t> begin, std::optional<int64_t> end) {
  return [begin, end](const Json& from, Values* to) {
    if (!from.is_array()) return;
    const auto size = static_cast<int64_t>(from.size());
    const auto place = [size](int64_t index) {
      return std::clamp(index < 0 ? index + size : index, int64_t{0}, size);
    };
    const int64_t last = place(end.value_or(size));
    for (int64_t i = place(begin.value_or(0)); i < last; ++i)
      to->push_back(&from[static_cast<size_t>(i)]);
  };
}

Step ToItem(int64_t index) {
  return [index](const Json& from, Values* to) {
    if (!from.is_array()) return;
    const auto size = static_cast<int64_t>(from.size());
    const int64_t place = index < 0 ? index + size : index;
    if (place >= 0 && place < size) to->push_back(&from[static_cast<size_t>(place)]);
  };
}

Step ToEach(std::vector<Step> choices) {
  if (choices.size() == 1) return std::move(choices.front());
  return [choices = std::move(choices)](const Json& from, Values* to) {
    for (const Step& choice : choices) choice(from, to);
  };
}

// ---- filters ----

struct Operand {
  bool is_path = false;
  JsonPath path;
  Json literal;
  Values Of(const Json& at) const { return is_path ? path.Find(at) : Values{&literal}; }
};

bool Holds(const Json& a, absl::string_view comparison, const Json& b) {
  if (comparison == "==") return a == b;
  if (comparison == "!=") return a != b;
  const bool comparable = (a.is_number() && b.is_number()) || (a.is_string() && b.is_string());
  if (!comparable) return false;
  if (comparison == "<") return a < b;
  if (comparison == "<=") return a <= b;
  return comparison == ">" ? a > b : a >= b;
}

// Those children of which it holds; without a comparison, that have something there.
Step ToChildrenWhere(Operand left, absl::string_view comparison, Operand right) {
  return [left = std::move(left), comparison = std::string(comparison), right = std::move(right)](
             const Json& from, Values* to) {
    Values children;
    ToChildren(from, &children);
    for (const Json* child : children) {
      const Values a = left.Of(*child), b = right.Of(*child);
      const bool holds =
          comparison.empty() ? !a.empty() : std::any_of(a.begin(), a.end(), [&](const Json* one) {
            return std::any_of(b.begin(), b.end(),
                               [&](const Json* other) { return Holds(*one, comparison, *other); });
          });
      if (holds) to->push_back(child);
    }
  };
}

// ---- reading ----

absl::StatusOr<std::vector<Step>> ReadSteps(PathText& in);

bool AtQuote(const PathText& in) {
  return in.Next() == '"' || in.Next() == '\'';
}

absl::StatusOr<std::string> ReadQuoted(PathText& in) {
  const PathText begin = in;
  const absl::string_view quote = in.TakeOne();
  std::string out;
  while (!in.Take(quote)) {
    if (in.AtEnd()) return begin.Mistake("this quote is not closed");
    if (in.Take("\\n")) {
      out += '\n';
    } else if (in.Take("\\t")) {
      out += '\t';
    } else {
      in.Take("\\");
      absl::StrAppend(&out, in.TakeOne());
    }
  }
  return out;
}

// In a name a backslash takes the meaning of what follows: example\.com
std::string ReadName(PathText& in) {
  std::string name(in.TakeUntil(absl::StrCat(kEndsName, "\\")));
  while (in.Take("\\")) {
    absl::StrAppend(&name, in.TakeOne());
    absl::StrAppend(&name, in.TakeUntil(absl::StrCat(kEndsName, "\\")));
  }
  return name;
}

std::optional<int64_t> ReadNumber(PathText& in) {
  int64_t number = 0;
  if (!absl::SimpleAtoi(in.TakeOnly("-0123456789"), &number)) return std::nullopt;
  return number;
}

// 'name', 3, -1, or 1:3.
absl::StatusOr<Step> ReadChoice(PathText& in) {
  in.SkipSpace();
  if (AtQuote(in)) {
    GG_ASSIGN_OR_RETURN(std::string name, ReadQuoted(in));
    return ToMember(std::move(name));
  }
  const std::optional<int64_t> number = ReadNumber(in);
  if (in.Take(":")) return ToItems(number, ReadNumber(in));
  if (number.has_value()) return ToItem(*number);
  return in.Mistake("expected a number, *, a name in quotes, or ?(...)");
}

absl::StatusOr<Operand> ReadOperand(PathText& in) {
  in.SkipSpace();
  Operand operand;
  if (in.Take("@")) {
    GG_ASSIGN_OR_RETURN(std::vector<Step> steps, ReadSteps(in));
    operand.is_path = true;
    operand.path = JsonPath(std::move(steps));
  } else if (AtQuote(in)) {
    GG_ASSIGN_OR_RETURN(std::string text, ReadQuoted(in));
    operand.literal = std::move(text);
  } else {
    const PathText before = in;
    operand.literal = Json::parse(std::string(in.TakeUntil(kEndsLiteral)), nullptr,
                                  /*allow_exceptions=*/false);
    if (operand.literal.is_discarded())
      return before.Mistake("expected @.PATH, a number, or a text in quotes");
  }
  in.SkipSpace();
  return operand;
}

// What stands behind "?(".
absl::StatusOr<Step> ReadFilter(PathText& in) {
  GG_ASSIGN_OR_RETURN(Operand left, ReadOperand(in));
  if (in.Take(")")) return ToChildrenWhere(std::move(left), "", Operand());
  for (const absl::string_view comparison : {"==", "!=", "<=", ">=", "<", ">"}) {
    if (!in.Take(comparison)) continue;
    GG_ASSIGN_OR_RETURN(Operand right, ReadOperand(in));
    if (!in.Take(")")) return in.Mistake("expected )");
    return ToChildrenWhere(std::move(left), comparison, std::move(right));
  }
  return in.Mistake("expected ), or one of == != < <= > >=");
}

// What stands behind "[", and its end.
absl::StatusOr<Step> ReadBracket(PathText& in) {
  in.SkipSpace();
  Step step = ToChildren;
  if (in.Take("?(")) {
    GG_ASSIGN_OR_RETURN(step, ReadFilter(in));
  } else if (!in.Take("*")) {
    std::vector<Step> choices;
    do {
      GG_ASSIGN_OR_RETURN(Step choice, ReadChoice(in));
      choices.push_back(std::move(choice));
      in.SkipSpace();
    } while (in.Take(","));
    step = ToEach(std::move(choices));
  }
  in.SkipSpace();
  if (!in.Take("]")) return in.Mistake("expected ]");
  return step;
}

// As far as a path goes. Its first name may come without a dot; "." alone is the whole document.
absl::StatusOr<std::vector<Step>> ReadSteps(PathText& in) {
  std::vector<Step> steps;
  for (bool first = true;; first = false) {
    const bool at_any_depth = in.Take("..");
    if (at_any_depth) steps.emplace_back(ToAllBelow);
    const bool has_dot = at_any_depth || in.Take(".");
    if (in.Take("[")) {
      GG_ASSIGN_OR_RETURN(Step step, ReadBracket(in));
      steps.push_back(std::move(step));
    } else if (!has_dot && !first) {
      return steps;
    } else if (in.Take("*")) {
      steps.emplace_back(ToChildren);
    } else if (std::string name = ReadName(in); !name.empty()) {
      steps.push_back(ToMember(std::move(name)));
    } else if (first && !at_any_depth) {
      return steps;
    } else {
      return in.Mistake("expected a name");
    }
  }
}

absl::StatusOr<std::vector<JsonTemplate::Part>> ReadParts(PathText& in, bool in_range);

// What stands behind "{", and for a range all up to its {end}.
absl::StatusOr<JsonTemplate::Part> ReadPart(PathText& in, bool in_range) {
  JsonTemplate::Part part;
  if (AtQuote(in)) {
    GG_ASSIGN_OR_RETURN(part.text, ReadQuoted(in));
  } else {
    part.is_range = in.AtWord("range") && in.Take("range");
    in.SkipSpace();
    // The document itself; within a range a path begins at the value whose turn it is.
    if (!in_range) in.Take("$");
    in.Take("@");
    GG_ASSIGN_OR_RETURN(std::vector<Step> steps, ReadSteps(in));
    part.path = std::make_shared<const JsonPath>(std::move(steps));
  }
  in.SkipSpace();
  if (!in.Take("}")) return in.Mistake("expected }");
  if (part.is_range) {
    GG_ASSIGN_OR_RETURN(part.body, ReadParts(in, /*in_range=*/true));
  }
  return part;
}

absl::StatusOr<std::vector<JsonTemplate::Part>> ReadParts(PathText& in, bool in_range) {
  std::vector<JsonTemplate::Part> parts;
  while (!in.AtEnd()) {
    if (!in.Take("{")) {
      parts.emplace_back().text = std::string(in.TakeUntil("{"));
      continue;
    }
    in.SkipSpace();
    if (in.AtWord("end")) {
      if (!in_range) return in.Mistake("{end} without a range");
      in.Take("end");
      in.SkipSpace();
      if (!in.Take("}")) return in.Mistake("expected }");
      return parts;
    }
    GG_ASSIGN_OR_RETURN(JsonTemplate::Part part, ReadPart(in, in_range));
    parts.push_back(std::move(part));
  }
  if (in_range) return in.Mistake("expected {end} of the range");
  return parts;
}

void FillParts(const std::vector<JsonTemplate::Part>& parts, const Json& at, std::string* out) {
  for (const JsonTemplate::Part& part : parts) {
    if (part.path == nullptr) {
      absl::StrAppend(out, part.text);
      continue;
    }
    const Values values = part.path->Find(at);
    if (!part.is_range) {
      absl::StrAppend(out, TextOf(values, " "));
      continue;
    }
    for (const Json* value : values) FillParts(part.body, *value, out);
  }
}

}  // namespace

absl::StatusOr<JsonPath> JsonPath::Parse(absl::string_view text) {
  PathText in(text);
  const bool has_braces = in.Take("{");
  in.Take("$");
  GG_ASSIGN_OR_RETURN(std::vector<Step> steps, ReadSteps(in));
  if (has_braces && !in.Take("}")) return in.Mistake("expected }");
  if (!in.AtEnd()) return in.Mistake("expected the end, a dot or [");
  return JsonPath(std::move(steps));
}

JsonPath JsonPath::Member(const std::string& name) {
  return JsonPath(std::vector<Step>{ToMember(name)});
}

JsonPath::Values JsonPath::Find(const Json& document) const {
  Values found = {&document};
  for (const Step& step : steps_) {
    Values next;
    for (const Json* value : found) step(*value, &next);
    found = std::move(next);
  }
  return found;
}

std::string TextOf(const JsonPath::Values& values, absl::string_view separator) {
  return absl::StrJoin(values, separator, [](std::string* out, const Json* value) {
    if (value->is_null()) return;
    absl::StrAppend(out,
                    Printable(value->is_string()
                                  ? value->get_ref<const std::string&>()
                                  : value->dump(-1, ' ', false, Json::error_handler_t::replace)));
  });
}

absl::StatusOr<JsonTemplate> JsonTemplate::Parse(absl::string_view text) {
  if (!absl::StrContains(text, '{')) {
    GG_ASSIGN_OR_RETURN(JsonPath path, JsonPath::Parse(text));
    std::vector<Part> parts(1);
    parts[0].path = std::make_shared<const JsonPath>(std::move(path));
    return JsonTemplate(std::move(parts));
  }
  PathText in(text);
  GG_ASSIGN_OR_RETURN(std::vector<Part> parts, ReadParts(in, /*in_range=*/false));
  return JsonTemplate(std::move(parts));
}

std::string JsonTemplate::Fill(const Json& document) const {
  std::string out;
  FillParts(parts_, document, &out);
  if (!absl::EndsWith(out, "\n")) out += '\n';
  return out;
}

}  // namespace gg
