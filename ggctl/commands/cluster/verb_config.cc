// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "ggctl/client/contexts.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"

namespace gg {
namespace {

// ChangeContexts, and "context/NAME verbed".
ExitCode ChangeAndSay(Session& session, const std::string& name, const char* verbed,
                      absl::FunctionRef<absl::Status(Contexts*)> change) {
  const absl::Status changed = ChangeContexts(session.contexts_file, change);
  if (!changed.ok()) return session.Fail(changed);
  session.PrintLine(absl::StrCat("context/", name, " ", verbed));
  return ExitCode::kOk;
}

std::vector<std::vector<std::string>> ContextTable(const Contexts& contexts) {
  std::vector<std::vector<std::string>> rows = {
      {"NAME", "CURRENT", "SERVER", "TLS", "REQUEST-TIMEOUT"}};
  for (const auto& [name, context] : contexts.by_name) {
    rows.push_back({name, name == contexts.current ? "*" : "-", context.server, context.tls,
                    context.request_timeout});
  }
  return rows;
}

absl::Status SetContext(const std::string& name, Context given, Contexts* contexts) {
  if (given == Context()) {
    return absl::InvalidArgumentError(
        "nothing to set: give --server, --tls or --request-timeout after `set-context`");
  }
  if (const absl::Status good = CheckContext(given); !good.ok())
    return absl::InvalidArgumentError(absl::StrCat("--", good.message()));
  Context& context = contexts->by_name[name];
  if (!given.server.empty()) context.server = std::move(given.server);
  // The file may be used from any folder.
  if (!given.tls.empty())
    context.tls = std::filesystem::absolute(given.tls).lexically_normal().string();
  if (!given.request_timeout.empty()) context.request_timeout = std::move(given.request_timeout);
  if (contexts->by_name.size() == 1) contexts->current = name;
  return absl::OkStatus();
}

CLI::Option* AddContextName(CLI::App& app, std::string* name) {
  return app.add_option("context", *name, "Context name")->required()->check(RefuseEmpty);
}

}  // namespace

Action AddConfigGetContexts(CLI::App& app) {
  auto output = std::make_shared<std::string>();
  AddOutput(app, output.get(), {{"name", "context names, one per line"}, kJsonForm, kYamlForm});
  return [output](Session& session) {
    const absl::StatusOr<Contexts> contexts = ReadContexts(session.contexts_file);
    if (!contexts.ok()) return session.Fail(contexts.status());
    if (IsDocument(*output)) {
      WriteDocument(session, ContextsToJson(*contexts), *output);
    } else if (*output == "name") {
      for (const std::string& name : contexts->Names()) session.PrintLine(name);
    } else if (contexts->by_name.empty()) {
      session.Hint(
          "no contexts; create one with `ggctl config set-context NAME --server HOST:PORT`");
    } else {
      session.Print(Table(ContextTable(*contexts)));
    }
    return ExitCode::kOk;
  };
}

Action AddConfigCurrentContext(CLI::App&) {
  return [](Session& session) {
    const absl::StatusOr<Contexts> contexts = ReadContexts(session.contexts_file);
    if (!contexts.ok()) return session.Fail(contexts.status());
    if (contexts->current.empty()) return session.Fail(ExitCode::kNotFound, "no context is in use");
    session.PrintLine(contexts->current);
    return ExitCode::kOk;
  };
}

Action AddConfigUseContext(CLI::App& app) {
  auto name = std::make_shared<std::string>();
  AddContextName(app, name.get());
  return [name](Session& session) {
    return ChangeAndSay(session, *name, "in use", [&](Contexts* contexts) {
      GG_RETURN_IF_ERROR(contexts->Find(*name).status());
      contexts->current = *name;
      return absl::OkStatus();
    });
  };
}

Action AddConfigSetContext(CLI::App& app) {
  struct Wish {
    std::string name;
    Context given;
  };
  auto wish = std::make_shared<Wish>();
  AddContextName(app, &wish->name);
  app.add_option("--server", wish->given.server, "Coordinator address, host:port")
      ->check(RefuseEmpty);
  app.add_option("--tls", wish->given.tls,
                 "Directory with your certificate for this cluster: tls.crt, tls.key and ca.crt")
      ->check(RefuseEmpty);
  app.add_option("--request-timeout", wish->given.request_timeout,
                 "Timeout for each request to this coordinator")
      ->check(RefuseEmpty);
  return [wish](Session& session) {
    return ChangeAndSay(session, wish->name, "set", [&](Contexts* contexts) {
      return SetContext(wish->name, wish->given, contexts);
    });
  };
}

Action AddConfigDeleteContext(CLI::App& app) {
  auto name = std::make_shared<std::string>();
  AddContextName(app, name.get());
  return [name](Session& session) {
    return ChangeAndSay(session, *name, "deleted", [&](Contexts* contexts) {
      GG_RETURN_IF_ERROR(contexts->Find(*name).status());
      contexts->by_name.erase(*name);
      if (contexts->current == *name) contexts->current.clear();
      return absl::OkStatus();
    });
  };
}

Action AddConfigView(CLI::App& app) {
  auto output = std::make_shared<std::string>("yaml");
  AddOutput(app, output.get(), {kJsonForm, {"yaml", "the same as YAML (default)"}});
  return [output](Session& session) {
    const absl::StatusOr<Contexts> contexts = ReadContexts(session.contexts_file);
    if (!contexts.ok()) return session.Fail(contexts.status());
    WriteDocument(session, ContextsToJson(*contexts), *output);
    session.Hint(absl::StrCat("from ", session.contexts_file));
    return ExitCode::kOk;
  };
}

}  // namespace gg
