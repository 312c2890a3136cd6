// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/server.h"

#include <grpcpp/ext/channelz_service_plugin.h>
#include <grpcpp/ext/proto_server_reflection_plugin.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/health_check_service_interface.h>

#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/service/file_service.h"
#include "coordinator/service/grpc_metrics.h"
#include "coordinator/service/job_service.h"
#include "coordinator/service/join_service.h"
#include "coordinator/service/local_view.h"
#include "coordinator/service/worker_stream.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr int kMaxMessageBytes = 4 << 20;  // a job specification is a few KB
constexpr int kStreamsPerConnection = 1024;
constexpr size_t kMaxBufferedBytes = 1 << 30;  // of all connections together
constexpr int kHandshakeMs = 10'000;           // a connection that does not say who it is ends then
constexpr int kIdleMs = 300'000;               // one without a call, then
constexpr int kFirstReadBytes = 512;

// The serving status that the health service shows; the loop thread may speak before the server is
// there.
class HealthBoard {
 public:
  void Attach(grpc::HealthCheckServiceInterface* health) {
    MutexLock lock(&mu_);
    health_ = health;
    Show();
  }
  void Set(bool ready) {
    MutexLock lock(&mu_);
    ready_ = ready;
    Show();
  }

 private:
  void Show() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (health_ != nullptr) health_->SetServingStatus("ready", ready_);
  }
  Mutex mu_;
  grpc::HealthCheckServiceInterface* health_ ABSL_GUARDED_BY(mu_) = nullptr;
  bool ready_ ABSL_GUARDED_BY(mu_) = false;
};

// What one who connects, known or not, can make this process hold.
void LimitCallers(grpc::ServerBuilder* builder) {
  builder->SetMaxReceiveMessageSize(kMaxMessageBytes);
  builder->SetResourceQuota(grpc::ResourceQuota("coordinator").Resize(kMaxBufferedBytes));
  builder->AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, kStreamsPerConnection);
  builder->AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, kHandshakeMs);
  builder->AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kIdleMs);
  // Callers send little, and probing their bandwidth would cost a ping for each report.
  builder->AddChannelArgument(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  // Every connection holds a buffer for reading, which grows with the traffic. TLS records keep
  // their size: with smaller ones, gRPC appends garbage to a write that is a whole number of them.
  builder->AddChannelArgument(GRPC_ARG_TCP_READ_CHUNK_SIZE, kFirstReadBytes);
}

class Server final : public CoordinatorServer {
 public:
  Server(ServerOptions options, std::unique_ptr<JobStore> store, Clock* clock, MetricSink* metrics)
      : listen_(options.listen),
        loop_(WithHealth(std::move(options.loop)), std::move(store), clock, metrics),
        probes_(&loop_),
        logs_(&loop_),
        jobs_(&loop_, &probes_, &logs_, options.software_version, !options.ca_directory.empty()),
        workers_(&loop_, &probes_, &logs_),
        files_(&loop_, options.ca_directory),
        joins_({options.ca_directory, [this] { return advertised_address(); }, loop_.options().log,
                &loop_}),
        advertised_(options.advertised),
        tls_(options.tls),
        credentials_(tls_ == nullptr ? grpc::InsecureServerCredentials()
                                     : tls_->ForServer(WithRevocations(options.gate))),
        clock_(clock),
        metrics_(metrics) {}

  ~Server() override { Shutdown(absl::Seconds(1)); }

  absl::Status Start() {
    GG_RETURN_IF_ERROR(loop_.Start());
    files_.Start();
    grpc::EnableDefaultHealthCheckService(true);
    grpc::reflection::InitProtoReflectionServerBuilderPlugin();
    grpc::channelz::experimental::InitChannelzService();
    grpc::ServerBuilder builder;
    int port = 0;
    builder.AddListeningPort(listen_, credentials_, &port);
    builder.RegisterService(&jobs_);
    builder.RegisterService(&workers_);
    builder.RegisterService(&files_);
    builder.RegisterService(&joins_);
    CountRpcs(&builder, metrics_, clock_);
    LimitCallers(&builder);
    // A second coordinator on the same port must fail, not share its connections.
    builder.AddChannelArgument(GRPC_ARG_ALLOW_REUSEPORT, 0);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, 10'000);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 5'000);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 1'000);
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
    // Workers and clients look after their connections every few seconds; that is no abuse.
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PING_STRIKES, 0);
    server_ = builder.BuildAndStart();
    if (server_ == nullptr || port == 0) {
      return absl::UnavailableError(absl::StrCat("cannot listen on ", listen_,
                                                 ": the address must belong to this machine and "
                                                 "the port must be free (another coordinator?)"));
    }
    address_ = absl::StrCat(listen_.substr(0, listen_.rfind(':')), ":", port);
    port_ = port;
    health_.Attach(server_->GetHealthCheckService());
    view_ = MakeLocalView(server_.get());
    return absl::OkStatus();
  }

  std::string address() const override { return address_; }
  std::string advertised_address() const override {
    return JoinHostPort(advertised_.host, advertised_.port != 0 ? advertised_.port : port_.load());
  }
  absl::Status Live() const override { return loop_.Live(); }
  absl::Status Ready() const override { return loop_.Ready(); }
  ClusterView& view() override { return *view_; }

  void Shutdown(absl::Duration grace) override {
    loop_.Stop();
    MutexLock lock(&shutdown_mu_);
    if (server_ == nullptr || is_shut_down_) return;
    is_shut_down_ = true;
    server_->Shutdown(std::chrono::system_clock::now() + absl::ToChronoMilliseconds(grace));
  }

 private:
  LoopOptions WithHealth(LoopOptions options) {
    options.on_ready = [this](bool ready) { health_.Set(ready); };
    return options;
  }

  GateOptions WithRevocations(GateOptions options) {
    options.is_revoked = [this](const std::string& subject) { return loop_.IsRevoked(subject); };
    return options;
  }

  const std::string listen_;
  HealthBoard health_;
  CoordinatorLoop loop_;
  ProbeDesk probes_;
  LogDesk logs_;
  JobServiceImpl jobs_;
  WorkerControlService workers_;
  FileServiceImpl files_;
  JoinServiceImpl joins_;
  const HostPort advertised_;
  std::atomic<int> port_ = 0;
  const std::shared_ptr<const Tls> tls_;  // reads its files again while it lives
  const std::shared_ptr<grpc::ServerCredentials> credentials_;
  Clock* const clock_;
  MetricSink* const metrics_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<ClusterView> view_;  // a client of the server
  std::string address_;
  Mutex shutdown_mu_;
  bool is_shut_down_ ABSL_GUARDED_BY(shutdown_mu_) = false;
};

}  // namespace

absl::StatusOr<std::unique_ptr<CoordinatorServer>> StartCoordinator(ServerOptions options,
                                                                    std::unique_ptr<JobStore> store,
                                                                    Clock* clock,
                                                                    MetricSink* metrics) {
  auto server = std::make_unique<Server>(std::move(options), std::move(store), clock, metrics);
  GG_RETURN_IF_ERROR(server->Start());
  return std::unique_ptr<CoordinatorServer>(std::move(server));
}

}  // namespace gg
