// SPDX-License-Identifier: Apache-2.0
#include "worker/script/process/process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <thread>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "worker/script/link/frames.h"
#include "worker/script/link/link_server.h"
#include "worker/script/process/hung_script.h"
#include "worker/script/process/launcher.h"
#include "worker/script/process/supervisor.h"

// The headers of glibc 2.28 predate this call.
#ifndef SYS_close_range
#define SYS_close_range 436
#endif

namespace gg {
namespace {

// For a script to read `stop`, before it gets SIGTERM.
constexpr absl::Duration kStopGrace = absl::Milliseconds(1500);
constexpr absl::Duration kSignalPoll = absl::Milliseconds(50);
// A supervisor signals the launcher and the worker one after the other.
constexpr absl::Duration kSignalSkew = absl::Seconds(1);
// Tells a script that the worker is ending. Programs ignore it by default.
constexpr int kWorkerEndsSignal = SIGURG;
constexpr char kScriptGpus[] = "CUDA_VISIBLE_DEVICES";
// In the child, after the three standard descriptors.
constexpr int kChildSocket = 3, kChildReport = 4, kChildControl = 5, kChildDescriptors = 6;

bool IsWorkersOwn(absl::string_view name) {
  if (name == "GOSSIPGRAD_LOCAL_RANK" || name == "GOSSIPGRAD_SITE") return false;
  constexpr absl::string_view kPrefixes[] = {
      "GOSSIPGRAD_",   "GG_",        "GRPC_",        "OMP_WAIT_POLICY",
      "OMP_PROC_BIND", "OMP_PLACES", "KMP_AFFINITY", "GOMP_CPU_AFFINITY"};
  return std::ranges::any_of(kPrefixes,
                             [&](absl::string_view own) { return absl::StartsWith(name, own); });
}

struct CommandLine {
  std::vector<std::string> words, environment;
};

CommandLine CommandLineOf(const ScriptLaunch& launch, const LinkServer& server,
                          const Variables& of_process) {
  std::map<std::string, std::string> variables = launch.environment;
  std::erase_if(variables, [](const auto& variable) { return IsWorkersOwn(variable.first); });
  variables.insert_or_assign("PYTHONUNBUFFERED", std::string("1"));
  variables.try_emplace("PYTHONFAULTHANDLER", "1");  // hung_script.h
  variables["OMP_NUM_THREADS"] = absl::StrCat(launch.threads);
  for (const auto& [name, value] : of_process) variables[name] = value;
  CommandLine line{launch.wrapper, {}};
  // The job's variables must not reach a wrapper: LD_PRELOAD would run code outside its sandbox.
  // Every user can list arguments, so env gets a secret under a harmless name, and expands that.
  std::string expanded = "--";
  for (const auto& [name, value] : launch.secrets) {
    const std::string carrier = launch.wrapper.empty() ? name : "GOSSIPGRAD_SECRET_" + name;
    variables[carrier] = value;
    absl::StrAppend(&expanded, " ", name, "=${", carrier, "}");
  }
  if (!launch.wrapper.empty())
    line.words.insert(line.words.end(),
                      {"/usr/bin/env", launch.secrets.empty() ? "--" : "-S" + expanded});
  for (const auto& [name, value] : launch.spec.env) {
    if (name == kScriptGpus && of_process.contains(name)) continue;  // this worker's share of them
    if (launch.wrapper.empty()) {
      variables[name] = value;
    } else {
      line.words.push_back(absl::StrCat(name, "=", value));
    }
  }
  variables["GOSSIPGRAD_FD"] = absl::StrCat(kChildSocket);
  variables["GOSSIPGRAD_LINK"] = server.address();
  line.words.insert(line.words.end(), launch.spec.command.begin(), launch.spec.command.end());
  for (const auto& [name, value] : variables) {
    line.environment.push_back(absl::StrCat(name, "=", value));
  }
  return line;
}

std::vector<char*> PointersTo(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

struct ExecFailure {
  enum class Step { kHide, kEnterDirectory, kExec } step = Step::kHide;
  int error = 0;
};

// Between fork and exec, so only async-signal-safe calls. `from[i]` becomes descriptor i.
[[noreturn]] void BecomeScript(std::array<int, kChildDescriptors> from, const ScriptLaunch& launch,
                               const PathHider& hider, char** words,
                               std::vector<std::vector<char*>>& environments) {
  const ScriptSpec& spec = launch.spec;
  const int64_t grace_ms = absl::ToInt64Milliseconds(launch.grace);
  for (int& fd : from) fd = fcntl(fd, F_DUPFD, kChildDescriptors);
  for (int fd = 0; fd < kChildDescriptors; ++fd) dup2(from[static_cast<size_t>(fd)], fd);
  fcntl(kChildReport, F_SETFD, FD_CLOEXEC);
  if (syscall(SYS_close_range, kChildDescriptors, ~0U, 0) != 0) {
    const int64_t end = std::min<int64_t>(sysconf(_SC_OPEN_MAX), 1 << 20);
    for (int fd = kChildDescriptors; fd < end; ++fd) close(fd);
  }
  ForkUnderSupervisor(kChildControl);
  for (int number = 1; number < NSIG; ++number) signal(number, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  ExecFailure failure;
  if (!hider.Apply()) {
    failure.step = ExecFailure::Step::kHide;
  } else if (!spec.directory.empty() && chdir(spec.directory.c_str()) != 0) {
    failure.step = ExecFailure::Step::kEnterDirectory;
  } else {
    failure.step = ExecFailure::Step::kExec;
    const auto processes = static_cast<int>(environments.size());
    const int rank =
        processes > 1 ? ForkGroup(processes, kChildDescriptors, spec.ddp, grace_ms) : 0;
    environ = environments[static_cast<size_t>(rank)].data();  // whose PATH counts
    execvp(words[0], words);
  }
  failure.error = errno;
  _exit(write(kChildReport, &failure, sizeof(failure)) < 0 ? 126 : 127);
}

class ChildScript final : public ScriptProcess {
 public:
  ChildScript(std::unique_ptr<Supervisor> supervisor, Descriptor socket,
              std::unique_ptr<ScriptOutput> output, std::unique_ptr<LinkServer> server,
              const ScriptLaunch& launch)
      : supervisor_(std::move(supervisor)),
        is_ddp_(launch.spec.ddp),
        grace_(launch.grace),
        socket_(std::move(socket)),
        output_(std::move(output)),
        server_(std::move(server)),
        worker_signal_(launch.worker_signal ? launch.worker_signal : [] { return WorkerSignal(); }),
        thread_([this, start = launch.on_thread_start] {
          if (start) start();
          while (serving_) {
            server_->Serve(kSignalPoll);
            AnnounceSignal();
          }
        }) {}
  ~ChildScript() override {
    if (!exit_.has_value()) EndGroup();
  }

  int socket() const override { return socket_.get(); }
  int pid() const override { return server_->joined_pid() > 0 ? server_->joined_pid() : pid_; }

  std::optional<ScriptExit> Exited(bool /*closed*/) override {
    if (exit_.has_value()) return exit_;
    const std::optional<int> status = supervisor_->Status();
    if (!status.has_value() || MayOutliveLauncher() || OutlivesShell(*status)) return std::nullopt;
    EndGroup();
    exit_ = ScriptExit{.last_error = output_->Finish()};
    if (WIFEXITED(*status)) {
      exit_->code = WEXITSTATUS(*status);
    } else {
      exit_->signal = WTERMSIG(*status);
    }
    return exit_;
  }

  bool is_restartable() const override { return true; }
  std::string Masked(const std::string& text) const override { return output_->mask().Apply(text); }

  void AbortHung() override {
    if (exit_.has_value()) return;
    AbortWithStacks(supervisor_->pid());
    EndGroup();
    exit_ = ScriptExit{.signal = SIGABRT, .last_error = output_->Finish()};
  }

  int supervisor_pid() const override { return exit_.has_value() ? 0 : supervisor_->pid(); }
  void SetDone(bool done) override { is_done_ = done; }

  void Terminate() override {
    if (exit_.has_value() || std::exchange(is_terminated_, true)) return;
    if (worker_signal_().number != SIGINT) SignalScript(SIGTERM);  // Else it has had that signal.
  }

  void Stop(absl::string_view reason) override {
    if (exit_.has_value() || is_terminated_)
      return;  // The caller of Terminate has given the grace.
    StopServing();
    AnnounceSignal();
    const absl::Time deadline = RealClock().Now() + grace_;
    const WorkerSignal signal = worker_signal_();
    // Only now: a script's own handler must not cut a handover short.
    if (signal.number == SIGTERM || is_ddp_) Terminate();
    SendScriptStop(socket(), reason);
    shutdown(socket(), SHUT_WR);  // which a script notices in the middle of a step
    const auto exited = [this] { return Exited(false).has_value(); };
    Within(kStopGrace, exited);
    // A script that has finished its training, or has read `stop`, may be saving.
    if (!is_done_ && HasUnreadFrames()) Terminate();
    if (signal.number != 0 && !exited()) SignalScript(kWorkerEndsSignal);  // wakes it, as below
    Within((signal.number != 0 ? signal.deadline : deadline) - RealClock().Now(), exited);
  }

 private:
  bool HasUnreadFrames() const {
    int bytes = 0;
    return ioctl(socket(), SIOCOUTQ, &bytes) != 0 || bytes > 0;
  }

  // SIGTERM ends a shell at once, while the program that it has started may still be saving.
  bool OutlivesShell(int status) const {
    const bool was_terminated =
        WIFSIGNALED(status) ? WTERMSIG(status) == SIGTERM : WEXITSTATUS(status) == 128 + SIGTERM;
    return is_ddp_ && is_terminated_ && was_terminated &&
           (kill(-pid_, 0) == 0 || server_->JoinedRuns());
  }

  static void Within(absl::Duration timeout, absl::FunctionRef<bool()> done) {
    const absl::Time deadline = RealClock().Now() + timeout;
    while (!done() && RealClock().Now() < deadline) poll(nullptr, 0, 5);
  }

  // Without the launcher, which may kill its child when it is signalled itself.
  void SignalScript(int signal) const {
    if (is_ddp_ && signal == SIGTERM) return TerminateAllButFilters(supervisor_->pid(), pid_);
    if (is_ddp_ || !server_->SignalJoined(signal)) kill(-pid_, signal);
  }

  void AnnounceSignal() {
    const int number = worker_signal_().number;
    if (number == 0 || std::exchange(announced_, true)) return;
    SignalScript(kWorkerEndsSignal);
    if (number != SIGINT) return;
    // A signal that follows another closely may go to any thread, and Python then handles it only
    // when its main thread wakes up. The pauses avoid that, and the last signal wakes that thread.
    for (const int next : {SIGINT, kWorkerEndsSignal}) {
      poll(nullptr, 0, static_cast<int>(absl::ToInt64Milliseconds(kSignalPoll)));
      SignalScript(next);
    }
  }

  // The command has ended. If the worker is ending too, the script still has a checkpoint to give.
  bool MayOutliveLauncher() {
    const absl::Time now = RealClock().Now();
    launcher_ended_ = std::min(launcher_ended_, now);
    return server_->JoinedRuns() &&
           now < std::max(launcher_ended_ + kSignalSkew, worker_signal_().deadline);
  }

  void StopServing() {
    if (serving_.exchange(false)) thread_.join();
  }

  void EndGroup() {
    StopServing();
    server_->SignalJoined(SIGKILL);  // a container runtime may have started it
    supervisor_->EndAll();
  }

  const std::unique_ptr<Supervisor> supervisor_;
  const pid_t pid_ = supervisor_->script();
  const bool is_ddp_;  // all its processes get the signals, as under torchrun
  const absl::Duration grace_;
  const Descriptor socket_;
  const std::unique_ptr<ScriptOutput> output_;
  const std::unique_ptr<LinkServer> server_;
  const std::function<WorkerSignal()> worker_signal_;
  std::optional<ScriptExit> exit_;
  bool is_done_ = false;
  bool is_terminated_ = false;
  absl::Time launcher_ended_ = absl::InfiniteFuture();
  bool announced_ = false;  // belongs to thread_ while that runs
  std::atomic<bool> serving_ = true;
  std::thread thread_;
};

struct Ends {
  Descriptor worker, script;
};

bool OpenEnds(Ends& ends, bool both_ways) {
  int fds[2] = {-1, -1};
  const int result =
      both_ways ? socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) : pipe2(fds, O_CLOEXEC);
  ends = {Descriptor(fds[0]), Descriptor(fds[1])};
  return result == 0;
}

}  // namespace

absl::StatusOr<std::unique_ptr<ScriptProcess>> StartScript(const ScriptLaunch& launch) {
  const auto refused = [] {
    return absl::ResourceExhaustedError(
        absl::StrCat("cannot start the script: ", std::strerror(errno)));
  };
  const Descriptor input(open("/dev/null", O_RDONLY | O_CLOEXEC));
  Descriptor wake(eventfd(0, EFD_CLOEXEC));
  Ends link, out, err, report, control;
  const bool opened = input.get() >= 0 && wake.get() >= 0 && OpenEnds(link, true) &&
                      OpenEnds(out, false) && OpenEnds(err, false) && OpenEnds(report, false) &&
                      OpenEnds(control, true);
  std::unique_ptr<LinkServer> server = opened ? LinkServer::Make(link.script.get()) : nullptr;
  if (server == nullptr) return refused();
  Variables environment = launch.environment;
  if (const auto gpus = launch.spec.env.find(kScriptGpus); gpus != launch.spec.env.end())
    environment[kScriptGpus] = gpus->second;
  GG_ASSIGN_OR_RETURN(const std::vector<Variables> group,
                      GroupVariables(static_cast<int>(launch.spec.processes), launch.threads,
                                     environment, launch.world));
  std::vector<CommandLine> lines(group.size());
  std::vector<std::vector<char*>> environments(group.size());
  for (size_t rank = 0; rank < group.size(); ++rank) {
    lines[rank] = CommandLineOf(launch, *server, group[rank]);
    environments[rank] = PointersTo(lines[rank].environment);
  }
  CommandLine& line = lines.front();
  std::vector<char*> words = PointersTo(line.words);
  const PathHider hider(launch.hidden);
  const pid_t pid = fork();
  if (pid < 0) return refused();
  if (pid == 0) {
    BecomeScript({input.get(), out.script.get(), err.script.get(), link.script.get(),
                  report.script.get(), control.script.get()},
                 launch, hider, words.data(), environments);
  }
  report.script.Close();
  control.script.Close();
  auto supervisor = std::make_unique<Supervisor>(pid, std::move(control.worker));
  if (supervisor->script() <= 0)
    return absl::ResourceExhaustedError("cannot start the script: the system refuses a process");
  ExecFailure failure;
  while (read(report.worker.get(), &failure, sizeof(failure)) < 0 && errno == EINTR) {
  }
  Variables masked = SecretsOfWorker(launch.environment);
  for (const auto& [name, value] : launch.secrets) masked[name] = value;
  auto script = std::make_unique<ChildScript>(
      std::move(supervisor), std::move(link.worker),
      std::make_unique<ScriptOutput>(std::move(out.worker), std::move(err.worker), std::move(wake),
                                     launch.sink, SecretMask(masked), launch.on_thread_start),
      std::move(server), launch);
  if (failure.error == 0) return script;
  if (failure.step == ExecFailure::Step::kHide) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "cannot hide the worker's keys from the script: ", std::strerror(failure.error)));
  }
  const std::string what =
      failure.step == ExecFailure::Step::kEnterDirectory
          ? absl::StrCat("spec.script.directory: cannot enter ", launch.spec.directory)
          : absl::StrCat(launch.wrapper.empty() ? "spec.script.command" : "--script-wrapper",
                         ": cannot run ", line.words.front());
  return WithCause(absl::InvalidArgumentError(
                       absl::StrCat(what, " on this worker: ", std::strerror(failure.error),
                                    "; it must be there on every worker")),
                   ErrorCause::kScript);
}

}  // namespace gg
