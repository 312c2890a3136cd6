// SPDX-License-Identifier: Apache-2.0
//
// The coordinator as one object: store, loop and gRPC server with JobService, WorkerControl, health
// ("" and "ready"), reflection and channelz. Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_SERVER_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_SERVER_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "coordinator/service/loop.h"
#include "coordinator/store/job_store.h"
#include "core/clock.h"
#include "core/metrics/sink.h"
#include "platform/host.h"
#include "security/grpc/tls.h"
#include "web/cluster_view.h"

namespace gg {

struct ServerOptions {
  std::string listen = "127.0.0.1:0";  // host:port, port 0 lets the kernel choose
  std::string software_version;
  std::shared_ptr<const Tls>
      tls;           // null: connections are not secured, and anybody who connects may do anything
  GateOptions gate;  // of secured ones
  std::string ca_directory;  // for join tokens; "" = it issues none
  HostPort advertised;       // in those; port 0 = the one that it listens on
  LoopOptions loop;          // on_ready is set by the server
};

class CoordinatorServer {
 public:
  virtual ~CoordinatorServer() = default;   // shuts down
  virtual std::string address() const = 0;  // "host:port" with the real port
  virtual std::string advertised_address() const = 0;
  virtual absl::Status Live() const = 0;
  virtual absl::Status Ready() const = 0;
  // As JobService answers, without a connection and for anybody: not for others where connections are secured.
  virtual ClusterView& view() = 0;
  // Tells workers and watchers, ends all streams; calls that are still open after `grace` are cut.
  // Idempotent.
  virtual void Shutdown(absl::Duration grace) = 0;
};

// kUnavailable: cannot listen there. Otherwise the store's errors. `clock` and `metrics` outlive
// the server.
absl::StatusOr<std::unique_ptr<CoordinatorServer>> StartCoordinator(ServerOptions options,
                                                                    std::unique_ptr<JobStore> store,
                                                                    Clock* clock,
                                                                    MetricSink* metrics);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_SERVER_H_
