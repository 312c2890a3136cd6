// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/process_group.h"

#include <algorithm>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "platform/network.h"
#include "worker/elastic/all_gather.h"
#include "worker/transport/trade_steps.h"

namespace gg {
namespace {

std::string InterfaceOfHost(const std::string& host) {
  const auto addresses = AddressesOf(host).value_or(std::vector<std::string>());
  for (const InterfaceAddress& own : InterfaceAddresses()) {
    if (std::ranges::count(addresses, own.address) > 0) return own.interface;
  }
  return "";
}

}  // namespace

absl::StatusOr<AgreedWorld> AgreeOnWorld(const JobView& here, const std::string& host,
                                         int processes, absl::Duration timeout,
                                         absl::FunctionRef<absl::Status()> may_continue) {
  GG_ASSIGN_OR_RETURN(const int port, FreeLoopbackPort());
  const int own_processes = processes;
  std::vector<std::string> all = {absl::StrCat(processes, " ", port, " ", host)};
  if (here.group != nullptr) {
    GG_ASSIGN_OR_RETURN(all, AllGather(*here.group, RealClock(), trade_steps::kWorldAgreement,
                                       all.front(), timeout, may_continue));
  }
  ScriptWorld world;
  int size = 0;
  std::vector<std::string> hosts;
  for (Rank rank = 0; rank < std::ssize(all); ++rank) {
    const std::vector<std::string> words = absl::StrSplit(all[rank], ' ');
    if (words.size() != 3 || !absl::SimpleAtoi(words[0], &processes))
      return absl::DataLossError(absl::StrCat("rank ", rank, " sent no address for torch"));
    if (rank == 0) world.variables = {{"MASTER_PORT", words[1]}, {"MASTER_ADDR", words[2]}};
    if (rank == here.rank) world.first_rank = size;
    size += processes;
    hosts.push_back(words[2]);
  }
  world.variables["WORLD_SIZE"] = world.variables["ROLE_WORLD_SIZE"] = absl::StrCat(size);
  world.variables["GROUP_RANK"] = absl::StrCat(here.rank);
  world.variables["GROUP_WORLD_SIZE"] = absl::StrCat(all.size());
  // With these, a launcher in the command spans all workers.
  Variables& variables = world.variables;
  variables["PET_NNODES"] = absl::StrCat(all.size());
  variables["PET_NODE_RANK"] = absl::StrCat(here.rank);
  variables["NODE_RANK"] = absl::StrCat(here.rank);
  variables["PET_MASTER_ADDR"] = variables["MASTER_ADDR"];
  variables["PET_MASTER_PORT"] = variables["MASTER_PORT"];
  variables["GOSSIPGRAD_WORLD"] =
      absl::StrCat(all.size(), " ", here.rank, " ", own_processes, " ", size, " ",
                   variables["MASTER_ADDR"], " ", variables["MASTER_PORT"]);
  world.interface = InterfaceOfHost(host);
  return AgreedWorld{std::move(world), size, std::move(hosts)};
}

}  // namespace gg
