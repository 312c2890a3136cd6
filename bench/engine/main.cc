// SPDX-License-Identifier: Apache-2.0
// gg-bench-engine: one side of scripts/bench engine.
//   describe  the network as JSON, for the other side to build the same
//   work      the multiply-adds of a training step on one sample, as JSON
//   ceiling   what products and convolutions reach by themselves, as JSON; exit status 77 where the device does not compute in
//             this precision here
//   serve     prepares a network and says so; then each line "run SECONDS" on stdin is answered by a line of JSON with the
//             training steps that were made; ends with stdin
//   plan      the plan of a network, as text
#include <CLI/CLI.hpp>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "bench/engine/ceiling.h"
#include "bench/engine/describe.h"
#include "bench/engine/training.h"
#include "core/status.h"
#include "platform/allocator.h"
#include "platform/denormals.h"

namespace gg::bench {
namespace {

using Json = nlohmann::json;

// Of /proc/self/status, in bytes; 0 where there is no such line.
int64_t StatusBytes(absl::string_view name) {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    absl::string_view text = line;
    int64_t kilobytes = 0;
    if (absl::ConsumePrefix(&text, name) && absl::ConsumePrefix(&text, ":") &&
        absl::ConsumeSuffix(&text, "kB") && absl::SimpleAtoi(text, &kilobytes)) {
      return kilobytes * 1024;
    }
  }
  return 0;
}

// As for tests: nothing has been tried, because the machine cannot do it.
constexpr int kSkipped = 77;

void Answer(const Json& json) {
  std::cout << json.dump() << std::endl;  // flushed: the other end waits for it
}

absl::Status Serve(const TrainingOptions& options) {
  const int64_t before = StatusBytes("VmRSS");
  GG_ASSIGN_OR_RETURN(auto training, Training::Make(options));
  Answer({{"ready", true}, {"prepared_bytes", StatusBytes("VmHWM") - before}});
  for (std::string line; std::getline(std::cin, line);) {
    absl::string_view text = line;
    double seconds = 0;
    if (!absl::ConsumePrefix(&text, "run ") || !absl::SimpleAtod(text, &seconds)) {
      return absl::InvalidArgumentError(absl::StrCat("'", line, "' is not 'run SECONDS'"));
    }
    GG_ASSIGN_OR_RETURN(const Turn turn, training->Run(seconds));
    Answer({{"steps", turn.steps},
            {"seconds", turn.seconds},
            {"cpu_seconds", turn.cpu_seconds},
            {"page_faults", turn.page_faults},
            {"loss", turn.loss},
            {"peak_bytes", StatusBytes("VmHWM") - before}});
  }
  return absl::OkStatus();
}

absl::Status Run(const std::string& what, const TrainingOptions& options) {
  if (what == "serve") return Serve(options);
  if (what == "ceiling") {
    GG_ASSIGN_OR_RETURN(const Ceiling ceiling, MeasureCeiling(options.threads, options.precision));
    Answer({{"product", ceiling.product}, {"convolution", ceiling.convolution}});
    return absl::OkStatus();
  }
  if (what == "plan") {
    GG_ASSIGN_OR_RETURN(auto training, Training::Make(options));
    std::cout << training->PlanText();
    return absl::OkStatus();
  }
  GG_ASSIGN_OR_RETURN(const model::Graph graph, MakeGraph(options.model, options.input));
  if (what == "work") {
    GG_ASSIGN_OR_RETURN(const int64_t multiply_adds, TrainingMultiplyAdds(graph));
    Answer({{"multiply_adds", multiply_adds}});
    return absl::OkStatus();
  }
  GG_ASSIGN_OR_RETURN(const Json json, Describe(graph));
  Answer(json);
  return absl::OkStatus();
}

int Main(int argc, char** argv) {
  TrainingOptions options;
  std::string what, precision = "fp32";
  CLI::App app("Training steps of a network");
  app.add_option("what", what)
      ->required()
      ->check(CLI::IsMember({"describe", "work", "ceiling", "serve", "plan"}));
  app.add_option("--model", options.model, "of the zoo, or an ONNX file");
  app.add_option("--input", options.input, "channels,height,width; default: the model's usual")
      ->delimiter(',');
  app.add_option("--device", options.device)->capture_default_str();
  app.add_option("--batch", options.batch)->capture_default_str();
  app.add_option("--threads", options.threads)->capture_default_str();
  app.add_option("--precision", precision)->check(CLI::IsMember({"fp32", "bf16"}));
  CLI11_PARSE(app, argc, argv);
  options.precision = precision == "bf16" ? DataType::kBfloat16 : DataType::kFloat32;
  KeepFreedMemory();
  FlushDenormals();
  const absl::Status status = Run(what, options);
  if (status.ok()) return 0;
  const bool skipped = what == "ceiling" && absl::IsUnimplemented(status);
  std::cerr << (skipped ? "" : "gg-bench-engine: ")
            << (skipped ? status.message() : status.ToString()) << std::endl;
  return skipped ? kSkipped : 1;
}

}  // namespace
}  // namespace gg::bench

int main(int argc, char** argv) {
  return gg::bench::Main(argc, argv);
}
