// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/bundle.h"

#include <algorithm>
#include <utility>

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/status.h"

namespace gg::verbs {
namespace {

constexpr size_t kNamedEndpoint = 1 + rdma::kEndpointBytes;
static_assert(kMostRails * kNamedEndpoint <= kMostLineText);

// The endpoint of `rail` among the peer's, or nothing.
absl::string_view EndpointOf(absl::string_view endpoints, int rail) {
  for (size_t at = 0; at + kNamedEndpoint <= endpoints.size(); at += kNamedEndpoint) {
    if (static_cast<uint8_t>(endpoints[at]) == rail) {
      return endpoints.substr(at + 1, rdma::kEndpointBytes);
    }
  }
  return "";
}

}  // namespace

absl::StatusOr<std::unique_ptr<Bundle>> Bundle::Make(const Devices& devices, Loop* loop,
                                                     ConnectionOwner* owner,
                                                     absl::FunctionRef<bool(int rail)> wanted) {
  auto bundle = absl::WrapUnique(new Bundle());
  absl::Status first_error;
  for (const auto& device : devices) {
    if (!wanted(device->rail())) continue;
    auto connection = Connection::Make(device.get(), loop, owner);
    if (connection.ok()) {
      bundle->connections_.push_back(*std::move(connection));
    } else if (first_error.ok()) {
      first_error = connection.status();
    }
  }
  if (!bundle->connections_.empty()) return bundle;
  GG_RETURN_IF_ERROR(first_error);
  return absl::UnavailableError("the two workers have no RDMA port in common that works");
}

std::string Bundle::Endpoints() const {
  std::string endpoints;
  for (const auto& connection : connections_) {
    endpoints.push_back(static_cast<char>(connection->device().rail()));
    endpoints += rdma::EncodeEndpoint(connection->local());
  }
  return endpoints;
}

bool Bundle::Names(absl::string_view endpoints, int rail) {
  return !EndpointOf(endpoints, rail).empty();
}

absl::Status Bundle::Connect(absl::string_view endpoints, int* rail) {
  const auto missing = [&](const auto& connection) {
    return !Names(endpoints, connection->device().rail());
  };
  *rail = first().device().rail();
  if (std::ranges::all_of(connections_, missing)) {
    return absl::InvalidArgumentError(
        "the peer answers with none of the ports that it was offered");
  }
  std::erase_if(connections_, missing);
  for (const auto& connection : connections_) {
    *rail = connection->device().rail();
    const absl::string_view endpoint = EndpointOf(endpoints, *rail);
    GG_ASSIGN_OR_RETURN(
        const rdma::Endpoint remote,
        rdma::DecodeEndpoint({reinterpret_cast<const uint8_t*>(endpoint.data()), endpoint.size()}));
    GG_RETURN_IF_ERROR(connection->Connect(remote));
  }
  return absl::OkStatus();
}

Connection* Bundle::OnRail(int rail) const {
  for (const auto& connection : connections_) {
    if (connection->device().rail() == rail) return connection.get();
  }
  return nullptr;
}

std::string Bundle::DeviceNames() const {
  return absl::StrJoin(connections_, " and ", [](std::string* out, const auto& connection) {
    out->append(connection->device().name());
  });
}

void Bundle::Drain() {
  for (const auto& connection : connections_) connection->Drain();
}

bool Bundle::drained() const {
  return std::ranges::all_of(connections_,
                             [](const auto& connection) { return connection->drained(); });
}

void Bundle::Stop() {
  for (const auto& connection : connections_) connection->Stop();
}

}  // namespace gg::verbs
