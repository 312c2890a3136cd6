// SPDX-License-Identifier: Apache-2.0
#include "ggctl/commands/completion.h"

#include <CLI/CLI.hpp>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/spec/schema.h"
#include "ggctl/client/contexts.h"
#include "ggctl/commands/own_options.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/job_metrics.h"
#include "model/zoo/zoo.h"
#include "security/certificate.h"

namespace gg {
namespace {

// The words before the last one, read as far as completing needs it.
struct Asked {
  const CLI::App* app = nullptr;        // the verb, or the group
  std::string verb;                     // "config use-context"
  std::vector<std::string> arguments;   // that are no options
  const CLI::Option* option = nullptr;  // whose value is the last word; null = none
  std::string word;                     // the last one; of "--option=value" the value
  const Session* session = nullptr;
};

void AddWords(const std::vector<absl::string_view>& words, Completions* out) {
  for (const absl::string_view word : words) out->words.push_back({std::string(word), ""});
}

// "job/NAME" where that was begun. Only jobs that are over can be deleted.
void AddJobNames(const Asked& asked, Completions* out) {
  const char* const kind = absl::StartsWith(asked.word, "job/") ? "job/" : "";
  const auto jobs = asked.session->Client().List();
  if (!jobs.ok()) return;
  for (const auto& job : *jobs) {
    if (asked.verb != "delete" || IsFinal(job.state()))
      out->words.push_back({absl::StrCat(kind, job.spec().name()), StateName(job.state())});
  }
}

void AddWorkerNames(const Asked& asked, Completions* out) {
  const auto workers = asked.session->Client().ListWorkers();
  if (!workers.ok()) return;
  for (const auto& worker : *workers)
    out->words.push_back({worker.worker_id(), absl::StrCat(worker.state(), " ", worker.job())});
}

void AddNamesOfKind(const Asked& asked, Completions* out) {
  const bool workers = !asked.arguments.empty() && absl::StartsWith(asked.arguments[0], "worker");
  workers ? AddWorkerNames(asked, out) : AddJobNames(asked, out);
}

// Of the job that stands before it.
void AddCheckpointNames(const Asked& asked, Completions* out) {
  AddWords({"latest", "none"}, out);
  if (asked.arguments.empty()) return;
  const auto job = asked.session->Client().Get(BareName(asked.arguments.front()));
  if (!job.ok()) return;
  for (const auto& checkpoint : job->checkpoints())
    out->words.push_back({checkpoint.name(), absl::StrCat("step ", checkpoint.step())});
}

// Of jobs, or what the workers were started with.
void AddLabels(const Asked& asked, Completions* out) {
  std::set<std::string> labels;
  const auto add = [&](const auto& map) {
    for (const auto& [key, value] : map) labels.insert(absl::StrCat(key, "=", value));
  };
  JobClient client = asked.session->Client();
  if (!asked.arguments.empty() && absl::StartsWith(asked.arguments[0], "worker")) {
    if (const auto workers = client.ListWorkers(); workers.ok()) {
      for (const auto& worker : *workers) add(worker.topology());
    }
  } else if (const auto jobs = client.List(); jobs.ok()) {
    for (const auto& job : *jobs) add(job.spec().labels());
  }
  for (const std::string& label : labels) out->words.push_back({label, ""});
}

void AddContextNames(const Asked& asked, Completions* out) {
  const auto contexts = ReadContexts(asked.session->contexts_file);
  if (!contexts.ok()) return;
  for (const auto& [name, context] : contexts->by_name)
    out->words.push_back({name, context.server});
}

// One more of a list: "loss,ep" becomes "loss,epoch".
void AddMetricNames(const Asked& asked, Completions* out) {
  const std::string before = asked.word.substr(0, asked.word.rfind(',') + 1);
  for (const std::string& name : MetricNames()) out->words.push_back({before + name, ""});
}

void AddChoicesOf(absl::string_view path, Completions* out) {
  AddWords(FindField(path)->choices, out);
}

std::string FirstSentence(absl::string_view help) {
  return std::string(help.substr(0, help.find(". ")));
}

// "exchange.schedule=ring": first the field, then its value.
void AddSettings(const Asked& asked, Completions* out) {
  const size_t equals = asked.word.find('=');
  for (const Field& field : Fields()) {
    const std::string name = absl::StrCat(absl::StripPrefix(field.path, "spec."), "=");
    if (equals == std::string::npos) {
      out->words.push_back({name, FirstSentence(field.help)});
    } else if (asked.word.compare(0, equals + 1, name) == 0) {
      for (const absl::string_view choice : field.choices)
        out->words.push_back({absl::StrCat(name, choice), ""});
      if (field.type == FieldType::kBool) AddWords({name + "true", name + "false"}, out);
    }
  }
}

void AddFieldPaths(const Asked&, Completions* out) {
  for (const Section& section : Sections())
    out->words.push_back({std::string(section.path), FirstSentence(section.help)});
  for (const Field& field : Fields())
    out->words.push_back({std::string(field.path), FirstSentence(field.help)});
}

void AddModels(const Asked&, Completions* out) {
  for (const model::ZooEntry& entry : model::Zoo())
    out->words.push_back({absl::StrCat("zoo:", entry.name), ""});
  out->files = true;
}

// Values that neither the option lists itself (CLI::IsMember) nor are names of files.
struct ValuesOf {
  const char* verb;    // "" = every one
  const char* option;  // "--state", or the name of an argument
  void (*add)(const Asked& asked, Completions* out);
};
const ValuesOf kValues[] = {
    {"", "job", AddJobNames},
    {"", "worker", AddWorkerNames},
    {"", "--selector", AddLabels},
    {"describe", "name", AddJobNames},
    {"delete", "names", AddJobNames},
    {"delete", "kind", [](const Asked&, Completions* out) { AddWords({"job"}, out); }},
    {"logs", "--worker", AddWorkerNames},
    {"metrics", "--metric", AddMetricNames},
    {"diff", "jobs", AddJobNames},
    {"restart", "--from-checkpoint", AddCheckpointNames},
    {"get", "names", AddNamesOfKind},
    {"get", "kind",
     [](const Asked&, Completions* out) {
       AddWords({"jobs", "workers", "events", "checkpoints"}, out);
     }},
    {"describe", "kind", [](const Asked&, Completions* out) { AddWords({"job"}, out); }},
    {"get", "--state",
     [](const Asked&, Completions* out) {
       for (const std::string& state : JobStateNames()) out->words.push_back({state, ""});
     }},
    {"", "--set", AddSettings},
    {"", "--context", AddContextNames},
    {"", "context", AddContextNames},
    {"explain", "path", AddFieldPaths},
    {"compare", "--algorithms",
     [](const Asked&, Completions* out) { AddChoicesOf("spec.exchange.algorithm", out); }},
    {"schedule explain", "--schedule",
     [](const Asked&, Completions* out) { AddChoicesOf("spec.exchange.schedule", out); }},
    {"model inspect", "model", AddModels},
    {"model export", "model", AddModels},
    {"init", "--model",
     [](const Asked&, Completions* out) {
       AddChoicesOf("spec.model.name", out);
       out->files = true;
     }},
    {"certs issue", "--role",
     [](const Asked&, Completions* out) {
       for (const Role role : kAllRoles) out->words.push_back({std::string(Name(role)), ""});
     }},
    {"wait", "--for",
     [](const Asked&, Completions* out) {
       AddWords({"complete", "running", "paused", "failed", "cancelled", "over"}, out);
       for (const char* metric : {"loss<", "accuracy>", "epoch>=", "step>="})
         out->words.push_back({metric, "and a number"});
     }},
};

// "{a,b}" in what the option says of its type.
std::vector<std::string> OwnValues(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  const size_t begin = type.find('{'), end = type.find('}');
  if (begin == std::string::npos || end == std::string::npos || end < begin) return {};
  return absl::StrSplit(type.substr(begin + 1, end - begin - 1), ',');
}

void AddValues(const Asked& asked, const CLI::Option& option, Completions* out) {
  if (const std::vector<std::string> own = OwnValues(option); !own.empty()) {
    for (const std::string& value : own) out->words.push_back({value, ""});
    return;
  }
  for (const ValuesOf& values : kValues) {
    const bool here = *values.verb == '\0' || asked.verb == values.verb;
    if (here && option.get_name() == values.option) return values.add(asked, out);
  }
  out->files = true;
}

void AddOptions(const Asked& asked, Completions* out) {
  for (const CLI::App* app = asked.app; app != nullptr; app = app->get_parent()) {
    for (const CLI::Option* option : OwnOptions(*app)) {
      for (const std::string& name : option->get_lnames())
        out->words.push_back({absl::StrCat("--", name), option->get_description()});
    }
  }
}

std::vector<const CLI::App*> VerbsBelow(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App*) { return true; });
}

const CLI::Option* FindOption(const CLI::App* app, const std::string& name) {
  for (; app != nullptr; app = app->get_parent()) {
    for (const CLI::Option* option : app->get_options()) {
      if (option->nonpositional() && option->check_name(name)) return option;
    }
  }
  return nullptr;
}

// The argument whose turn it is; null: there are enough.
const CLI::Option* NextArgument(const Asked& asked) {
  int before = 0;
  for (const CLI::Option* option : asked.app->get_options()) {
    if (!option->get_positional()) continue;
    before += option->get_items_expected_max();
    if (static_cast<int>(asked.arguments.size()) < before) return option;
  }
  return nullptr;
}

Asked ReadWords(const CLI::App& ggctl, const std::vector<std::string>& words,
                const Session& session) {
  Asked asked;
  asked.app = &ggctl;
  asked.session = &session;
  if (!words.empty()) asked.word = words.back();
  for (size_t i = 0; i + 1 < words.size(); ++i) {
    const std::string& word = words[i];
    if (word.size() > 1 && word[0] == '-') {
      const CLI::Option* option = FindOption(asked.app, word);
      const bool has_value = option != nullptr && option->get_items_expected_max() > 0;
      if (has_value && ++i + 1 == words.size()) asked.option = option;
      continue;
    }
    const CLI::App* verb = nullptr;
    for (const CLI::App* one : VerbsBelow(*asked.app)) {
      if (asked.arguments.empty() && one->get_name() == word) verb = one;
    }
    if (verb == nullptr) {
      asked.arguments.push_back(word);
      continue;
    }
    asked.app = verb;
    absl::StrAppend(&asked.verb, asked.verb.empty() ? "" : " ", word);
  }
  return asked;
}

}  // namespace

Completions CompleteWords(const CLI::App& ggctl, const std::vector<std::string>& words,
                          const Session& session) {
  Asked asked = ReadWords(ggctl, words, session);
  Completions all;
  std::string kept;  // of the last word, before what is completed
  const size_t equals = asked.word.find('=');
  if (asked.option != nullptr) {
    AddValues(asked, *asked.option, &all);
  } else if (absl::StartsWith(asked.word, "--") && equals != std::string::npos) {
    kept = asked.word.substr(0, equals + 1);
    asked.word.erase(0, equals + 1);
    const CLI::Option* option = FindOption(asked.app, kept.substr(0, equals));
    if (option != nullptr) AddValues(asked, *option, &all);
  } else if (absl::StartsWith(asked.word, "-")) {
    AddOptions(asked, &all);
  } else {
    if (asked.arguments.empty()) {
      for (const CLI::App* verb : VerbsBelow(*asked.app))
        all.words.push_back({verb->get_name(), verb->get_description()});
    }
    if (const CLI::Option* argument = NextArgument(asked); argument != nullptr)
      AddValues(asked, *argument, &all);
  }
  Completions out{.words = {}, .files = all.files, .goes_on = false};
  for (Completion& one : all.words) {
    if (!absl::StartsWith(one.word, asked.word)) continue;
    out.goes_on |= absl::EndsWith(one.word, "=");  // its value comes next
    out.words.push_back({kept + std::move(one.word), std::move(one.help)});
  }
  return out;
}

void PrintCompletions(const Completions& completions, std::ostream& out) {
  for (const Completion& one : completions.words) {
    out << Printable(one.word);
    if (!one.help.empty()) out << '\t' << Printable(one.help);
    out << '\n';
  }
  out << ':' << (completions.goes_on ? 2 : 0) + (completions.files ? 0 : 4) << std::endl;
}

}  // namespace gg
