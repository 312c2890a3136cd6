// SPDX-License-Identifier: Apache-2.0
#include "ggctl/self_test/self_test.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/clock.h"
#include "ggctl/cluster/local_cluster.h"
#include "ggctl/cluster/temp_folder.h"
#include "ggctl/output/out_file.h"
#include "ggctl/output/output.h"
#include "ggctl/self_test/part_process.h"
#include "ggctl/self_test/self_test_report.h"
#include "platform/gpu/nvidia.h"
#include "platform/host.h"

namespace gg {
namespace {

using Words = std::vector<std::string>;

// Prefers the Python of the environment that the wheel is in. -I would hide PYTHONPATH, so it leaves
// the user's directory instead, whose files must not be imported.
constexpr char kScriptPart[] =
    R"(cd "$TMPDIR" && for python in "$GOSSIPGRAD_BIN/python3" python3; do
  "$python" -c 'import gossipgrad' && exec "$python" -m gossipgrad._exchange.self_test cuda
done
printf '{\n "result": "skipped", "summary": "python3 cannot import torch and gossipgrad"\n}\n')";

// What parts compute on.
struct TestedDevice {
  std::string device;     // as workers.device
  std::string gpus = {};  // as CUDA_VISIBLE_DEVICES, for device cuda

  std::string Label() const { return gpus.empty() ? device : absl::StrCat(device, ":", gpus); }
};

class SelfTestRun {
 public:
  // `folder` is private and holds job.yaml.
  SelfTestRun(Session& session, const SelfTestOptions& options, std::string folder,
              Signals& signals)
      : session_(session),
        options_(options),
        folder_(std::move(folder)),
        bin_folder_(options.bin_folder.empty() ? ExecutableFolder() : options.bin_folder),
        signals_(signals) {}

  // Nothing: interrupted.
  std::optional<SelfTestReport> Execute() {
    Words doctor = Ggctl({"doctor", "-o", "json"});
    doctor.insert(doctor.end(), options_.doctor_arguments.begin(), options_.doctor_arguments.end());
    const PartVerdict checks = RunPart("doctor", doctor, {}, JudgeDoctor);
    report_.inventory = RunWorkerPart("versions", "versions", {"auto"}).details;

    Words precisions = TestKernels({"onednn"}, {"fp32", "bf16"});
    const TestedDevice cpu = {precisions.empty() ? "reference" : "onednn"};
    if (precisions.empty()) precisions = {"fp32"};
    for (const std::string& precision : precisions) Train(cpu, precision, "auto");

    const Words gpus = FindGpus(checks);
    const std::vector<TestedDevice> gpu_pairs = TestGpus(gpus);
    // torch brings its own CUDA, so this does not depend on the worker's.
    if (!gpus.empty()) TestScript({"cuda", absl::StrJoin(gpus, ",")});

    for (const char* link : {"shared-memory", "grpc"}) {
      RunWorkerPart(absl::StrCat("bandwidth ", link), link, cpu);
    }
    if (RunPart("bandwidth rdma", Ggctl({"doctor", "rdma", "-o", "json"}), {}, JudgeRdma).result !=
        PartResult::kSkipped) {
      Train(cpu, "fp32", "rdma");
      for (const TestedDevice& pair : gpu_pairs) Train(pair, "fp32", "rdma");
    }
    return interrupted_ ? std::nullopt : std::optional(std::move(report_));
  }

 private:
  static Words Ggctl(Words arguments) {
    std::error_code ignored;  // Spawn reports the missing program
    arguments.insert(arguments.begin(), std::filesystem::read_symlink("/proc/self/exe", ignored));
    return arguments;
  }

  void Add(SelfTestPart part) {
    if (interrupted_) return;
    session_.Hint(PartLine(part));
    report_.parts.push_back(std::move(part));
  }

  // After an interrupt it starts nothing more.
  PartVerdict RunPart(const std::string& name, const Words& argv, Words environment,
                      PartVerdict (*judge)(const PartOutput&)) {
    if (interrupted_) return {};
    // The user's cache could hide a fault of the autotuner, and must not keep its choices.
    environment.push_back(absl::StrCat("GOSSIPGRAD_CACHE_DIR=", folder_));
    const absl::Time begin = RealClock().Now();
    const std::optional<PartOutput> output =
        RunPartProcess(argv, environment, folder_, options_.part_timeout, signals_);
    interrupted_ = !output.has_value();
    if (interrupted_) return {};
    SelfTestPart part = {name, judge(*output), absl::ToDoubleSeconds(RealClock().Now() - begin)};
    if (part.verdict.result == PartResult::kFailed) part.logs = output->logs;
    Add(part);
    return part.verdict;
  }

  Words EnvironmentFor(const TestedDevice& on) const {
    Words environment = {absl::StrCat("TMPDIR=", folder_)};
    if (!on.gpus.empty()) environment.push_back(absl::StrCat(kVisibleGpusVariable, "=", on.gpus));
    return environment;
  }

  PartVerdict RunWorkerPart(const std::string& name, const std::string& part,
                            const TestedDevice& on) {
    return RunPart(name,
                   {absl::StrCat(bin_folder_, "/gg-worker"), "--self-test", part, "--device",
                    on.device, "--threads", "2"},
                   EnvironmentFor(on), JudgeWorkerPart);
  }

  // Returns the precisions that were not skipped.
  Words TestKernels(const TestedDevice& on, Words precisions) {
    Words supported;
    for (std::string& precision : precisions) {
      const std::string name = absl::StrCat("kernels ", on.Label(), " ", precision);
      if (RunWorkerPart(name, precision, on).result != PartResult::kSkipped) {
        supported.push_back(std::move(precision));
      }
    }
    return supported;
  }

  void Train(const TestedDevice& on, const std::string& precision, const std::string& transport) {
    RunPart(
        absl::StrCat("training ", on.Label(), " ", precision, transport == "rdma" ? " rdma" : ""),
        Ggctl({"local", "run", "-f", absl::StrCat(folder_, "/job.yaml"), "-o", "json", "--bin-dir",
               bin_folder_, "--log-dir", folder_, "--set",
               absl::StrCat("workers.device=", on.device), "--set",
               absl::StrCat("train.precision=", precision), "--set",
               absl::StrCat("workers.transport=", transport)}),
        EnvironmentFor(on), JudgeTraining);
  }

  void TestScript(const TestedDevice& on) {
    Words environment = EnvironmentFor(on);
    std::error_code ignored;  // the part reports the missing programs
    environment.push_back(
        absl::StrCat("GOSSIPGRAD_BIN=", std::filesystem::absolute(bin_folder_, ignored).string()));
    RunPart(absl::StrCat("script ", on.Label()), {"/bin/sh", "-c", kScriptPart},
            std::move(environment), JudgeWorkerPart);
  }

  // As entries of CUDA_VISIBLE_DEVICES. If there are none, adds a part that says why.
  Words FindGpus(const PartVerdict& doctor) {
    const char* const variable = std::getenv(kVisibleGpusVariable);
    Words gpus = variable == nullptr ? Words() : VisibleGpus(variable).value_or(Words());
    if (variable != nullptr && gpus.empty()) {
      Add({"cuda", {PartResult::kSkipped, "CUDA_VISIBLE_DEVICES names no GPU"}});
      return {};
    }
    const auto ids = ValueAt(report_.inventory, "/gpu_ids");
    if (!ids.empty()) return variable == nullptr ? ids.get<Words>() : gpus;
    // The doctor also sees GPUs that the driver does not show.
    PartVerdict verdict = {PartResult::kSkipped,
                           ids.is_null() ? "the GPUs could not be listed" : "no NVIDIA GPU"};
    if (!ValueAt(report_.inventory, "/gpus").empty()) {
      verdict = {PartResult::kFailed, "none of the GPUs can compute: see `nvidia-smi`"};
    }
    for (const auto& check : ValueAt(doctor.details, "/checks")) {
      if (ValueAt(check, "/name") != "gpu" || ValueAt(check, "/result") == "ok") continue;
      verdict = {PartResult::kFailed,
                 absl::StrCat(
                     check.value("found", ""),
                     ": see `ggctl doctor`, or set CUDA_VISIBLE_DEVICES=-1 to test without GPUs")};
    }
    Add({"cuda", verdict});
    return {};
  }

  // Trains on pairs of GPUs, so that each takes part. Returns the pairs.
  std::vector<TestedDevice> TestGpus(const Words& gpus) {
    std::map<std::string, Words> precisions;
    for (const std::string& gpu : gpus) {
      const TestedDevice on = {"cuda", gpu};
      precisions[gpu] = TestKernels(on, {"fp32", "tf32", "bf16", "fp16"});
      RunWorkerPart(absl::StrCat("bandwidth ", on.Label()), "copy", on);
    }
    std::vector<TestedDevice> pairs;
    for (size_t i = 0; i < gpus.size(); i += 2) {
      const std::string &one = gpus[i], &other = gpus[(i + 1) % gpus.size()];
      pairs.push_back({"cuda", one == other ? one : absl::StrCat(one, ",", other)});
      for (const std::string& precision : precisions[one]) {
        if (std::ranges::count(precisions[other], precision) > 0)
          Train(pairs.back(), precision, "auto");
      }
    }
    return pairs;
  }

  Session& session_;
  const SelfTestOptions& options_;
  const std::string folder_, bin_folder_;
  Signals& signals_;
  SelfTestReport report_ = {.started = RealClock().Now()};
  bool interrupted_ = false;
};

}  // namespace

ExitCode SelfTest(Session& session, const SelfTestOptions& options) {
  Signals signals;
  const std::string file = !options.report_file.empty()
                               ? options.report_file
                               : absl::FormatTime("gossipgrad-self-test-%Y%m%d-%H%M%S.json",
                                                  RealClock().Now(), absl::UTCTimeZone());
  if (const absl::Status writable = CheckOutFile(file); !writable.ok()) {
    return session.Fail(ExitCode::kUsage,
                        absl::StrCat(writable.message(), "; choose another file with --report"));
  }
  LocalClusterOptions cluster;
  cluster.bin_folder = options.bin_folder;
  if (const absl::Status usable = LocalCluster::Check(cluster); !usable.ok())
    return session.Fail(usable);
  const std::string parent = TempFolder::Parent().value_or("");  // Check has seen it
  TempFolder::RemoveAbandoned(parent);
  const auto folder = TempFolder::Make(parent);
  if (!folder.ok()) return session.Fail(folder.status());
  const absl::Status job =
      WriteOutFile(absl::StrCat((*folder)->path(), "/job.yaml"), SelfTestJob());
  if (!job.ok()) return session.Fail(job);

  const std::optional<SelfTestReport> report =
      SelfTestRun(session, options, (*folder)->path(), signals).Execute();
  if (!report.has_value()) {
    session.Hint("interrupted: no report was written");
    return ExitCode::kInterrupted;
  }
  const nlohmann::ordered_json document = SelfTestToJson(*report);
  if (IsDocument(options.output)) {
    WriteDocument(session, document, options.output);
  } else {
    session.Print(SelfTestSummary(*report));
  }
  const absl::Status written = WriteOutFile(
      file, document.dump(2, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n");
  if (!written.ok()) return session.Fail(ExitCode::kGeneral, std::string(written.message()));
  session.Hint(absl::StrCat("wrote ", file, ": attach it to a bug report"));
  session.Hint(
      "to test RDMA between two machines, run `ggctl doctor rdma --listen HOST:PORT` on one "
      "and `ggctl doctor rdma --connect HOST:PORT` on the other");
  return report->Count(PartResult::kFailed) == 0 ? ExitCode::kOk : ExitCode::kGeneral;
}

}  // namespace gg
