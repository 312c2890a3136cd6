// SPDX-License-Identifier: Apache-2.0
#include "ggctl/cluster/local_cluster.h"

#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/clock.h"
#include "core/status.h"
#include "platform/affinity.h"
#include "platform/cpu_list.h"
#include "platform/cpu_quota.h"
#include "platform/gpu/nvidia.h"
#include "platform/host.h"
#include "platform/placement.h"
#include "platform/topology.h"
#include "security/authority.h"

namespace gg {
namespace {

constexpr char kCoordinator[] = "coordinator";
constexpr char kUser[] = "user";
constexpr absl::Duration kPortFilePoll = absl::Milliseconds(20);
// `timeout` passes one interrupt on twice: to its child, and to its process group.
constexpr absl::Duration kSameInterrupt = absl::Milliseconds(200);
constexpr std::streamoff kTailBytes = 16 * 1024;

// The address in a port file; "" while the file is not there or not whole yet.
std::string ReadAddress(const std::string& path) {
  std::ifstream in(path);
  if (!in) return "";
  const auto json = nlohmann::json::parse(in, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) return "";
  const auto grpc = json.find("grpc");
  return grpc != json.end() && grpc->is_string() ? grpc->get<std::string>() : "";
}

std::string WorkerName(int index) {
  return absl::StrCat("worker-", index);
}

std::string BinFolder(const LocalClusterOptions& options) {
  return options.bin_folder.empty() ? ExecutableFolder() : options.bin_folder;
}

absl::Status CheckPrograms(const std::string& folder) {
  for (const char* program : {"gg-coordinator", "gg-worker"}) {
    if (access(absl::StrCat(folder, "/", program).c_str(), X_OK) == 0) continue;
    return absl::InvalidArgumentError(absl::StrCat("cannot find ", program, " in ", folder,
                                                   "; name its directory with --bin-dir"));
  }
  return absl::OkStatus();
}

}  // namespace

bool LocalProcess::is_worker() const {
  return name != kCoordinator;
}

std::string LocalProcess::ToString() const {
  return absl::StrCat(name, " (pid ", pid, ")", exit.has_value() ? " " : "",
                      exit.has_value() ? exit->ToString() : "");
}

absl::Status LocalCluster::Check(const LocalClusterOptions& options) {
  GG_RETURN_IF_ERROR(CheckPrograms(BinFolder(options)));
  GG_ASSIGN_OR_RETURN(const std::string parent, TempFolder::Parent());
  return TempFolder::Make(parent).status();
}

absl::StatusOr<std::unique_ptr<LocalCluster>> LocalCluster::Prepare(
    const LocalClusterOptions& options, Signals* signals) {
  auto cluster = std::unique_ptr<LocalCluster>(new LocalCluster(options, signals));
  cluster->bin_folder_ = BinFolder(options);
  GG_RETURN_IF_ERROR(CheckPrograms(cluster->bin_folder_));
  GG_ASSIGN_OR_RETURN(const std::string parent, TempFolder::Parent());
  TempFolder::RemoveAbandoned(parent);
  GG_ASSIGN_OR_RETURN(cluster->folder_, TempFolder::Make(parent));
  if (options.keep_logs) cluster->folder_->Keep();
  std::error_code error;
  cluster->log_folder_ = options.log_folder.empty() ? cluster->folder_->path() : options.log_folder;
  std::filesystem::create_directories(cluster->log_folder_, error);
  if (error) {
    return absl::UnavailableError(absl::StrCat("cannot create the log directory ",
                                               cluster->log_folder_, ": ", error.message()));
  }
  GG_RETURN_IF_ERROR(cluster->MakeCertificates());
  cluster->ShareCpus();
  if (options.scripts) cluster->orphans_.emplace();
  return cluster;
}

std::string LocalCluster::TlsOf(const std::string& name) const {
  return absl::StrCat(folder(), "/certs/", name);
}

std::string LocalCluster::user_tls() const {
  return TlsOf(kUser);
}

absl::Status LocalCluster::MakeCertificates() {
  const std::string authority = absl::StrCat(folder(), "/certs");
  const absl::Time now = RealClock().Now();
  GG_RETURN_IF_ERROR(MakeAuthority(authority, now));
  std::vector<CertificateWish> wishes = {{.name = kCoordinator, .role = Role::kCoordinator},
                                         {.name = kUser, .role = Role::kAdmin}};
  for (int i = 0; i < options_.workers; ++i) {
    wishes.push_back({.name = WorkerName(i), .role = Role::kWorker});
  }
  for (const CertificateWish& wish : wishes) {
    GG_RETURN_IF_ERROR(IssueCertificate(authority, wish, now).status());
  }
  return absl::OkStatus();
}

void LocalCluster::ShareCpus() {
  const Topology topology = ReadTopology(Affinity());
  const double cpu_limit = CgroupCpuLimit();
  const int workers = std::max(1, options_.workers);
  threads_ = options_.threads > 0 ? options_.threads
                                  : std::max(1, ComputeThreads(topology, cpu_limit) / workers);
  // A script's data loaders need more CPUs than those of its compute threads.
  if (!options_.scripts && WhyShared(topology, workers, threads_, cpu_limit).empty())
    teams_ = DisjointTeams(topology, workers, threads_);
}

LocalCluster::~LocalCluster() {
  SignalAll(SIGKILL);
  for (const auto& process : processes_) {
    if (!process->exit.has_value()) waitpid(process->pid, nullptr, 0);
  }
}

absl::Status LocalCluster::StartProcess(const std::string& name, std::vector<std::string> argv,
                                        std::vector<std::string> environment) {
  SpawnOptions spawn;
  spawn.argv = std::move(argv);
  spawn.environment = std::move(environment);
  spawn.log_path = absl::StrCat(log_folder_, "/", name, ".log");
  std::error_code ignored;
  std::filesystem::remove(spawn.log_path, ignored);  // of an earlier run in the same log folder
  GG_ASSIGN_OR_RETURN(const pid_t pid, Spawn(spawn));
  auto process = std::make_unique<LocalProcess>();
  process->name = name;
  process->pid = pid;
  process->log_path = spawn.log_path;
  processes_.push_back(std::move(process));
  return absl::OkStatus();
}

absl::Status LocalCluster::StartCoordinator(absl::Duration timeout) {
  const std::string port_file = absl::StrCat(folder(), "/coordinator.json");
  GG_RETURN_IF_ERROR(StartProcess(
      kCoordinator,
      {absl::StrCat(bin_folder_, "/gg-coordinator"), "--listen", "127.0.0.1:0", "--http-listen",
       "127.0.0.1:0", "--store", absl::StrCat(folder(), "/store.db"), "--port-file", port_file,
       "--lease-seconds", absl::StrCat(options_.lease_seconds), "--heartbeat-seconds",
       absl::StrCat(options_.heartbeat_seconds), "--tls", TlsOf(kCoordinator), "--files-gib", "0"},
      {}));
  const absl::Time deadline = RealClock().Now() + timeout;
  while (RealClock().Now() < deadline) {
    address_ = ReadAddress(port_file);
    if (!address_.empty()) return absl::OkStatus();
    if (!Reap().empty()) return absl::UnavailableError(processes_.front()->ToString());
    if (Signals::IsStop(signals_->Wait(kPortFilePoll))) return absl::CancelledError("interrupted");
  }
  return absl::DeadlineExceededError(absl::StrCat(
      processes_.front()->ToString(), " did not listen within ", absl::FormatDuration(timeout)));
}

absl::Status LocalCluster::StartWorkers() {
  for (int i = 0; i < options_.workers; ++i) {
    const std::string name = WorkerName(i);
    std::vector<std::string> argv = {
        absl::StrCat(bin_folder_, "/gg-worker"),
        "--coordinator",
        address_,
        "--worker-id",
        name,
        "--no-handover",  // no successor will come
        "--listen",
        "127.0.0.1:0",
        "--http-listen",
        "127.0.0.1:0",
        "--threads",
        absl::StrCat(threads_),
        "--pin",
        teams_.empty() ? "off" : CpuListText(teams_[static_cast<size_t>(i)]),
        "--rdma",
        options_.rdma,
        "--tls",
        TlsOf(name),
        "--port-file",
        absl::StrCat(folder(), "/", name, ".json")};
    for (const auto& [label, values] : options_.topology) {
      argv.push_back("--topology");
      argv.push_back(absl::StrCat(label, "=", values[static_cast<size_t>(i)]));
    }
    // Workers use a token only with --data-url. Here its owner is the only one who can submit.
    if (std::getenv("GOSSIPGRAD_DATA_TOKEN") != nullptr ||
        std::getenv("GOSSIPGRAD_DATA_TOKEN_FILE") != nullptr) {
      argv.insert(argv.end(), {"--data-url=https://", "--data-url=http://"});
    }
    std::vector<std::string> environment;
    if (options_.scripts) {
      // The script inherits the environment, so the user's OpenMP settings stay.
      argv.insert(argv.end(), {"--allow-scripts", "--log-format", "json", "--grace-seconds",
                               absl::StrCat(absl::ToInt64Seconds(kScriptInterruptGrace))});
      argv.emplace_back("--no-hide-keys");  // The script is the user's own, and so are the keys.
      argv.insert(argv.end(), {"--topology", absl::StrCat("local-rank=", i)});
      environment = {absl::StrCat("GOSSIPGRAD_LOCAL_RANK=", i)};
    } else {
      // Waiting OpenMP threads that spin would take the CPU from the other workers of this machine.
      environment = {"OMP_WAIT_POLICY=passive", absl::StrCat("OMP_NUM_THREADS=", threads_)};
    }
    if (!options_.gpus.empty()) {
      const std::string& gpu = options_.gpus[static_cast<size_t>(i) % options_.gpus.size()];
      environment.push_back(absl::StrCat(kVisibleGpusVariable, "=", gpu));
    }
    GG_RETURN_IF_ERROR(StartProcess(name, std::move(argv), std::move(environment)));
  }
  return absl::OkStatus();
}

std::vector<const LocalProcess*> LocalCluster::Reap() {
  std::vector<const LocalProcess*> ended;
  std::vector<pid_t> running;
  for (const auto& process : processes_) {
    if (process->exit.has_value()) continue;
    process->exit = TryReap(process->pid);
    if (process->exit.has_value()) ended.push_back(process.get());
    if (!process->exit.has_value()) running.push_back(process->pid);
  }
  if (orphans_.has_value()) orphans_->Reap(running);
  return ended;
}

bool LocalCluster::coordinator_runs() const {
  return !processes_.empty() && !processes_.front()->is_worker() &&
         !processes_.front()->exit.has_value();
}

bool LocalCluster::AnyRuns() const {
  return std::any_of(processes_.begin(), processes_.end(),
                     [](const auto& p) { return !p->exit.has_value(); });
}

void LocalCluster::SignalAll(int signal) {
  for (const auto& process : processes_) {
    // The group may not exist yet when the child is still on its way to exec.
    if (!process->exit.has_value() && kill(-process->pid, signal) != 0) kill(process->pid, signal);
  }
}

void LocalCluster::Stop(int signal, absl::Duration grace, absl::FunctionRef<void()> meanwhile) {
  SignalAll(signal);
  SignalAll(SIGCONT);  // a stopped process would not see the other one
  const absl::Time begin = RealClock().Now(), deadline = begin + grace;
  bool killed = false;
  while (true) {
    Reap();
    if (!AnyRuns()) return;
    meanwhile();
    const absl::Duration left = deadline - RealClock().Now();
    if (!killed && left <= absl::ZeroDuration()) {
      SignalAll(SIGKILL);
      killed = true;
    }
    // The upper bound covers a SIGCHLD that was merged with another one.
    const int next =
        signals_->Wait(killed ? absl::Milliseconds(100) : std::min(left, absl::Milliseconds(100)));
    if (!killed && Signals::IsStop(next) && RealClock().Now() > begin + kSameInterrupt) {
      SignalAll(SIGKILL);
      killed = true;
    }
  }
}

std::vector<std::string> LogTail(const std::string& path, size_t lines) {
  std::ifstream in(path, std::ios::binary | std::ios::ate);
  if (!in) return {};
  const std::streamoff size = in.tellg();
  const std::streamoff start = std::max<std::streamoff>(0, size - kTailBytes);
  in.seekg(start);
  std::string text(static_cast<size_t>(size - start), '\0');
  in.read(text.data(), static_cast<std::streamsize>(text.size()));
  text.resize(static_cast<size_t>(in.gcount()));
  std::vector<std::string> all = absl::StrSplit(text, '\n', absl::SkipEmpty());
  if (start > 0 && !all.empty()) all.erase(all.begin());  // cut in the middle
  if (all.size() > lines) all.erase(all.begin(), all.end() - static_cast<std::ptrdiff_t>(lines));
  return all;
}

}  // namespace gg
