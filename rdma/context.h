// SPDX-License-Identifier: Apache-2.0
//
// An opened device with its protection domain: all memory and queue pairs made of it may be used with each other, and keep it
// open.
//
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_RDMA_CONTEXT_H_
#define GOSSIPGRAD_RDMA_CONTEXT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "rdma/devices.h"

struct ibv_context;  // NOLINT(readability-identifier-naming): the library's name
struct ibv_pd;       // NOLINT(readability-identifier-naming): the library's name

namespace gg::rdma {

// What happens to a device without anybody having asked.
struct DeviceEvent {
  enum class Kind {
    kPortDown,
    kPortUp,
    kAddressesChanged,  // GIDs, LID or partition keys: connections may have to be made anew
    kDeviceFailed,      // everything of it is to be closed
    kQueuePairFailed,
    kQueueOverrun,  // a completion queue was too short: its completions are lost
    kOther,         // nothing to be done
  };
  Kind kind = Kind::kOther;
  int port = 0;             // of the first three
  uint32_t queue_pair = 0;  // of kQueuePairFailed
};

class Context {
 public:
  // `relaxed_ordering`: the device may write to the memory of this context in any order, where device and system know how. What it
  // has written is then to be read only after a later completion of the same device, never because other bytes are there.
  // kNotFound: no device of that name. kPermissionDenied: the process may not open it.
  static absl::StatusOr<std::shared_ptr<Context>> Open(std::shared_ptr<const VerbsTable> verbs,
                                                       const std::string& device,
                                                       bool relaxed_ordering = false);
  ~Context();
  Context(const Context&) = delete;
  Context& operator=(const Context&) = delete;

  const std::string& device() const { return device_; }
  const DeviceLimits& limits() const { return limits_; }

  // The device's ports and addresses as they are at this moment.
  absl::StatusOr<DeviceDescription> Describe() const;

  // Readable (poll) while there are events. Never blocks.
  int events_fd() const;
  // Nothing: there is none now.
  absl::StatusOr<std::optional<DeviceEvent>> NextEvent();

  // For this folder.
  const VerbsTable& verbs() const { return *verbs_; }
  ibv_context* get() const { return context_; }
  ibv_pd* domain() const { return domain_; }
  bool relaxed_ordering() const { return relaxed_ordering_; }

 private:
  Context(std::shared_ptr<const VerbsTable> verbs, std::string device, ibv_context* context,
          bool relaxed_ordering)
      : verbs_(std::move(verbs)),
        device_(std::move(device)),
        context_(context),
        relaxed_ordering_(relaxed_ordering) {}

  const std::shared_ptr<const VerbsTable> verbs_;
  const std::string device_;
  ibv_context* const context_;
  const bool relaxed_ordering_;
  ibv_pd* domain_ = nullptr;
  DeviceLimits limits_;
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_CONTEXT_H_
