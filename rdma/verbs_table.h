// SPDX-License-Identifier: Apache-2.0
//
// libibverbs as a table of functions, so that a program starts where the library is not, and tests/support/fake_rdma can stand in for all
// of it. The only header that shows types of verbs; nothing outside of this folder includes it.
//
// Thread-safety: a value that is not changed once it is in use; its functions are as thread-safe as verbs' own.
#ifndef GOSSIPGRAD_RDMA_VERBS_TABLE_H_
#define GOSSIPGRAD_RDMA_VERBS_TABLE_H_

#include <infiniband/verbs.h>

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "rdma/gid.h"

namespace gg::rdma {

// Name without "ibv_", since verbs.h makes macros of some, and the symbol's version.
// clang-format off
#define GG_VERBS_FUNCTIONS(X) \
  X(free_device_list, "IBVERBS_1.1") X(get_device_name, "IBVERBS_1.1") \
  X(open_device, "IBVERBS_1.1") X(close_device, "IBVERBS_1.1") X(query_device, "IBVERBS_1.1") \
  X(get_async_event, "IBVERBS_1.1") X(ack_async_event, "IBVERBS_1.1") X(query_pkey, "IBVERBS_1.1") \
  X(alloc_pd, "IBVERBS_1.1") X(dealloc_pd, "IBVERBS_1.1") X(reg_mr_iova2, "IBVERBS_1.8") X(dereg_mr, "IBVERBS_1.1") \
  X(create_comp_channel, "IBVERBS_1.0") X(destroy_comp_channel, "IBVERBS_1.0") \
  X(create_cq, "IBVERBS_1.1") X(destroy_cq, "IBVERBS_1.1") \
  X(get_cq_event, "IBVERBS_1.1") X(ack_cq_events, "IBVERBS_1.1") \
  X(create_qp, "IBVERBS_1.1") X(modify_qp, "IBVERBS_1.1") X(destroy_qp, "IBVERBS_1.1")
// Those that verbs.h defines inline: they go through the context.
#define GG_VERBS_INLINE_FUNCTIONS(X) X(post_send) X(post_recv) X(poll_cq) X(req_notify_cq)
// clang-format on

// Returns the port's file `rate` in sysfs, such as "800 Gb/sec (4X XDR)", or "" if it is unreadable.
// query_port cannot tell the speed, because the kernel caps its active_speed at NDR.
std::string ReadPortRate(ibv_context* context, int port);

struct VerbsTable {
  // The only one that is given nothing to know its devices by: a fake's carries that with it.
  std::function<ibv_device**(int* count)> get_device_list;
#define GG_MEMBER(name, version) decltype(&::ibv_##name) name = nullptr;
#define GG_INLINE_MEMBER(name) decltype(&::ibv_##name) name = nullptr;
  GG_VERBS_FUNCTIONS(GG_MEMBER)
  GG_VERBS_INLINE_FUNCTIONS(GG_INLINE_MEMBER)
#undef GG_MEMBER
#undef GG_INLINE_MEMBER
  // Null where the library is older than version 34.
  decltype(&::ibv_reg_dmabuf_mr) reg_dmabuf_mr = nullptr;
  // The library writes the older, shorter form of ibv_port_attr: what comes after `flags` stays as it was.
  int (*query_port)(ibv_context* context, uint8_t port, ibv_port_attr* attributes) = nullptr;
  ssize_t (*query_gid_table)(ibv_context* context, ibv_gid_entry* entries, size_t most,
                             uint32_t flags, size_t entry_bytes) = nullptr;
  // Not of libibverbs, but a fake's GIDs need fake interfaces.
  absl::StatusOr<std::vector<InterfaceAddress>> (*interface_addresses)(ibv_context* context) =
      [](ibv_context* /*context*/) { return ReadInterfaceAddresses(); };
  // Nor is this: a fake has no sysfs.
  decltype(&ReadPortRate) port_rate = &ReadPortRate;
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_VERBS_TABLE_H_
