// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "ggctl/commands/verb.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"
#include "proto/version.h"

namespace gg {

Action AddVersion(CLI::App& app) {
  struct Options {
    bool client_only = false;
    std::string output;
  };
  auto options = std::make_shared<Options>();
  app.add_flag("--client", options->client_only, "Do not contact the coordinator");
  AddOutput(app, &options->output,
            {{"wide", "also protocol versions and the coordinator's address and id"},
             kJsonForm,
             kYamlForm});
  return [options](Session& session) {
    const bool wide = options->output == "wide";
    nlohmann::ordered_json json = {
        {"client", {{"version", GG_VERSION}, {"protocol_version", kProtocolVersion}}}};
    std::string text = absl::StrCat(
        "client  ", GG_VERSION, wide ? absl::StrCat("  protocol ", kProtocolVersion) : "", "\n");
    ExitCode code = ExitCode::kOk;
    if (!options->client_only) {
      JobClient client = session.Client();
      const auto info = client.ServerInfo();
      if (info.ok()) {
        json["server"] = {{"address", session.server},
                          {"version", info->version()},
                          {"protocol_version", info->protocol_version()},
                          {"coordinator_id", info->coordinator_id()},
                          {"uptime_seconds", info->uptime_seconds()}};
        absl::StrAppend(&text, "server  ", Printable(info->version()));
        if (wide) absl::StrAppend(&text, "  protocol ", info->protocol_version());
        absl::StrAppend(&text, "  up ", ShortDuration(info->uptime_seconds()));
        if (wide)
          absl::StrAppend(&text, "  at ", session.server, "  id ",
                          Printable(info->coordinator_id()));
        text += '\n';
        const absl::Status agreed =
            CheckProtocols("ggctl", kProtocolVersion, info->protocol_version());
        if (!agreed.ok()) code = session.Fail(agreed);
      } else {
        json["server"] = nullptr;
        code = session.Fail(info.status());
      }
    }
    if (IsDocument(options->output)) {
      WriteDocument(session, json, options->output);
    } else {
      session.Print(text);
    }
    return code;
  };
}

}  // namespace gg
