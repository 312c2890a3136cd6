// SPDX-License-Identifier: Apache-2.0
#include "rdma/devices.h"

#include <arpa/inet.h>
#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "platform/file.h"
#include "rdma/device_calls.h"

namespace gg::rdma {
namespace {

GidEntry::Kind KindOf(uint32_t gid_type) {
  switch (gid_type) {
    case IBV_GID_TYPE_ROCE_V1:
      return GidEntry::Kind::kRoceV1;
    case IBV_GID_TYPE_ROCE_V2:
      return GidEntry::Kind::kRoceV2;
    default:
      return GidEntry::Kind::kInfiniBand;
  }
}

// 0 if `rate` does not begin with a number.
double GbitPerSecond(absl::string_view rate) {
  double gbit = 0;
  return absl::SimpleAtod(rate.substr(0, rate.find(' ')), &gbit) ? gbit : 0;
}

absl::StatusOr<PortDescription> DescribePort(const VerbsTable& verbs, ibv_context* context,
                                             uint8_t number) {
  ibv_port_attr attributes{};
  if (const int error = verbs.query_port(context, number, &attributes); error != 0) {
    return VerbsError(error, absl::StrCat("query of port ", number));
  }
  PortDescription port{.number = number};
  port.link =
      attributes.link_layer == IBV_LINK_LAYER_ETHERNET ? Link::kEthernet : Link::kInfiniBand;
  port.active = attributes.state == IBV_PORT_ACTIVE;
  port.lid = attributes.lid;
  port.gbit_per_second = GbitPerSecond(verbs.port_rate(context, number));
  port.mtu_bytes = 128 << std::clamp<int>(attributes.active_mtu, IBV_MTU_256, IBV_MTU_4096);
  port.longest_message_bytes = attributes.max_msg_sz;
  if (port.link == Link::kEthernet) return port;
  port.needs_grh = (attributes.flags & IBV_QPF_GRH_REQUIRED) != 0;
  port.pkeys.clear();
  for (int index = 0; index < attributes.pkey_tbl_len; ++index) {
    __be16 key = 0;
    port.pkeys.push_back(verbs.query_pkey(context, number, index, &key) == 0 ? ntohs(key) : 0);
  }
  return port;
}

// The index alone proves nothing, because every namespace numbers its own interfaces.
bool IsOwn(const Gid& gid, uint32_t interface, const std::vector<InterfaceAddress>& addresses) {
  return std::ranges::any_of(addresses, [&](const InterfaceAddress& own) {
    return own.address.address == gid && (interface == 0 || own.interface == interface);
  });
}

absl::Status DescribeGids(const VerbsTable& verbs, ibv_context* context,
                          std::vector<PortDescription>& ports) {
  constexpr size_t kMostGids =
      0xffff / sizeof(ibv_gid_entry);  // the kernel takes a length of 16 bits
  std::vector<ibv_gid_entry> entries(kMostGids);
  const ssize_t count =
      verbs.query_gid_table(context, entries.data(), entries.size(), 0, sizeof(ibv_gid_entry));
  if (count < 0) return VerbsError(static_cast<int>(count), "query of the GIDs");
  GG_ASSIGN_OR_RETURN(const auto addresses, verbs.interface_addresses(context));
  for (ssize_t i = 0; i < count; ++i) {
    for (PortDescription& port : ports) {
      if (static_cast<uint32_t>(port.number) != entries[i].port_num) continue;
      GidEntry& gid = port.gids.emplace_back();
      gid.index = static_cast<int>(entries[i].gid_index);
      std::copy_n(entries[i].gid.raw, gid.gid.size(), gid.gid.begin());
      gid.kind = KindOf(entries[i].gid_type);
      // The driver derives a link-local GID from the MAC, whether or not the interface has it.
      gid.own = port.link != Link::kEthernet || IsLinkLocal(gid.gid) ||
                IsOwn(gid.gid, entries[i].ndev_ifindex, addresses);
    }
  }
  return absl::OkStatus();
}

}  // namespace

std::string ReadPortRate(ibv_context* context, int port) {
  const std::string path = absl::StrCat(context->device->ibdev_path, "/ports/", port, "/rate");
  return platform::ReadFile(path, 1 << 16).value_or("");
}

absl::Status DescribeOpened(const VerbsTable& verbs, ibv_context* context,
                            DeviceDescription& description) {
  GG_ASSIGN_OR_RETURN(const ibv_device_attr attributes, QueryDevice(verbs, context));
  description.limits = LimitsOf(attributes);
  description.vendor = attributes.vendor_id;
  if (description.vendor == kEfaVendor) {
    return absl::UnimplementedError(
        "AWS EFA is not supported, because it has no reliable connections (RC): use "
        "workers.transport auto or grpc, which exchange over TCP; gg-worker --rdma off skips EFA");
  }
  for (int number = 1; number <= attributes.phys_port_cnt; ++number) {
    GG_ASSIGN_OR_RETURN(auto port, DescribePort(verbs, context, static_cast<uint8_t>(number)));
    description.ports.push_back(std::move(port));
  }
  return DescribeGids(verbs, context, description.ports);
}

absl::Status VerbsError(int error, absl::string_view what) {
  return absl::ErrnoToStatus(error == 0 ? EIO : std::abs(error), what);
}

absl::Status ForEachDevice(const VerbsTable& verbs,
                           absl::FunctionRef<void(ibv_device*, absl::string_view name)> use) {
  int count = 0;
  ibv_device** const list = verbs.get_device_list(&count);
  if (list == nullptr) return VerbsError(errno, "list of RDMA devices");
  for (int i = 0; i < count; ++i) use(list[i], verbs.get_device_name(list[i]));
  verbs.free_device_list(list);
  return absl::OkStatus();
}

absl::StatusOr<ibv_context*> OpenDevice(const VerbsTable& verbs, ibv_device* device,
                                        absl::string_view name) {
  errno = 0;
  ibv_context* const context = verbs.open_device(device);
  if (context != nullptr) return context;
  const int error = errno;
  const bool denied = error == EACCES || error == EPERM;
  return VerbsError(
      error,
      absl::StrCat("cannot open RDMA device ", name,
                   denied ? " (the process needs read and write access to /dev/infiniband)" : ""));
}

absl::StatusOr<ibv_device_attr> QueryDevice(const VerbsTable& verbs, ibv_context* context) {
  ibv_device_attr attributes{};
  if (const int error = verbs.query_device(context, &attributes); error != 0) {
    return VerbsError(error, "query of the device");
  }
  return attributes;
}

DeviceLimits LimitsOf(const ibv_device_attr& attributes) {
  return DeviceLimits{.queue_pairs = attributes.max_qp,
                      .queue_depth = attributes.max_qp_wr,
                      .completions = attributes.max_cqe,
                      .segments = attributes.max_sge};
}

absl::Status SetNonBlocking(int fd) {
  const int flags = fcntl(fd, F_GETFL);
  if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0) {
    return VerbsError(errno, "a channel of events cannot be made non-blocking");
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<DeviceDescription>> DescribeDevices(const VerbsTable& verbs) {
  std::vector<DeviceDescription> devices;
  GG_RETURN_IF_ERROR(ForEachDevice(verbs, [&](ibv_device* device, absl::string_view name) {
    DeviceDescription& description = devices.emplace_back();
    description.name = std::string(name);
    description.place = ReadPciPlace(absl::StrCat(device->ibdev_path, "/device"));
    const absl::StatusOr<ibv_context*> context = OpenDevice(verbs, device, name);
    if (!context.ok()) {
      description.problem = std::string(context.status().message());
      return;
    }
    const absl::Status status = DescribeOpened(verbs, *context, description);
    verbs.close_device(*context);
    if (status.ok()) return;
    description.problem = std::string(status.message());
    description.ports.clear();
  }));
  return devices;
}

}  // namespace gg::rdma
