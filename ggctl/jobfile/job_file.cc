// SPDX-License-Identifier: Apache-2.0
#include "ggctl/jobfile/job_file.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "core/spec/choices.h"
#include "core/spec/data_paths.h"
#include "core/spec/keeping.h"
#include "core/spec/schema.h"
#include "core/spec/script_rules.h"
#include "core/spec/suggest.h"
#include "core/spec/validate.h"
#include "core/status.h"
#include "ggctl/jobfile/choice_keys.h"
#include "ggctl/jobfile/field_value.h"
#include "ggctl/jobfile/folded_command.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/jobfile/yaml_tree.h"

namespace gg {
namespace {

constexpr absl::string_view kBom = "\xEF\xBB\xBF";
constexpr std::pair<const char*, const char*> kConstants[] = {{"apiVersion", kApiVersion},
                                                              {"kind", kJobKind}};

std::string Join(absl::string_view section, absl::string_view name) {
  return section.empty() ? std::string(name) : absl::StrCat(section, ".", name);
}

std::string Absolute(const std::string& path, const std::string& folder) {
  const std::filesystem::path given(path);
  if (given.is_absolute() || folder.empty() || HasScheme(path)) return path;
  return (std::filesystem::path(folder) / given).lexically_normal().string();
}

// A URL stays as it is. So does everything from the first brace on: "{../../a,b}" has no normal form.
std::string DataPathFromFile(const std::string& path, const std::string& folder) {
  if (HasScheme(path)) return path;
  const size_t brace = path.find('{');
  if (brace == std::string::npos) return Absolute(path, folder);
  const size_t slash = path.rfind('/', brace);
  const size_t kept = slash == std::string::npos ? 0 : slash + 1;
  return Absolute(path.substr(0, kept), folder) + path.substr(kept);
}

// The fields that name files.
struct PathField {
  absl::string_view path;
  std::string& (*of)(JobSpec& spec);
  std::string (*absolute)(const std::string& path, const std::string& folder) = Absolute;
};
constexpr PathField kPathFields[] = {
    {"spec.model.file", [](JobSpec& spec) -> std::string& { return spec.model.file; }},
    {"spec.model.output", [](JobSpec& spec) -> std::string& { return spec.model.output; }},
    {"spec.data.path", [](JobSpec& spec) -> std::string& { return spec.data.path; },
     DataPathFromFile},
    {"spec.data.test_path", [](JobSpec& spec) -> std::string& { return spec.data.test_path; },
     DataPathFromFile},
    {"spec.exchange.graph_file",
     [](JobSpec& spec) -> std::string& { return spec.exchange.graph_file; }},
    {"spec.checkpoint.folder",
     [](JobSpec& spec) -> std::string& { return spec.checkpoint.folder; }},
    {"spec.checkpoint.resume_from",
     [](JobSpec& spec) -> std::string& { return spec.checkpoint.resume_from; }},
    {"spec.script.directory", [](JobSpec& spec) -> std::string& { return spec.script.directory; }},
};

const PathField* FindPathField(absl::string_view path) {
  for (const PathField& field : kPathFields) {
    if (field.path == path) return &field;
  }
  return nullptr;
}

// Kubernetes users write these by habit. They have no effect.
bool IsKubernetesMetadata(absl::string_view path) {
  if (!absl::ConsumePrefix(&path, "metadata.")) return false;
  return SameName(path, "namespace") || SameName(path.substr(0, path.find('.')), "annotations");
}

// A top-level key under which anchors are defined, as in Docker Compose and GitLab CI.
bool IsExtensionKey(absl::string_view key) {
  return absl::StartsWithIgnoreCase(key, "x-") || absl::StartsWith(key, ".");
}

// Jobs that releases up to 0.6.0 printed lack spec.chosen. They have all of these, which no one
// algorithm reads together.
constexpr const char* kPrintedFields[] = {
    "spec.exchange.elastic_beta", "spec.exchange.graph_file", "spec.exchange.proportional_batches",
    "spec.exchange.push_probability", "spec.exchange.topk_share"};

class Reader {
 public:
  explicit Reader(const JobFileInput& input) : input_(input) {
    file_.text = WithoutLoneCr(input.text);
  }

  JobFile Run() {
    if (input_.has_text && (!CheckText() || !ReadRoot())) return Finish();
    if (IsPrinted()) {
      ChooseChangedFields(&file_.spec);
    } else {
      for (const auto& [path, place] : places_) SetChosen(path, true, &file_.spec);
    }
    if (!input_.command.empty()) {
      file_.spec.script.command = input_.command;
      Overridden("spec.script.command", "the command after --");
    }
    for (const Override& override_ : input_.overrides) Apply(override_);
    ApplyChoiceKeys();
    // Without a command, a script's defaults would be missing, and cause further errors.
    if (failed_.contains("spec.script.command")) file_.spec.script.command = {"invalid"};
    ApplyScriptDefaults(&file_.spec);
    if (!input_.keeps_in.empty()) ApplyKeepingDefaults(input_.keeps_in, &file_.spec);
    ChooseChangedFields(&file_.spec);  // so that it reads back as an equal spec
    InferChannels();
    CheckMeaning();
    return Finish();
  }

 private:
  // ---- form ----

  bool CheckText() {
    if (absl::StartsWith(file_.text, kBom)) file_.text.erase(0, kBom.size());
    if (file_.text.size() > kMaxJobFileBytes) {
      Add({1, 1}, "", absl::StrCat("larger than ", kMaxJobFileBytes / 1024, " KiB"),
          "is this the right file?");
      return false;
    }
    const size_t bad = FirstBadByte(file_.text);
    if (bad == absl::string_view::npos) return true;
    const Position position = PositionOf(file_.text, bad);
    const unsigned value = static_cast<unsigned char>(file_.text[bad]);
    // The text is shown to a terminal: nothing of it that is not plain text.
    file_.text.resize(bad);
    Add(position, "",
        absl::StrCat("not a UTF-8 text file: byte 0x", absl::Hex(value, absl::kZeroPad2)),
        "save the file as UTF-8 text");
    return false;
  }

  // False when there is too little to go on: what is missing then says nothing.
  bool ReadRoot() {
    std::vector<Problem> problems;
    const YamlNode root = ParseYaml(file_.text, &problems);
    for (Problem& problem : problems) AddError(std::move(problem));
    if (root.kind == YamlNode::Kind::kNull) {
      if (problems.empty()) {
        Add({1, 1}, "", "the file is empty", "`ggctl explain` shows what a job file holds");
      }
      return false;
    }
    if (root.kind != YamlNode::Kind::kMap) {
      Add(root.position, "",
          absl::StrCat("expected a mapping with apiVersion, kind, metadata and spec, got ",
                       KindName(root.kind)),
          "`ggctl explain` shows what a job file holds");
      return false;
    }
    ReadMap(root, "");
    for (const auto& [name, wanted] : kConstants) {
      if (!places_.contains(name))
        Add(root.position, name, "is required", absl::StrCat("write ", name, ": ", wanted));
    }
    if (!places_.contains("spec")) {
      Add(root.position, "spec", "is required", "`ggctl explain spec` lists its fields");
    }
    return true;
  }

  // `section` is "", "metadata", "spec", "spec.model", ...
  void ReadMap(const YamlNode& map, const std::string& section) {
    for (size_t i = 0; i + 1 < map.items.size(); i += 2) {
      const YamlNode& key = map.items[i];
      const YamlNode& value = map.items[i + 1];
      if (key.kind != YamlNode::Kind::kScalar) {
        Add(key.position, section,
            absl::StrCat("expected a name before the colon, got ", KindName(key.kind)),
            "write name: value");
        continue;
      }
      if (section.empty() && IsExtensionKey(key.text)) continue;
      std::string path = CanonicalPath(Join(section, key.text));
      if (const ChoiceKey* const choice = FindChoiceKey(path))
        path = std::string(choice->field.path);
      const auto [first, is_new] = keys_.emplace(path, key.position);
      if (!is_new) {
        Add(key.position, path, absl::StrCat("given twice, first in line ", first->second.line),
            "remove one of them");
        continue;
      }
      ReadMember(section, key, value, path);
    }
  }

  void ReadMember(const std::string& section, const YamlNode& key, const YamlNode& value,
                  const std::string& path) {
    places_[path] = key.position;
    for (const auto& [name, wanted] : kConstants) {
      if (path == name) return CheckConstant(value, name, wanted);
    }
    if (IsKubernetesMetadata(path)) return;
    if (FindSection(path) != nullptr) {
      if (value.kind == YamlNode::Kind::kMap) {
        ReadMap(value, path);
      } else if (value.kind != YamlNode::Kind::kNull) {
        Add(value.position, path,
            absl::StrCat("expected a mapping of fields, got ", KindName(value.kind)),
            absl::StrCat("fields: ", absl::StrJoin(MemberNames(path), ", ")));
      }
      return;
    }
    const ChoiceKey* const choice = FindChoiceKey(path);
    const Field* field = choice != nullptr ? &choice->field : FindField(path);
    if (field == nullptr) {
      AddUnknown(section, key, path);
      return;
    }
    places_[path] = value.kind == YamlNode::Kind::kNull ? key.position : value.position;
    ReadField(*field, value);
  }

  void AddUnknown(const std::string& section, const YamlNode& key, const std::string& path) {
    const std::vector<std::string> names = MemberNames(section);
    std::string suggestion;
    if (const std::string near = Nearest(key.text, names); !near.empty()) {
      suggestion = absl::StrCat("did you mean \"", near, "\"?");
    } else if (const std::string elsewhere = FieldNamed(key.text); !elsewhere.empty()) {
      suggestion = absl::StrCat("that field belongs to ", elsewhere);
    } else {
      suggestion =
          absl::StrCat("known here: ", absl::StrJoin(names, ", "),
                       section.empty() ? "; begin a key with x- to keep anchors in it" : "");
    }
    Add(key.position, path, "unknown field", suggestion);
  }

  // The section of the only field with that last name, "" when there is none or more than one.
  static std::string FieldNamed(absl::string_view leaf) {
    std::string section;
    for (const Field& field : Fields()) {
      if (!SameName(field.leaf(), leaf)) continue;
      if (!section.empty()) return "";
      section = std::string(field.path.substr(0, field.path.rfind('.')));
    }
    return section;
  }

  // ---- values ----

  void ReadField(const Field& field, YamlNode node) {
    if (node.kind == YamlNode::Kind::kNull) {
      Add(places_[std::string(field.path)], field.path, "has no value",
          absl::StrCat(
              field.path == "metadata.name" ? "a job needs a name, such as name: my-job"
                                            : "remove the line to get the default",
              FindPathField(field.path) != nullptr ? ", or write ~/ for the home directory" : ""));
      return;
    }
    if (field.path == "spec.script.command") CheckFolds(field, node);
    if (!IsForWorkersShell(field.path) && !Expand(field, node)) return;
    ReadValue read = ReadFieldValue(field, node);
    for (ValueProblem& problem : read.problems) {
      Add(problem.position, field.path, std::move(problem.message), std::move(problem.suggestion));
    }
    if (!read.value.has_value()) return;
    if (const ChoiceKey* const choice = FindChoiceKey(field.path)) {
      choice_values_[choice] = *std::move(read.value);
      return;
    }
    absl::Status set = SetField(field, *std::move(read.value), &file_.spec);
    if (set.ok()) set = ResolvePath(field.path, input_.folder);
    if (!set.ok()) Add(node.position, field.path, std::string(set.message()), "");
  }

  void CheckFolds(const Field& field, const YamlNode& node) {
    std::optional<Problem> problem = CheckFoldedCommand(node);
    if (!problem.has_value()) return;
    problem->path = std::string(field.path);
    problem->source = input_.name;
    if (problem->severity == Severity::kError) return AddError(*std::move(problem));
    file_.warnings.push_back(*std::move(problem));
  }

  // Expands the variables in the values of `node`, not in its keys. False after an error.
  bool Expand(const Field& field, YamlNode& node) {
    absl::StatusOr<std::string> text = ExpandVariables(node.text, input_.variables);
    if (!text.ok()) {
      Add(node.position, field.path, std::string(text.status().message()), "");
      return false;
    }
    node.text = *std::move(text);
    const size_t stride = node.kind == YamlNode::Kind::kMap ? 2 : 1;
    bool ok = true;
    for (size_t i = stride - 1; i < node.items.size(); i += stride)
      ok = Expand(field, node.items[i]) && ok;
    return ok;
  }

  // If the field at `path` names a file, makes its value absolute.
  absl::Status ResolvePath(absl::string_view path, const std::string& folder) {
    const PathField* field = FindPathField(path);
    if (field == nullptr) return absl::OkStatus();
    std::string& value = field->of(file_.spec);
    if (value.empty() || IsWorkersOwnPath(value)) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const std::string expanded, ExpandHome(value, input_.variables));
    value = field->absolute(expanded, folder);
    return absl::OkStatus();
  }

  void CheckConstant(const YamlNode& value, absl::string_view name, absl::string_view wanted) {
    if (SameName(value.text, wanted)) return;
    const std::string got = value.kind == YamlNode::Kind::kScalar
                                ? absl::StrCat("\"", value.text, "\"")
                                : std::string(KindName(value.kind));
    Add(value.position, name, absl::StrCat("must be ", wanted, ", got ", got),
        absl::StrCat("write ", name, ": ", wanted));
  }

  // ---- overrides and meaning ----

  // `*path` is the field's, also after an error; "" if there is none.
  absl::Status Assign(absl::string_view assignment, std::string* path) {
    const absl::string_view key = assignment.substr(0, assignment.find('='));
    if (key != assignment && IsKubernetesMetadata(CanonicalPath(key))) return absl::OkStatus();
    const absl::string_view rest = assignment.substr(key.size());
    const absl::StatusOr<std::string> expanded = IsForWorkersShell(CanonicalPath(key))
                                                     ? std::string(rest)
                                                     : ExpandVariables(rest, input_.variables);
    const ChoiceKey* choice = FindChoiceKey(key);
    if (choice == nullptr) choice = FindChoiceKey(Join("spec", key));
    if (choice != nullptr && !rest.empty() && expanded.ok()) {
      *path = std::string(choice->field.path);
      absl::StatusOr<FieldValue> value = ParseScalar(choice->field, expanded->substr(1));
      if (value.ok()) choice_values_[choice] = *value;
      return Annotate(value.status(), *path);
    }
    const absl::Status applied =
        ApplyOverride(absl::StrCat(key, expanded.value_or(std::string(rest))), &file_.spec, path);
    if (!expanded.ok() && !path->empty()) return Annotate(expanded.status(), *path);
    GG_RETURN_IF_ERROR(applied);
    return Annotate(ResolvePath(*path, input_.current_folder), *path);
  }

  // What the file had wrong in that field no longer matters.
  void Overridden(const std::string& path, const std::string& option) {
    overridden_[path] = option;
    std::erase_if(file_.errors,
                  [&](const Problem& p) { return p.path == path && p.position.line > 0; });
    failed_.erase(path);
  }

  void Apply(const Override& override_) {
    std::string path;
    const absl::Status status = Assign(override_.assignment, &path);
    if (status.ok() && path.empty()) return;
    if (status.ok()) return Overridden(path, override_.option);
    if (!path.empty()) {
      overridden_[path] = override_.option;
      failed_.insert(path);
    }
    Problem problem;
    problem.source = override_.option;
    problem.message = std::string(status.message());
    problem.suggestion = HintFor(path);
    file_.errors.push_back(std::move(problem));
  }

  void ApplyChoiceKeys() {
    for (const auto& [key, value] : choice_values_) {
      const std::string path(key->field.path);
      // An option that sets a field wins over the file's switch for it.
      if (overridden_.contains(std::string(key->target)) && !overridden_.contains(path)) continue;
      if (const absl::Status status = ApplyChoiceKey(*key, value, &file_.spec); !status.ok())
        file_.errors.push_back(Place({path, std::string(status.message()), ""}, Severity::kError));
    }
  }

  // Synthetic samples have as many channels as the statistics, unless their shape is written.
  void InferChannels() {
    constexpr char kShapePath[] = "spec.data.shape";
    DataSpec& data = file_.spec.data;
    if (data.format != "synthetic" || places_.contains(kShapePath) ||
        overridden_.contains(kShapePath))
      return;
    data.shape[0] = std::max({data.shape[0], std::ssize(data.mean), std::ssize(data.stddev)});
  }

  void CheckMeaning() {
    for (FieldError& error : Validate(file_.spec, Given())) {
      if (!failed_.contains(error.path))
        file_.errors.push_back(Place(std::move(error), Severity::kError));
    }
    Findings found;
    if (input_.more_checks != nullptr && file_.errors.empty()) {
      found = input_.more_checks(file_.spec);
    }
    for (FieldError& error : found.errors)
      file_.errors.push_back(Place(std::move(error), Severity::kError));
    // A warning would describe the defaults that stand in for the invalid fields.
    if (!file_.errors.empty()) return;
    for (std::vector<FieldError> warnings :
         {Warnings(file_.spec, Written()), std::move(found.warnings)}) {
      for (FieldError& warning : warnings)
        file_.warnings.push_back(Place(std::move(warning), Severity::kWarning));
    }
  }

  // Every path that the file or an option names.
  FieldPaths Given() const {
    FieldPaths given;
    for (const auto& [path, option] : overridden_) given.insert(path);
    for (const auto& [path, place] : places_) given.insert(path);
    return given;
  }

  // Whether ggctl has printed the file. It then names fields that nobody has set.
  bool IsPrinted() const {
    const auto is_named = [&](const char* path) { return places_.contains(path); };
    return is_named("spec.chosen") || std::ranges::all_of(kPrintedFields, is_named);
  }

  // The fields that somebody chose to write. Those of a file are there for its own method, not for one that an option puts in
  // its place, and a printed job chooses none.
  FieldPaths Written() const {
    if (!IsPrinted() && !overridden_.contains("spec.exchange.algorithm")) return Given();
    FieldPaths written;
    for (const auto& [path, option] : overridden_) written.insert(path);
    return written;
  }

  // At the option that set the field, else at its value, else at the innermost section that is
  // there.
  Problem Place(FieldError error, Severity severity) const {
    Problem problem;
    problem.severity = severity;
    problem.message = std::move(error.message);
    problem.suggestion = std::move(error.suggestion);
    problem.path = error.path;
    if (const auto it = overridden_.find(error.path); it != overridden_.end()) {
      problem.source = it->second;
      return problem;
    }
    problem.source = input_.name;
    if (input_.has_text) problem.position = {1, 1};
    for (std::string path = error.path;;) {
      if (const auto it = places_.find(path); it != places_.end()) {
        problem.position = it->second;
        break;
      }
      const size_t dot = path.rfind('.');
      if (dot == std::string::npos) break;
      path.resize(dot);
    }
    return problem;
  }

  void Add(Position position, absl::string_view path, std::string message, std::string suggestion) {
    Problem problem;
    problem.position = position;
    problem.path = std::string(path);
    problem.message = std::move(message);
    problem.suggestion = std::move(suggestion);
    AddError(std::move(problem));
  }
  void AddError(Problem problem) {
    problem.source = input_.name;
    failed_.insert(problem.path);
    file_.errors.push_back(std::move(problem));
  }

  // For a problem that nothing more particular can be said about; "" when `path` is no field.
  static std::string HintFor(const std::string& path) {
    const Field* field = FindField(path);
    if (field == nullptr) return "";
    const std::string text = ValueToText(DefaultValue(*field));
    return absl::StrCat(text.empty() || text == "{}" || field->type == FieldType::kStringList
                            ? ""
                            : absl::StrCat("the default is ", text, "; "),
                        "`ggctl explain ", path, "` says more");
  }

  JobFile Finish() {
    for (Problem& problem : file_.errors) {
      if (problem.suggestion.empty()) problem.suggestion = HintFor(problem.path);
    }
    for (std::vector<Problem>* problems : {&file_.errors, &file_.warnings}) {
      for (Problem& p : *problems) {
        for (std::string* text : {&p.source, &p.path, &p.message, &p.suggestion})
          *text = MaskUrlSecrets(*text);
      }
    }
    std::stable_sort(
        file_.errors.begin(), file_.errors.end(), [](const Problem& a, const Problem& b) {
          const auto key = [](const Problem& p) {
            return std::make_tuple(p.position.line == 0, p.position.line, p.position.column);
          };
          return key(a) < key(b);
        });
    return std::move(file_);
  }

  const JobFileInput& input_;
  JobFile file_;
  std::map<std::string, Position> keys_;    // of each key, by path
  std::map<std::string, Position> places_;  // of each key or value that the file has, by path
  std::map<std::string, std::string> overridden_;  // path to the option that set it
  std::map<const ChoiceKey*, FieldValue> choice_values_;
  std::set<std::string> failed_;  // paths that already have an error
};

}  // namespace

JobFile ParseJobFile(const JobFileInput& input) {
  return Reader(input).Run();
}

}  // namespace gg
