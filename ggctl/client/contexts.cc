// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/contexts.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "core/spec/suggest.h"
#include "core/status.h"
#include "ggctl/jobfile/environment.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/jobfile/yaml_tree.h"
#include "ggctl/output/advice.h"
#include "ggctl/output/format.h"
#include "ggctl/output/out_file.h"
#include "platform/file.h"
#include "platform/file_lock.h"
#include "platform/host.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr char kConfigKind[] = "Config";
constexpr size_t kMostConfigBytes = 1 << 20;
constexpr absl::Duration kLockPatience = absl::Seconds(10);
constexpr int kMostLinks = 40;  // as the kernel has it

struct ContextField {
  const char* name;
  std::string Context::*member;
};
constexpr ContextField kContextFields[] = {
    {"server", &Context::server},
    {"tls", &Context::tls},
    {"request-timeout", &Context::request_timeout},
};

absl::Status MistakeAt(const YamlNode& node, absl::string_view message) {
  return absl::InvalidArgumentError(absl::StrCat("line ", node.position.line, ": ", message));
}

absl::Status UnknownKey(const YamlNode& key, const std::vector<std::string>& known) {
  return MistakeAt(key,
                   absl::StrCat("unknown key \"", key.text, "\"; ", AdviceFor(key.text, known)));
}

absl::Status TakeText(const YamlNode& value, std::string* text) {
  if (value.kind != YamlNode::Kind::kScalar || value.text.empty())
    return MistakeAt(value, absl::StrCat("expected a string, got ", KindName(value.kind)));
  *text = value.text;
  return absl::OkStatus();
}

// Calls `take(key, value)` for each member of a mapping; nothing at all is an empty one.
// A key is passed in the spelling of `known`; without `known`, keys are the user's own names.
template <typename Take>
absl::Status ForEachMember(const YamlNode& node, const std::vector<std::string>& known, Take take) {
  if (node.kind == YamlNode::Kind::kNull) return absl::OkStatus();
  if (node.kind != YamlNode::Kind::kMap)
    return MistakeAt(node, absl::StrCat("expected a mapping, got ", KindName(node.kind)));
  std::set<std::string> seen;
  for (size_t i = 0; i + 1 < node.items.size(); i += 2) {
    const YamlNode& key = node.items[i];
    const auto meant = std::find_if(known.begin(), known.end(), [&](const std::string& name) {
      return SameName(name, key.text);
    });
    if (!known.empty() && meant == known.end()) return UnknownKey(key, known);
    const std::string& name = known.empty() ? key.text : *meant;
    if (!seen.insert(name).second)
      return MistakeAt(key, absl::StrCat("\"", name, "\" is given twice; remove one"));
    GG_RETURN_IF_ERROR(take(name, node.items[i + 1]));
  }
  return absl::OkStatus();
}

absl::StatusOr<Context> ContextOf(const YamlNode& node, const std::string& folder) {
  Context context;
  std::vector<std::string> known;
  for (const ContextField& field : kContextFields) known.emplace_back(field.name);
  GG_RETURN_IF_ERROR(ForEachMember(node, known, [&](const std::string& key, const YamlNode& value) {
    const ContextField* field = std::ranges::find(kContextFields, key, &ContextField::name);
    return TakeText(value, &(context.*field->member));
  }));
  const absl::StatusOr<std::string> tls = ExpandHome(context.tls, ProcessVariable);
  if (!tls.ok()) return MistakeAt(node, absl::StrCat("tls: ", tls.status().message()));
  if (!tls->empty()) context.tls = (fs::path(folder) / *tls).lexically_normal().string();
  if (const absl::Status good = CheckContext(context); !good.ok())
    return MistakeAt(node, good.message());
  return context;
}

// The file that `path` leads to, which need not be there: many keep their settings in a folder of their own and link to them.
fs::path FollowLinks(fs::path path) {
  std::error_code none;
  for (int i = 0; i < kMostLinks && fs::is_symlink(fs::symlink_status(path, none)); ++i)
    path = path.parent_path() / fs::read_symlink(path, none);
  return path;
}

// Replaces what `more` says.
void Overlay(const Context& more, Context* context) {
  for (const ContextField& field : kContextFields) {
    if (!(more.*field.member).empty()) context->*field.member = more.*field.member;
  }
}

}  // namespace

std::vector<std::string> Contexts::Names() const {
  std::vector<std::string> names;
  for (const auto& [name, context] : by_name) names.push_back(name);
  return names;
}

absl::Status Contexts::SetForwarded(const std::string& name, const std::string& address,
                                    const std::string& tls) {
  Context& context = by_name[name];
  if (!context.server.empty() && !absl::StartsWith(context.server, "127.0.0.1:")) {
    return absl::FailedPreconditionError(
        absl::StrCat("context ", name, " points to ", context.server,
                     " and is left unchanged; choose another name with --name"));
  }
  context.server = address;
  if (!tls.empty()) context.tls = tls;
  return absl::OkStatus();
}

absl::StatusOr<Context> Contexts::Find(const std::string& name) const {
  if (const auto found = by_name.find(name); found != by_name.end()) return found->second;
  return absl::InvalidArgumentError(
      absl::StrCat("no context \"", name, "\"; ",
                   AdviceFor(name, Names(),
                             by_name.empty() ? "create one with `ggctl config set-context`" : "")));
}

absl::Status CheckContext(const Context& context) {
  if (const auto server = ParseHostPort(context.server);
      !context.server.empty() && (!server.ok() || server->port == 0)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "server: expected host:port such as 10.0.0.1:7070, got \"", context.server, "\""));
  }
  absl::Duration timeout;
  if (!context.request_timeout.empty() &&
      (!ParseTimeout(context.request_timeout, &timeout) || timeout == absl::ZeroDuration())) {
    return absl::InvalidArgumentError(absl::StrCat(
        "request-timeout: expected a time such as 10s, got \"", context.request_timeout, "\""));
  }
  return absl::OkStatus();
}

absl::StatusOr<Contexts> ParseContexts(absl::string_view text, const std::string& folder) {
  if (const size_t bad = FirstBadByte(text); bad != absl::string_view::npos)
    return absl::InvalidArgumentError(
        absl::StrCat("line ", PositionOf(text, bad).line, ": is not valid UTF-8"));
  std::vector<Problem> problems;
  const YamlNode root = ParseYaml(WithoutLoneCr(text), &problems);
  if (!problems.empty()) {
    const Problem& first = problems.front();
    return absl::InvalidArgumentError(
        absl::StrCat("line ", first.position.line, ": ", first.message,
                     first.suggestion.empty() ? "" : "; ", first.suggestion));
  }
  Contexts contexts;
  std::string kind = kConfigKind, version = kApiVersion;
  const std::vector<std::string> known = {"apiVersion", "kind", "current", "contexts"};
  GG_RETURN_IF_ERROR(ForEachMember(root, known, [&](const std::string& key, const YamlNode& value) {
    if (key == "apiVersion") return TakeText(value, &version);
    if (key == "kind") return TakeText(value, &kind);
    if (key == "current") return TakeText(value, &contexts.current);
    return ForEachMember(value, {}, [&](const std::string& name, const YamlNode& context) {
      GG_ASSIGN_OR_RETURN(contexts.by_name[name], ContextOf(context, folder));
      return absl::OkStatus();
    });
  }));
  if (!SameName(kind, kConfigKind) || !SameName(version, kApiVersion)) {
    return absl::InvalidArgumentError(
        absl::StrCat("is ", version, " ", kind, ", expected ", kApiVersion, " ", kConfigKind));
  }
  return contexts;
}

nlohmann::ordered_json ContextsToJson(const Contexts& contexts) {
  nlohmann::ordered_json json = {{"apiVersion", kApiVersion}, {"kind", kConfigKind}};
  if (!contexts.current.empty()) json["current"] = contexts.current;
  json["contexts"] = nlohmann::ordered_json::object();
  for (const auto& [name, context] : contexts.by_name) {
    nlohmann::ordered_json& entry = json["contexts"][name] = nlohmann::ordered_json::object();
    for (const ContextField& field : kContextFields) {
      if (!(context.*field.member).empty()) entry[field.name] = context.*field.member;
    }
  }
  return json;
}

absl::StatusOr<Contexts> ReadContexts(const std::string& path) {
  if (path.empty()) return Contexts();
  const absl::StatusOr<std::string> text = platform::ReadFile(path, kMostConfigBytes);
  if (absl::IsNotFound(text.status())) return Contexts();
  if (!text.ok()) return text.status();
  absl::StatusOr<Contexts> contexts = ParseContexts(*text, fs::path(path).parent_path().string());
  if (!contexts.ok()) return Annotate(contexts.status(), path);
  return contexts;
}

absl::Status ChangeContexts(const std::string& path,
                            absl::FunctionRef<absl::Status(Contexts*)> change) {
  if (path.empty()) {
    return absl::InvalidArgumentError(
        "there is no home directory to store contexts in; name a file with --config or "
        "GGCTL_CONFIG");
  }
  const fs::path file = FollowLinks(path);
  if (file.has_parent_path()) GG_RETURN_IF_ERROR(platform::MakeFolder(file.parent_path().string()));
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<FileLock> lock,
                      FileLock::Take(file.string(), kLockPatience));
  GG_ASSIGN_OR_RETURN(Contexts contexts, ReadContexts(path));
  GG_RETURN_IF_ERROR(change(&contexts));
  return WriteOutFile(file.string(), JsonToYaml(ContextsToJson(contexts)));
}

std::string DefaultContextsPath() {
  const auto folder = [](const char* variable) -> fs::path {
    const char* const value = getenv(variable);
    // Relative paths in these variables are to be ignored, says the XDG specification.
    return value != nullptr && *value == '/' ? value : "";
  };
  fs::path base = folder("XDG_CONFIG_HOME");
  if (base.empty()) {
    const fs::path home = folder("HOME");
    if (home.empty()) return "";
    base = home / ".config";
  }
  return (base / "gossipgrad" / "ggctl.yaml").string();
}

absl::StatusOr<Context> ChooseConnection(const ConnectionWishes& wishes) {
  const bool asked_for = !wishes.context_flag.empty();
  Context chosen;
  if (asked_for || (wishes.flags.server.empty() && wishes.environment.server.empty())) {
    GG_ASSIGN_OR_RETURN(const Contexts contexts, ReadContexts(wishes.file));
    const std::string& name = asked_for                             ? wishes.context_flag
                              : !wishes.context_environment.empty() ? wishes.context_environment
                                                                    : contexts.current;
    if (!name.empty()) {
      absl::StatusOr<Context> found = contexts.Find(name);
      if (!found.ok()) return Annotate(found.status(), wishes.file);
      chosen = *std::move(found);
    }
  }
  if (!asked_for) Overlay(wishes.environment, &chosen);
  Overlay(wishes.flags, &chosen);
  return chosen;
}

}  // namespace gg
