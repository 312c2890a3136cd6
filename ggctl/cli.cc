// SPDX-License-Identifier: Apache-2.0
#include "ggctl/cli.h"

#include <poll.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <exception>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/spec/suggest.h"
#include "ggctl/client/contexts.h"
#include "ggctl/client/session.h"
#include "ggctl/commands/completion.h"
#include "ggctl/commands/verb.h"
#include "ggctl/exit_code.h"
#include "ggctl/output/advice.h"
#include "ggctl/output/format.h"
#include "ggctl/output/terminal.h"
#include "platform/flags/empty_values.h"

namespace gg {
namespace {

struct Globals {
  std::string server = kDefaultServer;
  std::string request_timeout = "10s";
  std::string tls;
  std::string context, contexts_file;
  std::string color = "auto";
};

// Whether an option stands on the command line itself: the library counts the environment too.
bool IsWritten(const std::vector<std::string>& arguments, const CLI::Option* option) {
  const std::string name = option->get_name();
  return std::any_of(arguments.begin(), arguments.end(), [&](const std::string& argument) {
    return argument == name || absl::StartsWith(argument, name + "=");
  });
}

// Whether whoever read our standard output has gone; that is no error of ours.
bool ReaderIsGone() {
  pollfd out = {STDOUT_FILENO, POLLOUT, 0};
  return poll(&out, 1, 0) == 1 && (out.revents & POLLERR) != 0;
}

// Of the first word of verbs of two words.
std::string GroupSummary(const std::string& word) {
  if (word == "schedule") return "Inspect partner schedules";
  if (word == "data") return "Inspect and convert data sets";
  if (word == "model") return "Inspect and export models";
  if (word == "certs") return "Create TLS certificates for a cluster";
  if (word == "config") return "Manage contexts (named clusters)";
  if (word == "checkpoint") return "List, copy and export a job's checkpoints";
  if (word == "admin") return "Administer the coordinator";
  if (word == "debug") return "Collect diagnostics";
  return "Run on this machine, without a cluster";
}

class CommandLine {
 public:
  CommandLine() : app_("GossipGraD: distributed training of neural networks by gossip.", "ggctl") {
    // No option comes from a config file. Newer CLI11 otherwise refuses an argument named as an
    // option.
    app_.option_defaults()->configurable(false);
    app_.fallthrough();             // options of ggctl itself also after the verb
    app_.require_subcommand(0, 1);  // in `explain data`, "data" is no second command
    app_.allow_extras();            // so that what is unknown gets our message
    server_ = app_.add_option("--server", globals_.server, "Coordinator address, host:port")
                  ->envname("GGCTL_SERVER")
                  ->capture_default_str();
    tls_ = app_.add_option("--tls", globals_.tls,
                           "Directory with your certificate: tls.crt, tls.key and ca.crt")
               ->envname("GGCTL_TLS");
    request_timeout_ = app_.add_option("--request-timeout", globals_.request_timeout,
                                       "Timeout for each request to the coordinator")
                           ->capture_default_str();
    context_ = app_.add_option("--context", globals_.context,
                               "Context to use (see `ggctl config get-contexts`)")
                   ->envname("GGCTL_CONTEXT");
    config_ =
        app_.add_option(
                "--config", globals_.contexts_file,
                "Config file; default: gossipgrad/ggctl.yaml in $XDG_CONFIG_HOME or ~/.config")
            ->envname("GGCTL_CONFIG");
    app_.add_option("--color", globals_.color, "Color on standard error: auto, always or never")
        ->check(CLI::IsMember({"auto", "always", "never"}))
        ->capture_default_str();
    for (const Verb& verb : Verbs()) Add(verb);
    app_.set_version_flag("--version", "ggctl " GG_VERSION, "Print the version of ggctl and exit");
  }

  int Run(std::vector<std::string> arguments, std::ostream& out, std::ostream& err) {
    Session session;
    session.out = &out;
    session.err = &err;
    if (!arguments.empty() && arguments.front() == kCompleteVerb) {
      return Complete({arguments.begin() + 1, arguments.end()}, session);
    }
    session.command = TakeCommand(arguments);
    if (const absl::Status bare = RefuseBareEquals(arguments); !bare.ok()) {
      return Usage(session, std::string(bare.message()));
    }
    try {
      std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());
      app_.parse(reversed);
    } catch (const CLI::CallForHelp&) {
      out << Help(Deepest(&app_)) << std::flush;
      return Written(session, 0);
    } catch (const CLI::CallForVersion& version) {
      out << version.what() << "\n";
      return Written(session, 0);
    } catch (const CLI::ParseError& e) {
      return Usage(session, e.what());
    }
    if (const absl::Status empty = RefuseEmptyValues(app_); !empty.ok()) {
      return Usage(session, std::string(empty.message()));
    }
    const ColorMode mode = globals_.color == "always"  ? ColorMode::kAlways
                           : globals_.color == "never" ? ColorMode::kNever
                                                       : ColorMode::kAuto;
    session.out_terminal = Terminal::Detect(STDOUT_FILENO, mode);
    session.err_terminal = Terminal::Detect(STDERR_FILENO, mode);
    if (const absl::Status chosen = Connect(arguments, &session); !chosen.ok()) {
      return Usage(session, std::string(chosen.message()));
    }
    return Written(session, Dispatch(session));
  }

 private:
  // Removes `--` and what follows if the verb takes a command. CLI11 must not see those words: it
  // would split "[a,b]", and our checks would refuse "" and "--x=".
  std::vector<std::string> TakeCommand(std::vector<std::string>& arguments) const {
    const auto dashes = std::find(arguments.begin(), arguments.end(), "--");
    if (dashes == arguments.end()) return {};
    const CLI::App* app = &app_;
    for (auto word = arguments.begin(); word != dashes; ++word) {
      // The value of an option of ggctl itself may be the name of a verb.
      if (word != arguments.begin() && absl::StartsWith(word[-1], "--") &&
          app_.get_option_no_throw(word[-1]) != nullptr && word[-1] != "--help") {
        continue;
      }
      const auto named =
          app->get_subcommands([&](const CLI::App* sub) { return sub->get_name() == *word; });
      if (!named.empty()) app = named.front();
    }
    if (!take_command_.contains(app)) return {};
    std::vector<std::string> command(dashes + 1, arguments.end());
    arguments.erase(dashes, arguments.end());
    return command;
  }

  // Chooses the coordinator. kInvalidArgument: an option is wrong. A context that cannot be used is the trouble of who connects.
  absl::Status Connect(const std::vector<std::string>& arguments, Session* session) const {
    ConnectionWishes wishes;
    wishes.file = globals_.contexts_file.empty() ? DefaultContextsPath() : globals_.contexts_file;
    const auto take = [&](const CLI::Option* option, const std::string& value, std::string* flag,
                          std::string* variable) {
      if (option->count() > 0) *(IsWritten(arguments, option) ? flag : variable) = value;
    };
    take(server_, globals_.server, &wishes.flags.server, &wishes.environment.server);
    take(tls_, globals_.tls, &wishes.flags.tls, &wishes.environment.tls);
    take(context_, globals_.context, &wishes.context_flag, &wishes.context_environment);
    if (request_timeout_->count() > 0) wishes.flags.request_timeout = globals_.request_timeout;
    for (const Context* given : {&wishes.flags, &wishes.environment}) {
      if (const absl::Status good = CheckContext(*given); !good.ok())
        return absl::InvalidArgumentError(absl::StrCat("--", good.message()));
    }
    session->contexts_file = wishes.file;
    absl::StatusOr<Context> chosen = ChooseConnection(wishes);
    session->connection = chosen.status();
    session->server_named = !chosen.ok() || !chosen->server.empty();
    if (!chosen.ok()) return absl::OkStatus();
    if (session->server_named) session->server = chosen->server;
    session->tls = chosen->tls;
    if (!chosen->request_timeout.empty())
      ParseTimeout(chosen->request_timeout, &session->request_timeout);
    return absl::OkStatus();
  }

  // For the shells: what could stand in the place of the last word.
  int Complete(const std::vector<std::string>& words, Session& session) {
    // Options before it may name a coordinator. That more is missing is no mistake yet; but the library reads none of them where the
    // last has no value.
    try {
      std::vector<std::string> reversed(words.rbegin() + (words.empty() ? 0 : 1), words.rend());
      if (!reversed.empty() && absl::StartsWith(reversed.front(), "-"))
        reversed.erase(reversed.begin());
      app_.parse(reversed);
    } catch (const CLI::Error&) {
      // Newer CLI11 stops at a missing argument before it has stored any value.
      for (CLI::Option* option : {server_, tls_, context_, config_}) {
        if (option->count() == 1 && !option->get_callback_run()) option->run_callback();
      }
    }
    if (const absl::Status chosen = Connect(words, &session); !chosen.ok())
      session.connection = chosen;
    session.request_timeout = std::min(session.request_timeout, kCompletionPatience);
    PrintCompletions(CompleteWords(app_, words, session), *session.out);
    return 0;
  }

  // Output that was lost is a failure, whatever else went well.
  static int Written(Session& session, int code) {
    session.out->flush();
    if (!session.out->fail() || ReaderIsGone()) return code;
    session.Fail(ExitCode::kGeneral, "could not write all of standard output; is the disk full?");
    return code == 0 ? static_cast<int>(ExitCode::kGeneral) : code;
  }

  void Add(const Verb& verb) {
    const std::vector<std::string> words = absl::StrSplit(verb.name, ' ');
    CLI::App* parent = &app_;
    if (words.size() > 1) {
      CLI::App*& group = groups_[words.front()];
      if (group == nullptr) {
        group = app_.add_subcommand(words.front(), GroupSummary(words.front()));
      }
      parent = group;
    }
    // The first word of others may be a verb itself: `doctor` after `doctor rdma`.
    const auto group = words.size() == 1 ? groups_.find(words.front()) : groups_.end();
    CLI::App* const app = group != groups_.end()
                              ? group->second->description(verb.summary)
                              : parent->add_subcommand(words.back(), verb.summary);
    actions_.emplace_back(app, verb.add(*app));
    if (!verb.takes_command) return;
    take_command_.insert(app);
    app->footer(absl::StrCat("For a PyTorch script, end with its command: ", FullName(app),
                             " [OPTIONS] -- python train.py"));
  }

  static const CLI::App* Deepest(const CLI::App* app) {
    const auto chosen = app->get_subcommands();
    return chosen.empty() ? app : Deepest(chosen.front());
  }

  static std::string Help(const CLI::App* app) {
    return app->help(app->get_parent() == nullptr ? "" : FullName(app->get_parent()));
  }

  // "ggctl local run".
  static std::string FullName(const CLI::App* app) {
    return app->get_parent() == nullptr
               ? app->get_name()
               : absl::StrCat(FullName(app->get_parent()), " ", app->get_name());
  }

  int Usage(Session& session, const std::string& message) {
    session.Fail(ExitCode::kUsage, message);
    session.Hint(absl::StrCat("see `", FullName(Deepest(&app_)), " --help`"));
    return static_cast<int>(ExitCode::kUsage);
  }

  int Dispatch(Session& session) {
    const std::vector<std::string> extras = app_.remaining(true);
    for (auto& [app, action] : actions_) {
      if (!app->parsed()) continue;
      if (!extras.empty()) return UnknownArgument(session, app, extras.front());
      // `doctor --self-test rdma`: a command's options mean nothing to the one below it.
      if (const CLI::App* const parent = app->get_parent(); parent != &app_) {
        for (const CLI::Option* option : parent->get_options()) {
          // Newer versions of CLI11 list ggctl's own options here too.
          if (option->count() == 0 || app_.get_option_no_throw(option->get_name()) == option)
            continue;
          return Usage(session, absl::StrCat(option->get_name(), " is an option of `",
                                             FullName(parent), "`, not of `", FullName(app), "`"));
        }
      }
      return static_cast<int>(action(session));
    }
    // No verb, or a group without its second word.
    const CLI::App* group = Deepest(&app_);
    std::vector<std::string> names;
    for (const CLI::App* sub : group->get_subcommands([](const CLI::App*) { return true; }))
      names.push_back(sub->get_name());
    if (extras.empty()) {
      *session.err << Help(group) << std::flush;
      return static_cast<int>(ExitCode::kUsage);
    }
    return Usage(session, absl::StrCat("unknown command \"", extras.front(), "\" for ",
                                       FullName(group), "; ", AdviceFor(extras.front(), names)));
  }

  int UnknownArgument(Session& session, const CLI::App* app, const std::string& argument) {
    if (argument.empty() || argument[0] != '-') {
      return Usage(
          session,
          absl::StrCat("unexpected argument \"", argument, "\"",
                       take_command_.contains(app) ? "; a script's command goes after --" : ""));
    }
    std::vector<std::string> options;
    for (const CLI::App* level = app; level != nullptr; level = level->get_parent()) {
      for (const CLI::Option* option : level->get_options()) {
        for (const std::string& name : option->get_lnames())
          options.push_back(absl::StrCat("--", name));
      }
    }
    const std::string near = Nearest(argument.substr(0, argument.find('=')), options);
    return Usage(session,
                 absl::StrCat("unknown option ", argument,
                              near.empty() ? "" : absl::StrCat("; did you mean ", near, "?")));
  }

  CLI::App app_;
  Globals globals_;
  CLI::Option *server_ = nullptr, *tls_ = nullptr, *request_timeout_ = nullptr, *context_ = nullptr,
              *config_ = nullptr;
  std::map<std::string, CLI::App*> groups_;  // first words of verbs of two words
  std::vector<std::pair<CLI::App*, Action>> actions_;
  std::set<const CLI::App*> take_command_;
};

}  // namespace

int RunGgctl(const std::vector<std::string>& arguments, std::ostream& out, std::ostream& err) {
  return CommandLine().Run(arguments, out, err);
}

}  // namespace gg
