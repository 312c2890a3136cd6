// SPDX-License-Identifier: Apache-2.0
#include "ggctl/input/job_input.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "core/spec/schema.h"
#include "core/status.h"
#include "ggctl/input/new_job.h"
#include "ggctl/input/option_checks.h"
#include "worker/data/formats/text_encoding.h"

namespace gg {
namespace {

// The job before --set: the file, if there is one, and the command.
absl::StatusOr<JobFileInput> JobSource(const JobInput& input,
                                       const std::vector<std::string>& command) {
  if (const std::string set = SetOf(input, {"script.command"}); !set.empty() && !command.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("--set ", set, " and the words after -- both set the command; remove one"));
  }
  JobFileInput source;
  if (!input.file.empty()) {
    GG_ASSIGN_OR_RETURN(source, ReadJobFile(input.file));
    // The parser gives the place of a byte that is no text.
    source.text = DecodeText(source.text, "").value_or(source.text);
  } else if (command.empty()) {
    return absl::InvalidArgumentError(
        "--filename is required, or a script's command after --, as in `-- python train.py`");
  } else {
    source.name = "command line";
    source.has_text = false;
    std::error_code ignored;
    source.current_folder = std::filesystem::current_path(ignored).string();
    source.overrides = {{absl::StrCat("metadata.name=", NameOfScript(command)), source.name}};
  }
  source.command = command;
  source.keeps_in = input.keeps_in;
  return source;
}

}  // namespace

void AddSets(CLI::App& app, std::vector<std::string>* sets) {
  app.add_option("--set", *sets, "Set a field: train.epochs=3 (repeatable)")
      ->allow_extra_args(false);
  app.add_flag_callback(
      "--deterministic", [sets] { sets->push_back("train.deterministic=true"); },
      "Use fixed kernels and equal shares; short for --set train.deterministic=true");
}

void AddJobInput(CLI::App& app, JobInput* input) {
  app.add_option("-f,--filename", input->file,
                 "Job file; - reads standard input. Optional with a command after --")
      ->check([](const std::string& name) {
        return name.empty()
                   ? "the name of the job file is empty; name a file, or - for standard input"
                   : "";
      });
  AddSets(app, &input->sets);
}

std::optional<JobFileInput> ReadJob(Session& session, const JobInput& input, const JobPlace& place,
                                    ExitCode* code, std::vector<Problem>* problems) {
  auto text = JobSource(input, session.command);
  if (!text.ok()) {
    // A file that is not there is a mistake of the command line, not a missing job.
    *code = absl::IsPermissionDenied(text.status()) ? ExitCode::kDenied
            : absl::IsUnavailable(text.status())    ? ExitCode::kGeneral
                                                    : ExitCode::kUsage;
    const std::string message(text.status().message());
    session.Fail(*code, message);
    if (problems != nullptr) {
      Problem problem;
      problem.source = input.file;
      problem.message = message;
      problems->push_back(std::move(problem));
    }
    return std::nullopt;
  }
  for (const std::string& set : input.sets)
    text->overrides.push_back({set, absl::StrCat("--set ", set)});
  if (place.uploaded) text->folder = text->current_folder = std::string();
  text->more_checks = [place, checker = std::make_shared<DataChecker>()](JobSpec& spec) {
    return CheckOnThisMachine(place, spec, *checker);
  };
  return *std::move(text);
}

std::optional<JobSpec> CheckJob(Session& session, const std::string& name, JobFile file,
                                ExitCode* code, std::vector<Problem>* problems) {
  const bool color = session.err_terminal.color;
  for (const std::vector<Problem>* found : {&file.errors, &file.warnings}) {
    for (size_t i = 0; i < std::min(found->size(), kMostProblemsShown); ++i)
      *session.err << FormatProblem((*found)[i], file.text, color);
    session.HintMore(found->size());
    if (problems != nullptr) problems->insert(problems->end(), found->begin(), found->end());
  }
  *session.err << std::flush;
  if (file.ok()) return std::move(file.spec);
  const size_t count = file.errors.size();
  *code = session.Fail(ExitCode::kUsage,
                       absl::StrCat(name, ": ", count, count == 1 ? " problem" : " problems"));
  return std::nullopt;
}

std::optional<JobSpec> LoadJob(Session& session, const JobInput& input,
                               const std::vector<Override>& more, const JobPlace& place,
                               ExitCode* code, std::vector<Problem>* problems) {
  std::optional<JobFileInput> text = ReadJob(session, input, place, code, problems);
  if (!text.has_value()) return std::nullopt;
  text->overrides.insert(text->overrides.end(), more.begin(), more.end());
  return CheckJob(session, text->name, ParseJobFile(*text), code, problems);
}

void AddNoKeepOption(CLI::App& app, bool* keeps_nothing) {
  app.add_flag("--no-keep", *keeps_nothing,
               "Keep a model and checkpoints only where the job names a place for them")
      ->envname("GGCTL_NO_KEEP");
}

void AddBinDirOption(CLI::App& app, std::string* folder) {
  app.add_option("--bin-dir", *folder,
                 "Directory of gg-coordinator and gg-worker; default: the directory of ggctl")
      ->check(RefuseEmpty);
}

void AddSecretOption(CLI::App& app, std::vector<std::string>* sets) {
  app.add_option_function<std::vector<std::string>>(
         "--secret",
         [sets](const std::vector<std::string>& names) {
           sets->push_back(absl::StrCat("script.secrets=", absl::StrJoin(names, " ")));
         },
         "Name of a variable of your environment that the script gets, and no listing or log shows "
         "(repeatable); sets script.secrets")
      ->allow_extra_args(false)
      ->check([](const std::string& name) {
        // The word is not quoted, since it may be the value.
        const bool is_set =
            name.find('=') == std::string::npos && std::getenv(name.c_str()) != nullptr;
        return is_set
                   ? ""
                   : "takes the name of an exported variable, without its value: --secret HF_TOKEN";
      });
}

void AddProcessesOption(CLI::App& app, std::vector<std::string>* sets) {
  app.add_option_function<int>(
         "--processes",
         [sets](int count) { sets->push_back(absl::StrCat("script.processes=", count)); },
         "Processes of a script on each worker, under DDP or FSDP; sets script.processes")
      ->check(RefuseEmpty);
  app.add_flag_callback(
      "--ddp", [sets] { sets->emplace_back("script.ddp=true"); },
      "The command is an unchanged DDP program, as for torchrun; sets script.ddp");
}

void AddWorkersOption(CLI::App& app, std::optional<int64_t>* workers) {
  app.add_option("--workers", *workers,
                 "Number of workers; sets workers.min and workers.max, so do not also --set them")
      // The library takes "" for none.
      ->check(RefuseEmpty);
}

std::string SetOf(const JobInput& input, std::initializer_list<absl::string_view> paths) {
  for (const std::string& set : input.sets) {
    const std::string canonical =
        CanonicalPath(absl::StripAsciiWhitespace(absl::string_view(set).substr(0, set.find('='))));
    const absl::string_view path = absl::StripPrefix(canonical, "spec.");
    if (std::find(paths.begin(), paths.end(), path) != paths.end()) return set;
  }
  return "";
}

bool AddWorkers(Session& session, const JobInput& input, std::optional<int64_t> workers,
                std::vector<Override>* overrides, ExitCode* code) {
  if (!workers.has_value()) return true;
  if (const std::string set = SetOf(input, {"workers.min", "workers.max"}); !set.empty()) {
    *code =
        session.Fail(ExitCode::kUsage, absl::StrCat("--workers ", *workers, " and --set ", set,
                                                    " both set the number of workers; remove one"));
    return false;
  }
  const std::string option = absl::StrCat("--workers ", *workers);
  overrides->push_back({absl::StrCat("workers.min=", *workers), option});
  overrides->push_back({absl::StrCat("workers.max=", *workers), option});
  return true;
}

}  // namespace gg
