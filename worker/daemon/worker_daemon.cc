// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/worker_daemon.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <functional>
#include <optional>
#include <utility>

#include <filesystem>
#include <tuple>
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/schedule/sites.h"
#include "core/status.h"
#include "kernels/device.h"
#include "platform/cache_folder.h"
#include "platform/host.h"
#include "platform/network.h"
#include "rdma/load_verbs.h"
#include "security/grpc/tls.h"
#include "security/view_keyring.h"
#include "telemetry/build_version.h"
#include "telemetry/grpc/grpc_log.h"
#include "telemetry/http_server.h"
#include "telemetry/log_memory.h"
#include "telemetry/logging.h"
#include "telemetry/port_file.h"
#include "telemetry/prometheus_sink.h"
#include "worker/control/agent.h"
#include "worker/daemon/environment.h"
#include "worker/daemon/hidden_keys.h"
#include "worker/daemon/job_hold.h"
#include "worker/daemon/link_reports.h"
#include "worker/daemon/log_reader.h"
#include "worker/daemon/log_shipper.h"
#include "worker/daemon/own_address.h"
#include "worker/daemon/peer_probe.h"
#include "worker/daemon/rdma_start.h"
#include "worker/daemon/run_console.h"
#include "worker/daemon/worker_transfers.h"
#include "worker/daemon/workloads.h"
#include "worker/job/gpu_watch.h"
#include "worker/job/job_runner.h"
#include "worker/job/saved_model.h"
#include "worker/script/process/attached_script.h"
#include "worker/transport/grpc/address.h"
#include "worker/transport/grpc/grpc_transport.h"

namespace gg {
namespace {

// Together below the three seconds that a supervisor is promised.
constexpr absl::Duration kGoodBye = absl::Milliseconds(500);
constexpr absl::Duration kJobEnd = absl::Milliseconds(2000);

// Of the grace period, at its end: for killing a script that has not exited.
constexpr absl::Duration kScriptKill = absl::Milliseconds(500);

// Of the grace period; the rest is for saving the model if the handover has not succeeded.
constexpr double kHandoverShare = 2.0 / 3;

// Some thousand lines, for `ggctl logs`.
constexpr size_t kKeptLogBytes = 1 << 20;

// Who comes into a new view of a job first is not turned away by those who are still in a step: how long it waits is its own affair.
constexpr absl::Duration kJoinGrace = absl::Hours(1);

constexpr absl::Duration kAddressPoll = absl::Seconds(2);

int ExitCodeOfRefusal(const absl::Status& why) {
  switch (why.code()) {
    case absl::StatusCode::kUnavailable:
      return kExitNoCoordinator;
    case absl::StatusCode::kPermissionDenied:
    case absl::StatusCode::kUnauthenticated:
      return kExitPermission;
    default:
      return kExitBadConfig;
  }
}

class Daemon final : public WorkerDaemon, private ControlHandler {
 public:
  explicit Daemon(const WorkerFlags& flags)
      : flags_(flags), metrics_(PrometheusSink::Make(MetricSide::kWorker, flags.worker_id)) {
    LoggerOptions options;
    options.component = "gg-worker";
    options.format = flags.log_format;
    options.level = flags.log_level;
    options.metrics = metrics_.get();
    options.keep = [this](LogLevel level, absl::string_view message, LogFields fields) {
      shipper_.Add(last_lines_.Keep(level, message, fields));
    };
    if (flags.exits_with_job()) {
      auto console = std::make_unique<RunConsole>(std::move(options));
      console_ = console.get();
      log_ = std::move(console);
    } else {
      log_ = MakeLogger(std::move(options));
    }
    grpc_log_ = GrpcLog::RouteTo(*log_);
    gpu_ = std::make_unique<GpuWatch>(*metrics_, *log_);
  }

  ~Daemon() override {
    http_ = nullptr;  // no more questions
    std::unique_ptr<Agent> agent;
    {
      MutexLock lock(&agent_mu_);
      agent = std::move(agent_);
    }
    agent = nullptr;   // no more orders
    probe_ = nullptr;  // no more answers
    placement_probe_ = nullptr;
    log_reader_ = nullptr;
    runner_ = nullptr;  // no more work
    transfers_ = nullptr;
    attached_ = nullptr;
  }

  absl::Status Open(int& exit_code) {
    if (!flags_.tls.empty()) {
      const auto on_unsound = [this](const absl::Status& why) { log_->Warning(why.message()); };
      absl::StatusOr<std::shared_ptr<const Tls>> tls =
          Tls::Open(flags_.tls, {Role::kWorker}, on_unsound);
      if (!tls.ok()) {
        exit_code = kExitPermission;
        return Annotate(tls.status(), "--tls");
      }
      tls_ = *std::move(tls);
      // Without one, its views have pair keys.
      if (auto key = SigningKey::Generate(); key.ok()) signing_key_ = *std::move(key);
    }
    const HiddenPaths hidden_keys = KeysToHide(flags_, *log_);
    const std::string choices_file = ChoicesFile();
    auto device =
        MakeDevice(flags_.device, {.threads = flags_.threads, .choices_file = choices_file});
    if (!device.ok()) {
      exit_code =
          device.status().code() == absl::StatusCode::kUnavailable ? kExitNoDevice : kExitBadConfig;
      return Annotate(device.status(), "--device");
    }
    const std::string device_name((*device)->name());
    absl::Status opened = OpenListeners();
    if (!opened.ok()) {
      exit_code = opened.code() == absl::StatusCode::kUnavailable ? kExitTemporary : kExitBadConfig;
      return opened;
    }
    if (flags_.script_fd >= 0) {
      auto attached = AttachedScript::Make(flags_.script_fd, [this](std::string reason) {
        RequestExit(kExitTemporary, std::move(reason));
      });
      if (!attached.ok()) {
        exit_code = kExitBadConfig;
        return Annotate(attached.status(), "--script-fd");
      }
      attached_ = *std::move(attached);
    }

    JobParts parts;
    parts.worker_id = flags_.worker_id;
    parts.files = flags_.job_files;
    parts.data_urls = flags_.data_urls;
    parts.cache_dir = flags_.cache_folder;
    parts.hands_over = !flags_.no_handover;
    saved_models_ = SavedModelsRoot(flags_.job_files, flags_.cache_folder);
    parts.saved_models = saved_models_;
    if (std::error_code none; !saved_models_.empty())
      parts.job_directories = std::filesystem::absolute(saved_models_, none)
                                  .replace_filename("jobs")
                                  .lexically_normal();
    const auto send = [this](gossipgrad::v1::WorkerMessage message) { Send(std::move(message)); };
    transfers_ = std::make_unique<WorkerTransfers>(WorkerTransfers::Options{
        {.coordinator = flags_.coordinator,
         .tls = tls_,
         .timeout = std::max(FileClientOptions().timeout, flags_.coordinator_timeout)},
        parts.job_directories,
        flags_.job_files,
        flags_.data_urls,
        log_.get(),
        send,
        /*is_rented=*/flags_.ephemeral});
    parts.transfers = transfers_.get();
    parts.compute.device_name = flags_.device;
    parts.compute.device = *std::move(device);
    parts.compute.threads = flags_.threads;
    parts.compute.choices_file = choices_file;
    parts.compute.placement = flags_.placement;
    const ScriptHost scripts{.allowed = flags_.allow_scripts,
                             .wrapper = flags_.script_wrapper,
                             .environment = ScriptEnvironment(),
                             .attached = attached_.get(),
                             .worker_signal = [this] { return Signal(); },
                             .host = flags_.advertise_host.empty()
                                         ? ParseHostPort(flags_.listen)->host
                                         : flags_.advertise_host,
                             .transfers = transfers_.get(),
                             .grace = flags_.grace,
                             .has_tls = tls_ != nullptr,
                             .on_site = std::bind_front(&LinkReports::OnSite, &links_),
                             .hidden = hidden_keys};
    parts.make_workload = std::bind_front(MakeWorkloadOn, scripts);
    parts.run_ddp = std::bind_front(RunDdpOn, scripts);
    parts.interrupted = [this](const absl::Status& why) {
      transfers_->OnInterrupted();
      if (attached_ != nullptr) attached_->Dismiss(std::string(why.message()));
    };
    parts.taken = [this](const gossipgrad::v1::Assign& assign) {
      hold_.Begin(assign);
      links_.Begin(assign);
    };
    parts.released = [this](uint64_t view) {
      shipper_.Flush();
      transfers_->AfterUploads([this, view] { hold_.End(view); });
    };
    parts.transports = {.plain = transport_.get(), .rdma = rdma_.transport.get()};
    parts.metrics = metrics_.get();
    parts.gpu = gpu_.get();
    parts.log = log_.get();
    parts.log_samples = flags_.log_level == LogLevel::kDebug;
    parts.clock = &RealClock();
    parts.send = [this](gossipgrad::v1::WorkerMessage message) {
      if (message.has_progress()) OnProgress(*message.mutable_progress());
      if (message.has_prepared()) transfers_->OnPrepared(message.prepared());
      if (message.has_finished() || message.has_failed()) shipper_.Flush();
      if (message.has_failed() && console_ != nullptr) return SendFailureOfRun(std::move(message));
      Send(std::move(message));
    };
    parts.jobs = flags_.jobs;
    parts.done = [this] { RequestExit(0, absl::StrCat("--jobs ", flags_.jobs, " are done")); };
    runner_ = std::make_unique<JobRunner>(std::move(parts));
    probe_ = std::make_unique<PeerProbe>(transport_->local_address(), tls_, send,
                                         [this] { return hold_.job_id().empty(); });
    placement_probe_ = std::make_unique<PeerProbe>(transport_->local_address(), tls_, send);
    log_reader_ = std::make_unique<LogReader>(
        last_lines_, LogReader::Stream{send, [this] { return Sending(); }});

    if (!flags_.port_file.empty()) {
      const absl::Status written =
          WritePortFile(flags_.port_file,
                        {{"http", http_->address()}, {"transport", transport_->local_address()}});
      if (!written.ok()) {
        exit_code = kExitBadConfig;
        return written;
      }
    }
    metrics_->Set(GaugeId::kWorkerInfo, 1,
                  {SoftwareVersion(), device_name, transport_->name(), host_});
    log_->Info("worker starts", {{"worker", flags_.worker_id},
                                 {"version", std::string(SoftwareVersion())},
                                 {"pid", absl::StrCat(getpid())},
                                 {"device", device_name},
                                 {"threads", absl::StrCat(flags_.threads)},
                                 {"cpus", flags_.placement.cpus_text},
                                 {"memory", flags_.placement.memory_text},
                                 {"transport", transport_->local_address()},
                                 {"rdma", rdma_.text},
                                 {"http", http_->address()},
                                 {"coordinator", flags_.coordinator}});
    if (!flags_.fail_points.empty()) {
      log_->Warning("fault injection is enabled", {{"fail_points", flags_.fail_points}});
    }
    StartAgent(device_name);
    return absl::OkStatus();
  }

  int Run() override {
    std::string reason;
    int code = 0;
    std::tie(code, reason) = AwaitExit();
    const bool run_fails = console_ != nullptr && code != 0 && code < kExitSignal;
    log_->Log(run_fails ? LogLevel::kError : LogLevel::kInfo, "worker ends",
              {{"reason", reason}, {"exit_code", absl::StrCat(code)}});
    const absl::Time begin = RealClock().Now();
    const bool stops_ddp = attached_ == nullptr && hold_.DepartFromDdpJob(reason);
    bool has_departed = stops_ddp;
    if (code == kExitSignal + SIGTERM) {
      runner_->orders().HandOver(begin + kHandoverShare * flags_.grace,
                                 [&](const std::string& job_id) {
                                   gossipgrad::v1::WorkerMessage message;
                                   message.mutable_departing()->set_job_id(job_id);
                                   message.mutable_departing()->set_reason(reason);
                                   has_departed = true;
                                   Send(std::move(message));
                                 });
    }
    // A job that is kept is written first, and the coordinator told of that; else nobody need wait for our last step.
    const bool keeps = runner_->orders().keeps_state() || stops_ddp;
    // The stream also stays for the last lines of a script, if the job no longer counts on it.
    const bool stays = keeps || (has_departed && flags_.allow_scripts);
    const absl::Time now = RealClock().Now();
    shipper_.Flush();
    if (!stays) agent_->Leave(reason, now + kGoodBye);
    // Stopping a script may take a while, and its weights may still have to be uploaded.
    const absl::Time deadline =
        keeps || console_ != nullptr ? begin + flags_.grace : now + kGoodBye + kJobEnd;
    const bool ended =
        runner_->Shutdown(reason, std::max(deadline, Signal().deadline + kScriptKill));
    // The next writer takes the script's files as soon as this worker has left.
    if (stays) transfers_->AwaitScriptFiles(begin + kHandoverShare * flags_.grace);
    if (stays) shipper_.Flush();
    if (stays) agent_->Leave(reason, RealClock().Now() + kGoodBye);
    if (!ended) {
      log_->Warning("the job did not stop in time: exiting anyway");
      std::_Exit(code);
    }
    transfers_->AwaitUploads(begin + flags_.grace);
    if (attached_ != nullptr && code != 0) attached_->Dismiss(reason);
    return code;
  }

  void RequestExit(int code, std::string reason) override {
    MutexLock lock(&monitor_.mu);
    successor_.reset();
    if (exit_.has_value()) return;
    exit_.emplace(code, std::move(reason));
    const int number = code - kExitSignal;
    if (flags_.allow_scripts && flags_.script_fd < 0 && (number == SIGTERM || number == SIGINT)) {
      signal_ = {number, RealClock().Now() + flags_.grace - kScriptKill};
    }
    monitor_.changed.NotifyAll();
  }

  std::optional<WorkerFlags> Successor() override {
    MutexLock lock(&monitor_.mu);
    return successor_;
  }

 private:
  std::pair<int, std::string> AwaitExit() {
    for (const AddressWatch watch(flags_);;) {
      if (std::optional<WorkerFlags> moved = watch.Moved()) Move(*std::move(moved));
      ExitIfIdle();
      transfers_->Maintain();
      MutexLock lock(&monitor_.mu);
      if (RealClock().Await(
              monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return exit_.has_value(); },
              RealClock().Now() + kAddressPoll))
        return *exit_;
    }
  }

  void ExitIfIdle() {
    const absl::Duration limit = absl::Seconds(flags_.idle_seconds);
    if (flags_.idle_seconds > 0 && runner_->orders().IdleTime() >= limit && !transfers_->IsBusy())
      RequestExit(flags_.exits_with_job() ? kExitTemporary : 0,
                  absl::StrCat("it has had no job for ", absl::FormatDuration(limit)));
  }

  // Views hold the old address, so the worker leaves as for a restart, and joins again.
  void Move(WorkerFlags next) {
    const std::string host = ParseHostPort(next.listen)->host;
    if (next.advertise_port == 0)
      next.listen = JoinHostPort(host, ParseGrpcAddress(transport_->local_address())->port);
    MutexLock lock(&monitor_.mu);
    if (exit_.has_value() || attached_ != nullptr) return;  // that script cannot start again
    exit_.emplace(kExitSignal + SIGTERM,
                  absl::StrCat("it registers again at its new address ",
                               next.advertise_host.empty() ? host : next.advertise_host));
    successor_ = std::move(next);
    monitor_.changed.NotifyAll();
  }

  WorkerSignal Signal() {
    MutexLock lock(&monitor_.mu);
    return signal_;
  }

  // A worker without a cache is slower to start, and no reason not to.
  std::string ChoicesFile() const {
    if (flags_.cache_folder.empty()) return "";
    const absl::Status made = MakeCacheFolder(flags_.cache_folder);
    if (made.ok()) return absl::StrCat(flags_.cache_folder, "/kernels.tsv");
    log_->Warning("kernel autotuning results are not cached between runs",
                  {{"reason", std::string(made.message())}, {"flag", "--cache-dir"}});
    return "";
  }

  absl::Status OpenListeners() {
    GrpcTransportOptions options;
    options.base.join_grace = kJoinGrace;
    options.listen = flags_.listen;
    options.advertise_host = flags_.advertise_host;
    options.shared_memory = flags_.shared_memory;
    options.connections = flags_.connections;
    options.tls = tls_;
    options.keyring = keyring_;
    options.on_path = std::bind_front(&LinkReports::OnPath, &links_);
    options.advertise_port = flags_.advertise_port;
    auto transport = MakeGrpcTransport(options);
    for (int spare = 1; absl::IsUnavailable(transport.status()) && spare <= flags_.spare_ports;
         ++spare) {
      const HostPort first = *ParseHostPort(flags_.listen);
      options.listen = JoinHostPort(first.host, first.port + spare);
      transport = MakeGrpcTransport(options);
    }
    GG_ASSIGN_OR_RETURN(transport_, std::move(transport));
    OpenRdma();
    HttpServerOptions http;
    http.listen = flags_.http_listen;
    http.public_metrics = tls_ == nullptr || flags_.public_metrics;
    http.metrics = [this] {
      RefreshMetrics();
      return metrics_->Text();
    };
    http.live = [] { return absl::OkStatus(); };
    http.ready = [this] { return Ready(); };
    GG_ASSIGN_OR_RETURN(http_, StartHttpServer(std::move(http)));
    return absl::OkStatus();
  }

  void OpenRdma() {
    if (flags_.rdma.port == "off") {
      rdma_.address = rdma_.text = "none: gg-worker --rdma off";
      return;
    }
    VerbsTransportOptions options;
    options.changed = [this](const PairChange& change) { runner_->PairChanged(change); };
    options.not_registered = [this](const absl::Status& why) {
      log_->Warning("RDMA messages need an extra copy, which costs time",
                    {{"reason", std::string(why.message())}});
    };
    options.gpu_reached = [this](const std::string& card, const rdma::GpuReach& reach) {
      log_->Info("messages of the GPU over RDMA", {{"card", card}, {"way", rdma::TextOf(reach)}});
    };
    options.request_failed = [this](rdma::WorkStatus status) {
      metrics_->Add(CounterId::kRdmaErrors, 1, rdma::WordsOf(status));
    };
    rdma_ = StartRdma(rdma::OpenVerbsLibrary(rdma::kVerbsLibrary), rdma::RaiseMemlock(),
                      *transport_, flags_.rdma, std::move(options));
    if (rdma_.surprising)
      log_->Warning("no RDMA: `ggctl doctor rdma` says more", {{"reason", rdma_.text}});
    if (!rdma_.unmatched.empty()) log_->Warning("--rdma: " + rdma_.unmatched);
  }

  void StartAgent(const std::string& device_name) {
    AgentOptions options;
    options.coordinator = flags_.coordinator;
    options.tls = tls_;
    options.timeout = flags_.coordinator_timeout;
    options.saved_jobs = [this] { return SavedJobs(saved_models_); };
    options.held_job = [this] { return hold_.job_id(); };
    options.metrics_report = [this] {
      RefreshMetrics();
      return metrics_->Report();
    };
    auto& hello = options.registration;
    hello.set_awaits_ready(true);
    hello.set_bound_job(flags_.job);
    hello.set_exits_with_job(flags_.exits_with_job());
    hello.set_finds_address(flags_.finds_address && attached_ == nullptr);
    for (const InterfaceAddress& own : InterfaceAddresses()) {
      if (!own.link_local) hello.add_local_addresses(own.address);
    }
    if (signing_key_.has_value()) hello.set_public_key(signing_key_->public_key());
    hello.set_runs_scripts(flags_.allow_scripts);
    hello.set_software_version(std::string(SoftwareVersion()));
    hello.set_worker_id(flags_.worker_id);
    hello.set_incarnation(static_cast<uint64_t>(absl::ToUnixNanos(RealClock().Now())));
    hello.set_host(host_);
    hello.set_pid(getpid());
    hello.set_address(transport_->local_address());
    hello.set_transport(std::string(transport_->name()));
    hello.set_rdma(rdma_.address);
    hello.set_device(device_name);
    hello.set_cpu_threads(flags_.threads);
    hello.mutable_topology()->insert(flags_.topology.begin(), flags_.topology.end());
    // The first orders may come before this is done: Send() waits for it.
    MutexLock lock(&agent_mu_);
    agent_ = Agent::Start(std::move(options), *this, RealClock(), *metrics_);
  }

  void Send(gossipgrad::v1::WorkerMessage message) {
    MutexLock lock(&agent_mu_);
    if (agent_ != nullptr) agent_->Send(std::move(message));
  }

  void OnProgress(gossipgrad::v1::Progress& progress) {
    transfers_->Observe(progress);
    if (auto incident = links_.AddTo(progress); incident.has_value()) Send(*std::move(incident));
  }

  std::map<std::string, std::string> ScriptEnvironment() const {
    std::map<std::string, std::string> variables = EnvironmentVariables();
    if (const auto site = flags_.topology.find(kSiteLabel); site != flags_.topology.end())
      variables["GOSSIPGRAD_SITE"] = site->second;
    return variables;
  }

  void SendFailureOfRun(gossipgrad::v1::WorkerMessage message) {
    const bool is_broken = message.failed().cause() == std::to_underlying(FailureCause::kWorker);
    message.mutable_failed()->set_traceback(console_->TakeTraceback());
    Send(std::move(message));
    if (is_broken) RequestExit(kExitTemporary, "its device or process is broken: replace it");
  }

  void RefreshMetrics() {
    if (tls_ != nullptr) {
      metrics_->Set(GaugeId::kCertificateTimeLeft, tls_->SecondsLeft(), tls_->name());
      metrics_->Set(GaugeId::kConfigReloaded, tls_->FilesAreSound() ? 1 : 0, "tls");
    }
    gpu_->Update();
  }

  bool Sending() {
    MutexLock lock(&agent_mu_);
    return agent_ != nullptr && agent_->sending();
  }

  absl::Status Ready() {
    MutexLock lock(&agent_mu_);
    if (agent_ == nullptr || !agent_->connected()) {
      return absl::UnavailableError(
          absl::StrCat("not registered with coordinator ", flags_.coordinator));
    }
    return ready_ ? absl::OkStatus()
                  : absl::UnavailableError("a running job is still replacing a worker");
  }

  // Before anybody joins the view.
  void LearnKeys(const std::string& job_id, const gossipgrad::v1::View& view) {
    ViewSecrets secrets{.keys = view.key(), .identities = {}};
    for (const auto& member : view.members()) secrets.identities.push_back(member.identity());
    if (signing_key_.has_value() && !view.ticket().empty()) {
      secrets.ticket = ViewTicket{*signing_key_, view.ticket(), view.issuer()};
    }
    keyring_->Learn(job_id, view.number(), std::move(secrets));
  }

  // ControlHandler
  void OnRegistered(const gossipgrad::v1::Registered& registered) override {
    log_->Info("registered", {{"coordinator", flags_.coordinator},
                              {"coordinator_id", registered.coordinator_id()},
                              {"lease_seconds", absl::StrCat(registered.lease_seconds())}});
    runner_->orders().Registered(
        absl::Seconds(std::clamp(registered.lease_seconds(), 0.1, 3600.0)));
    shipper_.SetConnected(true);
    hold_.RepeatDeparture();
    for (const std::string& id : registered.ended_jobs()) DeleteSavedModel(saved_models_, id);
  }
  void OnReady() override { ready_ = true; }
  void OnAssign(const gossipgrad::v1::Assign& assign) override {
    LearnKeys(assign.job_id(), assign.view());
    shipper_.Begin(assign);
    runner_->orders().Assign(assign);
  }
  void OnBegin(const gossipgrad::v1::Begin& begin) override { runner_->orders().Begin(begin); }
  void OnNewView(const gossipgrad::v1::NewView& order) override {
    LearnKeys(order.job_id(), order.view());
    runner_->orders().NewView(order);
  }
  void OnWriteModel(const gossipgrad::v1::WriteModel& order) override {
    runner_->orders().WriteModel(order);
  }
  void OnCheckpointTaken(const gossipgrad::v1::CheckpointTaken& taken) override {
    runner_->orders().CheckpointTaken(taken);
  }
  void OnStop(const gossipgrad::v1::Stop& stop) override {
    runner_->orders().Stop(stop);
    if (!stop.has_outcome() || console_ == nullptr) return;
    RunResult result = ResultOfRun(flags_.job, stop);
    console_->ShowTraceback(stop.traceback());
    RequestExit(result.exit_code, std::move(result.text));
  }
  void OnProbe(const gossipgrad::v1::Probe& probe) override {
    (probe.peers().empty() ? probe_ : placement_probe_)->Take(probe);
  }
  void OnFindCheckpoint(const gossipgrad::v1::FindCheckpoint& order) override {
    transfers_->Find(order);
  }
  void OnAnnounce(const gossipgrad::v1::Announce& order) override {
    WorkerFlags next = flags_;
    next.advertise_host = order.host();
    Move(std::move(next));
  }
  void OnReadLog(const gossipgrad::v1::ReadLog& order) override { log_reader_->Take(order); }
  void OnDisconnected(const absl::Status& why) override {
    runner_->orders().Disconnected();
    log_reader_->ForgetAll();
    shipper_.SetConnected(false);
    log_->Warning("control stream broke, trying again", {{"reason", std::string(why.message())}});
  }
  void OnGivenUp(const absl::Status& why) override {
    log_->Error("no coordinator", {{"reason", std::string(why.message())}});
    RequestExit(ExitCodeOfRefusal(why), std::string(why.message()));
  }

  // In order of construction.
  const WorkerFlags flags_;
  const std::string host_ = HostName();
  std::unique_ptr<PrometheusSink> metrics_;
  LogMemory last_lines_{kKeptLogBytes};
  Mutex agent_mu_;
  std::unique_ptr<Agent> agent_;  // set once, under agent_mu_
  LogShipper shipper_{{std::bind_front(&Daemon::Send, this), [this] { return Sending(); }}};
  JobHold hold_{std::bind_front(&Daemon::Send, this)};
  std::unique_ptr<Logger> log_;
  RunConsole* console_ = nullptr;  // log_, if the worker exits with its job
  std::unique_ptr<GrpcLog> grpc_log_;
  std::unique_ptr<GpuWatch> gpu_;
  std::shared_ptr<const Tls> tls_;         // null: connections are not secured
  std::optional<SigningKey> signing_key_;  // for tickets
  const std::shared_ptr<ViewKeyring> keyring_ = std::make_shared<ViewKeyring>();
  LinkReports links_;
  std::unique_ptr<Transport> transport_;
  WorkerRdma rdma_;
  std::string saved_models_;                  // constant once the agent runs
  std::atomic<bool> ready_ = false;           // stays true
  std::unique_ptr<AttachedScript> attached_;  // null without --script-fd
  std::unique_ptr<WorkerTransfers> transfers_;
  std::unique_ptr<JobRunner> runner_;
  std::unique_ptr<PeerProbe> probe_, placement_probe_;  // a new order ends the last of each
  std::unique_ptr<LogReader> log_reader_;
  std::unique_ptr<HttpServer> http_;

  Monitor monitor_;
  std::optional<std::pair<int, std::string>> exit_ ABSL_GUARDED_BY(monitor_.mu);
  std::optional<WorkerFlags> successor_ ABSL_GUARDED_BY(monitor_.mu);
  WorkerSignal signal_ ABSL_GUARDED_BY(monitor_.mu);  // only where this worker starts scripts
};

}  // namespace

absl::StatusOr<std::unique_ptr<WorkerDaemon>> WorkerDaemon::Start(const WorkerFlags& flags,
                                                                  int& exit_code) {
  auto daemon = std::make_unique<Daemon>(flags);
  GG_RETURN_IF_ERROR(daemon->Open(exit_code));
  return daemon;
}

}  // namespace gg
