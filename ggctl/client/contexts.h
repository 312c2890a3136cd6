// SPDX-License-Identifier: Apache-2.0
//
// The clusters that a user works with, by name, in a file of his own (docs/ggctl.md, "Contexts"):
//   apiVersion: gossipgrad.dev/v1
//   kind: Config
//   current: lab
//   contexts:
//     lab: {server: "10.0.0.1:7070", tls: certs/ada, request-timeout: 30s}
// Thread-safety: pure functions but for the file, which one process changes at a time.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_CONTEXTS_H_
#define GOSSIPGRAD_GGCTL_CLIENT_CONTEXTS_H_

#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

// How to reach a coordinator; "" = not said.
struct Context {
  std::string server;           // host:port
  std::string tls;              // folder with the user's certificate
  std::string request_timeout;  // "30s"
  friend bool operator==(const Context&, const Context&) = default;
};

struct Contexts {
  std::string current;  // "" = none
  std::map<std::string, Context> by_name;

  std::vector<std::string> Names() const;
  // kInvalidArgument with a suggestion: there is none of that name.
  absl::StatusOr<Context> Find(const std::string& name) const;
  // A port of this machine that leads to a coordinator for a while. kFailedPrecondition: the name is that of another machine's server.
  absl::Status SetForwarded(const std::string& name, const std::string& address,
                            const std::string& tls);
};

// kInvalidArgument: a value that no connection can have. The message begins with its key, which is also the name of the flag.
absl::Status CheckContext(const Context& context);

// `folder` is that of the file: a relative tls counts from there. kInvalidArgument names the line.
absl::StatusOr<Contexts> ParseContexts(absl::string_view text, const std::string& folder);
nlohmann::ordered_json ContextsToJson(const Contexts& contexts);

// None where there is no such file. Errors name it.
absl::StatusOr<Contexts> ReadContexts(const std::string& path);
// Reads the file, lets `change` have what is in it, and writes that, unless `change` fails. Where the file is a link, it stays one.
// Errors: those of ReadContexts and `change`; kAborted: another process does not get done with it.
absl::Status ChangeContexts(const std::string& path,
                            absl::FunctionRef<absl::Status(Contexts*)> change);

// gossipgrad/ggctl.yaml in $XDG_CONFIG_HOME, or in ~/.config; "" without a home.
std::string DefaultContextsPath();

// What a user says of the connection in several places.
struct ConnectionWishes {
  Context flags, environment;
  std::string context_flag, context_environment;  // names
  std::string file;                               // of the contexts
};
// A flag counts before the environment, that before the context, and a context that a flag names before the environment. Who names a server
// without a context gets nothing of the current one, whose certificate is for another server. Errors: those of ReadContexts and Find.
absl::StatusOr<Context> ChooseConnection(const ConnectionWishes& wishes);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_CONTEXTS_H_
