// SPDX-License-Identifier: Apache-2.0
#include "core/spec/script_rules.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/hex.h"
#include "core/spec/choices.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/exchange_rules.h"
#include "core/spec/exchange_use.h"
#include "core/spec/limits.h"
#include "core/spec/scalar_text.h"
#include "core/spec/schema.h"
#include "core/utf8.h"

namespace gg {
namespace {

constexpr absl::string_view kScriptPrefix = "spec.script.";
// Of the command, and of the environment: execve takes twice as much for one string.
constexpr size_t kMaxScriptBytes = 64 * 1024;
// Importing torch and loading a pretrained model take minutes on a cold machine.
constexpr double kScriptStartSeconds = 600;

// What to do instead of setting a field of the built-in engine; "" for the other fields.
absl::string_view InsteadOfEngineField(absl::string_view path) {
  if (path == "spec.model.output" || path == "spec.model.upload" || path == "spec.train.seed")
    return "";
  static constexpr std::pair<absl::string_view, absl::string_view> kPrefixes[] = {
      {"spec.model.", "the script builds the model"},
      {"spec.data.", "the script loads the data"},
      {"spec.optimizer.", "the script makes the optimizer"},
      {"spec.learning_rate.", "the script sets the learning rate"},
      {"spec.train.deterministic",
       "the script chooses its kernels; to keep equal shares and fixed settings, set "
       "exchange.adaptive_deadline to false and exchange.tune to none"},
      {"spec.train.", "the script sets it, in job.loader(), job.steps() or its own loop"},
      {"spec.workers.device", "the script moves its model to a device"}};
  for (const auto& [prefix, instead] : kPrefixes) {
    if (absl::StartsWith(path, prefix)) return instead;
  }
  return "";
}

// Returns whether the job has its directory to itself, and loses it with its workers.
bool OwnsDirectory(const JobSpec& spec) {
  return !spec.script.archive.empty() || spec.workers.dedicated;
}

// In such a directory, these fields say which files of a DDP program the coordinator keeps.
bool NamesProgramsFiles(absl::string_view path) {
  return path == "spec.model.output" || path == "spec.checkpoint.folder" ||
         path == "spec.checkpoint.upload" || path == "spec.checkpoint.resume_job" ||
         path == "spec.checkpoint.keep";
}

// As InsteadOfEngineField, for what an unchanged DDP program does by itself.
absl::string_view InsteadWithDdp(absl::string_view path) {
  if (path == "spec.checkpoint.restarts" || path == "spec.checkpoint.folder" ||
      path == "spec.checkpoint.save_wait_seconds")
    return "";
  if (absl::StartsWith(path, "spec.checkpoint.") || path == "spec.model.output")
    return "the program saves and loads its own files";
  if (path == "spec.train.seed") return "the program sets its own seed";
  return path == "spec.workers.stragglers" ? "the program needs all its ranks" : "";
}

void CheckDdpCheckpoints(const JobSpec& spec, std::vector<FieldError>& out) {
  const CheckpointSpec& checkpoint = spec.checkpoint;
  if (!checkpoint.upload &&
      (spec.script.archive.empty() || !IsBelowJobDirectory(checkpoint.folder)))
    return;  // The workers only watch a directory on a shared disk.
  // Without an archive, only the worker knows the program's directory.
  if (spec.script.archive.empty()
          ? checkpoint.folder.empty()
          : !checkpoint.folder.empty() && !IsBelowJobDirectory(checkpoint.folder)) {
    out.push_back(
        {"spec.checkpoint.folder",
         "must name the program's checkpoint directory or file, below the uploaded directory",
         "for example --set checkpoint.folder=checkpoints; for a directory that all workers share, "
         "add "
         "--set checkpoint.upload=false"});
  } else if (!checkpoint.upload) {
    out.push_back({"spec.checkpoint.upload",
                   "must be true if a DDP program saves below its uploaded directory",
                   "remove it, or spec.checkpoint.folder"});
  }
}

void CheckDdp(const JobSpec& spec, std::vector<FieldError>& out) {
  for (const Field& field : Fields()) {
    if (NamesProgramsFiles(field.path) && OwnsDirectory(spec)) continue;
    if (field.path == "spec.checkpoint.resume_from" && !spec.checkpoint.resume_job.empty())
      continue;
    const absl::string_view instead = InsteadWithDdp(field.path);
    if (instead.empty() || GetField(field, spec) == DefaultValue(field)) continue;
    out.push_back(
        {std::string(field.path), "is not used with spec.script.ddp",
         absl::StrCat("remove it: ", instead,
                      NamesProgramsFiles(field.path)
                          ? "; to keep them at the coordinator, use `ggctl submit --upload`"
                          : "")});
  }
  if (OwnsDirectory(spec)) CheckDdpCheckpoints(spec, out);
}

void CheckScriptExchange(const ExchangeSpec& exchange, std::vector<FieldError>& out) {
  const auto refuse = [&](const char* path, absl::string_view what, absl::string_view reason,
                          absl::string_view instead) {
    out.push_back({path, absl::StrCat("a script cannot use ", what, ": ", reason),
                   absl::StrCat("use ", instead)});
  };
  const ExchangePlan plan = PlanOf(exchange);
  const Algorithm& row = *plan.algorithm;
  if (!row.not_for_scripts.empty())
    refuse("spec.exchange.algorithm", row.name, row.not_for_scripts, row.scripts_use);
  if (exchange.payload == "weights-momentum" && IsUsed(exchange, "spec.exchange.payload") &&
      row.sends != Algorithm::Sends::kAnyPayload) {
    refuse("spec.exchange.payload", exchange.payload,
           "only gossip-grad mixes the momentum of its optimizer", "weights");
  }
  if (exchange.payload == "gradients" && row.sends == Algorithm::Sends::kWeightsOrMomentum)
    refuse("spec.exchange.payload", exchange.payload, exchange.algorithm + " averages models",
           "weights");
  if (plan.partner_gradients && exchange.overlap == "layerwise") {
    refuse("spec.exchange.overlap", "layerwise with payload gradients",
           "it hands over all gradients at once", "step or none");
  }
  if (plan.grouped) {
    refuse("spec.exchange.schedule", exchange.schedule,
           "it updates layer by layer, and optimizer.step() updates all at once", "dissemination");
  }
  if (exchange.proportional_batches) {
    refuse("spec.exchange.proportional_batches", "proportional_batches",
           "the script sets the batch size", "false");
  }
}

std::string ShownWord(absl::string_view word) {
  return QuotedValue(absl::CHexEscape(word));
}

void CheckScriptCommand(const std::vector<std::string>& command, std::vector<FieldError>& out) {
  const auto refuse = [&](std::string message, std::string suggestion) {
    out.push_back({"spec.script.command", std::move(message), std::move(suggestion)});
  };
  if (command.empty() || command[0].empty())
    return refuse("must name a program", "for example [python, train.py]");
  size_t bytes = 0;
  for (const std::string& word : command) {
    bytes += word.size() + 1;
    if (ValidUtf8(word) != word || std::any_of(word.begin(), word.end(), absl::ascii_iscntrl)) {
      return refuse(
          absl::StrCat("must be UTF-8 text without control characters, got ", ShownWord(word)),
          "write each argument on one line, or put it into a file");
    }
  }
  if (bytes > kMaxScriptBytes) {
    return refuse(absl::StrCat("must be at most ", kMaxScriptBytes, " bytes, got ", bytes),
                  "put long arguments into a file");
  }
  if (absl::StrContains(command[0], '=')) {
    refuse(absl::StrCat("must begin with a program, got ", ShownWord(command[0])),
           "set variables in spec.script.env");
  }
}

bool IsVariableName(absl::string_view name) {
  const auto plain = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_'; };
  return !name.empty() && !absl::ascii_isdigit(static_cast<unsigned char>(name[0])) &&
         std::ranges::all_of(name, plain);
}

void CheckSetupAndSecrets(const ScriptSpec& script, std::vector<FieldError>& out) {
  if (script.setup.size() > kMaxScriptBytes || absl::StrContains(script.setup, '\0') ||
      ValidUtf8(script.setup) != script.setup) {
    out.push_back({"spec.script.setup",
                   absl::StrCat("must be UTF-8 text of at most ", kMaxScriptBytes, " bytes"),
                   "put it into a file"});
  }
  for (const std::string& name : script.secrets) {
    if (!IsVariableName(name)) {  // It is not quoted, since it may be a value.
      out.push_back({"spec.script.secrets", "must list names of variables, without values",
                     "export the variable, and name it: [HF_TOKEN]"});
    } else if (script.env.contains(name)) {
      out.push_back(
          {"spec.script.secrets", name + " is also in spec.script.env", "remove it there"});
    }
  }
}

void CheckScriptEnv(const ScriptSpec& script, std::vector<FieldError>& out) {
  const auto refuse = [&](std::string message, std::string suggestion) {
    out.push_back({"spec.script.env", std::move(message), std::move(suggestion)});
  };
  size_t bytes = 0;
  for (const auto& [name, value] : script.env) {
    bytes += name.size() + value.size() + 2;
    if (!IsVariableName(name)) {
      return refuse(absl::StrCat("name ", ShownWord(name),
                                 " must be letters, digits or '_', and not begin with a digit"),
                    "for example HF_HOME");
    }
    if (name == "GOSSIPGRAD_FD") return refuse("the worker sets GOSSIPGRAD_FD", "remove it");
    if (ValidUtf8(value) != value || absl::StrContains(value, '\0'))
      return refuse(absl::StrCat("the value of ", name, " must be UTF-8 text without NUL"), "");
  }
  if (bytes > kMaxScriptBytes) {
    refuse(absl::StrCat("must be at most ", kMaxScriptBytes, " bytes, got ", bytes),
           "put long values into a file");
  }
}

void CheckScriptPaths(const JobSpec& spec, std::vector<FieldError>& out) {
  const std::string too_long =
      absl::StrCat("must be a path of at most ", limits::kMostPathBytes, " bytes");
  if (!limits::IsPath(spec.script.directory))
    out.push_back({"spec.script.directory", too_long, ""});
  if (!spec.script.archive.empty() && !IsSha256(spec.script.archive)) {
    out.push_back({"spec.script.archive", "must be 64 hexadecimal digits",
                   "remove it, and use `ggctl submit --upload DIRECTORY`"});
  }
  const std::string& output = spec.model.output;
  if (!limits::IsPath(output)) {
    out.push_back({"spec.model.output", too_long, ""});
  } else if (!output.empty() && !spec.script.ddp && !FillsOutputDirectory(spec) &&
             !absl::EndsWithIgnoreCase(output, ".safetensors")) {
    out.push_back({"spec.model.output", "must end in .safetensors in a job with a script",
                   "for example trained.safetensors; the script itself can export other formats"});
  }
}

}  // namespace

bool JobHasField(const JobSpec& spec, absl::string_view path) {
  return spec.runs_script() ? InsteadOfEngineField(path).empty()
                            : !absl::StartsWith(path, kScriptPrefix);
}

bool IsBelowJobDirectory(const std::string& path) {
  int depth = 0;
  for (const absl::string_view name : absl::StrSplit(path, '/', absl::SkipEmpty())) {
    if (name != ".") depth += name == ".." ? -1 : 1;
    if (depth < 0) return false;
  }
  return depth > 0 && !path.starts_with('/');
}

bool HasFileEnding(const std::string& path) {
  const std::string name = path.substr(path.rfind('/') + 1);
  const size_t ending = name.rfind('.') + 1;
  return ending > 1 && absl::ascii_isalpha(name[ending]);
}

bool FillsOutputDirectory(const JobSpec& spec) {
  return OwnsDirectory(spec) && !spec.script.ddp && !spec.model.output.empty() &&
         !HasFileEnding(spec.model.output);
}

bool WantsScript(const JobSpec& spec, const FieldPaths& written) {
  return spec.script != ScriptSpec() ||
         std::any_of(written.begin(), written.end(),
                     [](const std::string& path) { return absl::StartsWith(path, kScriptPrefix); });
}

std::string DdpAlgorithm() {
  return std::string(std::ranges::find(Algorithms(), true, &Algorithm::may_code)->name);
}

void ApplyScriptDefaults(JobSpec* spec) {
  if (!spec->runs_script()) return;
  ExchangeSpec& exchange = spec->exchange;
  if (spec->script.ddp) {
    exchange.algorithm = DdpAlgorithm();
    SetChosen("spec.exchange.algorithm", false, spec);
  }
  if (!IsChosen(*spec, "spec.exchange.overlap")) {
    // Momentum pays only with fresh weights.
    const bool is_late =
        IsUsed(exchange, "spec.exchange.overlap") && exchange.payload != "weights-momentum";
    exchange.overlap = is_late ? "step" : ExchangeSpec().overlap;
  }
  if (!IsChosen(*spec, "spec.exchange.tune")) exchange.tune = "auto";
  if (!IsChosen(*spec, "spec.workers.start_timeout_seconds"))
    spec->workers.start_timeout_seconds = kScriptStartSeconds;
  if (!spec->script.archive.empty() && !spec->script.ddp) {
    if (!IsChosen(*spec, "spec.model.output")) spec->model.output = ".gossipgrad/model.safetensors";
    if (spec->checkpoint.upload && spec->checkpoint.folder.empty())
      spec->checkpoint.folder = ".gossipgrad/checkpoints";
  }
  if (spec->script.ddp && OwnsDirectory(*spec) && !IsChosen(*spec, "spec.checkpoint.upload"))
    spec->checkpoint.upload = !spec->checkpoint.folder.empty();
}

bool HasDefault(const JobSpec& spec, const Field& field) {
  if (!spec.runs_script()) return GetField(field, spec) == DefaultValue(field);
  JobSpec unset = spec;
  SetField(field, DefaultValue(field), &unset).IgnoreError();
  SetChosen(field.path, false, &unset);
  ApplyScriptDefaults(&unset);
  return GetField(field, spec) == GetField(field, unset);
}

std::vector<absl::string_view> ScriptAlgorithms() {
  std::vector<absl::string_view> names = AlgorithmNames();
  std::erase_if(names, [](auto name) { return !AlgorithmOf(name).not_for_scripts.empty(); });
  return names;
}

std::vector<FieldError> ScriptErrors(const JobSpec& spec, const FieldPaths& written) {
  std::vector<FieldError> out;
  for (const Field& field : Fields()) {
    const absl::string_view instead = InsteadOfEngineField(field.path);
    std::string path(field.path);
    if (instead.empty()) continue;
    if (GetField(field, spec) == DefaultValue(field) && !written.contains(path)) continue;
    out.push_back({std::move(path), "is not used by a job with a script",
                   absl::StrCat("remove it: ", instead)});
  }
  CheckScriptCommand(spec.script.command, out);
  CheckScriptEnv(spec.script, out);
  CheckSetupAndSecrets(spec.script, out);
  CheckScriptPaths(spec, out);
  if (spec.script.ddp) CheckDdp(spec, out);
  CheckScriptExchange(spec.exchange, out);
  // The general remedy for a field that is refused above could be one that scripts cannot use.
  for (FieldError& error : ExchangeErrors(spec)) {
    const auto same_field = [&](const FieldError& other) { return other.path == error.path; };
    if (std::none_of(out.begin(), out.end(), same_field)) out.push_back(std::move(error));
  }
  return out;
}

}  // namespace gg
