// SPDX-License-Identifier: Apache-2.0
#include "core/spec/validate.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <type_traits>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/spec/data_paths.h"
#include "core/spec/data_rules.h"
#include "core/spec/exchange_rules.h"
#include "core/spec/limits.h"
#include "core/spec/model_rules.h"
#include "core/spec/optimizer_rules.h"
#include "core/spec/schema.h"
#include "core/spec/script_rules.h"
#include "core/spec/suggest.h"
#include "core/spec/transform_rules.h"

namespace gg {
namespace {

constexpr size_t kMaxName = 63;
constexpr size_t kMaxLabels = 64;
constexpr size_t kMaxListLength = 64;
constexpr size_t kMaxChannels = 16384;

class Checker {
 public:
  explicit Checker(const JobSpec& spec) : spec_(spec) {}

  std::vector<FieldError> Run(const FieldPaths& written) {
    for (const Field& field : Fields()) CheckField(field);
    // Of what is not in the table no rule speaks; rules do not know of each other, and all are heard.
    std::vector<FieldError> rules;
    if (WantsScript(spec_, written)) {
      rules = ScriptErrors(spec_, written);
    } else {
      for (const auto errors_of :
           {ModelErrors, DataErrors, TransformErrors, OptimizerErrors, ExchangeErrors}) {
        for (FieldError& error : errors_of(spec_)) rules.push_back(std::move(error));
      }
    }
    std::erase_if(rules, [&](const FieldError& error) { return Has(error.path); });
    CheckName();
    CheckLabels();
    CheckGraphFile();
    CheckWorkers();
    CheckFiles();
    std::move(rules.begin(), rules.end(), std::back_inserter(errors_));
    // Field by field as in the table, so that a reader goes through the file once.
    std::stable_sort(errors_.begin(), errors_.end(), [](const FieldError& a, const FieldError& b) {
      return TablePosition(a.path) < TablePosition(b.path);
    });
    return std::move(errors_);
  }

  std::vector<FieldError> RunOnExchange() {
    for (const Field& field : Fields()) {
      if (absl::StartsWith(field.path, "spec.exchange.")) CheckField(field);
    }
    return errors_.empty() ? ExchangeConflicts(spec_.exchange) : std::move(errors_);
  }

 private:
  static size_t TablePosition(absl::string_view path) {
    const auto fields = Fields();
    const auto it =
        std::find_if(fields.begin(), fields.end(), [&](const Field& f) { return f.path == path; });
    return static_cast<size_t>(it - fields.begin());
  }

  void Add(absl::string_view path, std::string message, std::string suggestion = "") {
    errors_.push_back({std::string(path), std::move(message), std::move(suggestion)});
  }
  bool Has(absl::string_view path) const {
    return std::any_of(errors_.begin(), errors_.end(),
                       [&](const FieldError& e) { return e.path == path; });
  }

  template <typename T>
  bool CheckNumber(const Field& field, T v, absl::string_view where) {
    if constexpr (std::is_integral_v<T>) {
      if (field.range.ContainsWhole(v)) return true;
    } else {
      if (field.range.Contains(v)) return true;
    }
    Add(field.path,
        absl::StrCat("must satisfy ", field.range.ToString(), ", got ", where, ValueToText(v)));
    return false;
  }

  void CheckField(const Field& field) {
    const FieldValue value = GetField(field, spec_);
    switch (field.type) {
      case FieldType::kString:
        CheckChoice(field, std::get<std::string>(value));
        CheckText(field, std::get<std::string>(value));
        break;
      case FieldType::kInt:
        CheckNumber(field, std::get<int64_t>(value), "");
        break;
      case FieldType::kFloat:
        CheckNumber(field, std::get<double>(value), "");
        break;
      case FieldType::kIntList:
        CheckList(field, std::get<std::vector<int64_t>>(value), kMaxListLength);
        break;
      case FieldType::kFloatList:
        CheckList(field, std::get<std::vector<double>>(value), kMaxListLength);
        break;
      case FieldType::kFloatOrList:
        if (const double* number = std::get_if<double>(&value)) {
          CheckNumber(field, *number, "");
        } else {
          CheckList(field, std::get<std::vector<double>>(value), kMaxChannels);
        }
        break;
      case FieldType::kFloatMap:
        CheckMap(field, std::get<std::map<std::string, double>>(value));
        break;
      case FieldType::kUint:
      case FieldType::kBool:
      case FieldType::kStringList:
      case FieldType::kStringMap:
        break;
    }
  }

  template <typename T>
  void CheckList(const Field& field, const std::vector<T>& list, size_t max_length) {
    if (list.size() > max_length) {
      Add(field.path, absl::StrCat("at most ", max_length, " values, got ", list.size()));
      return;
    }
    for (size_t i = 0; i < list.size(); ++i) {
      if (!CheckNumber(field, list[i], absl::StrCat("value ", i + 1, ": "))) return;
    }
  }

  // Keys are patterns of parameter names.
  void CheckMap(const Field& field, const std::map<std::string, double>& map) {
    if (map.size() > kMaxListLength) {
      Add(field.path, absl::StrCat("at most ", kMaxListLength, " patterns, got ", map.size()));
      return;
    }
    const auto plain = [](char c) {
      return absl::ascii_isalnum(c) || absl::StrContains("*?._-/:", absl::string_view(&c, 1));
    };
    for (const auto& [key, value] : map) {
      if (key.empty() || key.size() > kMaxName || !std::all_of(key.begin(), key.end(), plain)) {
        Add(field.path,
            absl::StrCat("pattern \"", key, "\" must be 1 to ", kMaxName,
                         " letters, digits, '*', '?', '.', '_', '-', '/' or ':'"),
            "for example *.bias");
        return;
      }
      if (!CheckNumber(field, value, absl::StrCat("\"", key, "\": "))) return;
    }
  }

  void CheckChoice(const Field& field, const std::string& value) {
    if (field.choices.empty()) return;
    if (std::find(field.choices.begin(), field.choices.end(), value) != field.choices.end()) return;
    const std::vector<std::string> choices(field.choices.begin(), field.choices.end());
    const std::string near = Nearest(value, choices);
    std::string hint = near.empty() ? "" : absl::StrCat("did you mean \"", near, "\"?");
    for (const absl::string_view recipe : {"diloco", "noloco", "slowmo"}) {
      if (absl::StrContains(absl::AsciiStrToLower(value), recipe))
        hint = "that method takes several fields: see docs/algorithms/outer-optimizers.md";
    }
    Add(field.path,
        absl::StrCat("must be one of ", absl::StrJoin(choices, ", "), ", got \"", value, "\""),
        hint);
  }

  // A line break or a tab in a path is a slip: a YAML block, or "data\new" in double quotes.
  void CheckText(const Field& field, const std::string& value) {
    if (!field.choices.empty() || field.path == "metadata.name")
      return;  // they have stricter rules
    const bool has_lines = field.path == "spec.script.setup";
    const auto control = std::find_if(value.begin(), value.end(), [has_lines](unsigned char c) {
      return absl::ascii_iscntrl(c) && !(has_lines && (c == '\n' || c == '\t'));
    });
    if (control == value.end()) return;
    Add(field.path,
        absl::StrCat("must not contain control characters, got \"",
                     absl::CHexEscape(std::string(1, *control)), "\" at byte ",
                     control - value.begin() + 1),
        "write it on one line, and in single quotes if it has a backslash");
  }

  void CheckName() {
    const std::string& name = spec_.name;
    if (name.empty()) {
      Add("metadata.name", "is required", "give the job a name, for example my-job");
      return;
    }
    const auto inner = [](char c) {
      return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-';
    };
    const bool good = name.size() <= kMaxName && std::all_of(name.begin(), name.end(), inner) &&
                      name.front() != '-' && name.back() != '-';
    if (good) return;
    std::string better;
    for (const char c : name.substr(0, kMaxName)) {
      const char lower = absl::ascii_tolower(c);
      better.push_back(inner(lower) ? lower : '-');
    }
    while (!better.empty() && better.front() == '-') better.erase(0, 1);
    while (!better.empty() && better.back() == '-') better.pop_back();
    Add("metadata.name",
        absl::StrCat("must be 1 to ", kMaxName,
                     " lower-case letters, digits or '-', and not begin or end with '-', got \"",
                     name, "\""),
        better.empty() ? "" : absl::StrCat("for example \"", better, "\""));
  }

  void CheckLabels() {
    if (spec_.labels.size() > kMaxLabels) {
      Add("metadata.labels",
          absl::StrCat("at most ", kMaxLabels, " labels, got ", spec_.labels.size()));
      return;
    }
    const auto plain = [](char c) {
      return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.' || c == '/';
    };
    for (const auto& [key, value] : spec_.labels) {
      if (key.empty() || key.size() > 253 || !std::all_of(key.begin(), key.end(), plain)) {
        Add("metadata.labels",
            absl::StrCat("key \"", key,
                         "\" must be 1 to 253 letters, digits, '-', '_', '.' or '/'"));
      }
      if (value.size() > kMaxName || !std::all_of(value.begin(), value.end(), plain)) {
        Add("metadata.labels",
            absl::StrCat("value of \"", key, "\" must be at most ", kMaxName,
                         " letters, digits, '-', '_', '.' or '/', got \"", value, "\""));
      }
    }
  }

  void CheckGraphFile() {
    if (Has("spec.exchange.graph_file") || limits::IsPath(spec_.exchange.graph_file)) return;
    Add("spec.exchange.graph_file",
        absl::StrCat("must be a path of at most ", limits::kMostPathBytes, " bytes"));
  }

  void CheckFiles() {
    for (const char* path :
         {"spec.model.file", "spec.model.output", "spec.exchange.graph_file",
          "spec.checkpoint.folder", "spec.checkpoint.resume_from", "spec.script.directory"}) {
      if (!HasScheme(std::get<std::string>(GetField(*FindField(path), spec_)))) continue;
      Add(path, "must be a path on the workers, not a URL",
          "mount the bucket there, or let the coordinator keep the files: see "
          "docs/deploying.md#a-mounted-bucket");
    }
    const CheckpointSpec& checkpoint = spec_.checkpoint;
    if (checkpoint.upload && checkpoint.folder.empty() && !spec_.script.ddp) {
      Add("spec.checkpoint.upload", "needs spec.checkpoint.folder",
          "name a directory on the workers, where checkpoints are written first");
    }
    if (!checkpoint.resume_job.empty() && checkpoint.resume_from.empty() && !spec_.script.ddp)
      Add("spec.checkpoint.resume_job", "needs spec.checkpoint.resume_from", "use `ggctl restart`");
  }

  void CheckWorkers() {
    const WorkersSpec& workers = spec_.workers;
    if (Has("spec.workers.min") || Has("spec.workers.max") || workers.min <= workers.max) return;
    Add("spec.workers.max",
        absl::StrCat("must not be below spec.workers.min, got min ", workers.min, ", max ",
                     workers.max),
        absl::StrCat("set max to ", workers.min, " or more"));
  }

  const JobSpec& spec_;
  std::vector<FieldError> errors_;
};

}  // namespace

std::vector<FieldError> Validate(const JobSpec& spec, const FieldPaths& written) {
  return Checker(spec).Run(written);
}

std::vector<FieldError> ValidateExchange(const JobSpec& spec) {
  return Checker(spec).RunOnExchange();
}

std::string ToString(const FieldError& error) {
  return absl::StrCat(error.path, ": ", error.message, error.suggestion.empty() ? "" : "; ",
                      error.suggestion);
}

absl::Status ToStatus(const std::vector<FieldError>& errors) {
  if (errors.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrJoin(
      errors, "\n",
      [](std::string* out, const FieldError& e) { absl::StrAppend(out, ToString(e)); }));
}

}  // namespace gg
