// SPDX-License-Identifier: Apache-2.0
//
// Transports of simulated worker processes: each section of a view is a SimNetwork of its own. Processes are known by their addresses, and
// faults hit a process in all its views, also in those that it would come into later.
//
// Thread-safety: as SimClock.
#ifndef GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_FABRIC_H_
#define GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_FABRIC_H_

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>

#include "tests/support/sim_clock.h"
#include "tests/support/sim_network.h"
#include "worker/transport/transport.h"

namespace gg {

class SimFabric {
 public:
  SimFabric(SimClock& clock, SimNetworkOptions options) : clock_(clock), options_(options) {}

  std::unique_ptr<Transport> MakeTransport(const std::string& address);

  // The process has died: its peers are told.
  void Kill(const std::string& address);
  // Its host has lost power: nobody is told.
  void Silence(const std::string& address);
  // What is sent to it or by it from now on sets out at `thaw`.
  void FreezeUntil(const std::string& address, absl::Time thaw) { thaws_[address] = thaw; }
  // Messages between these and all others are held until Heal(); `one_way`: only those that these send.
  void Partition(std::set<std::string> one_side, bool one_way);
  void Heal();

  // Decides about each message; empty: all arrive.
  std::function<SimFate(const std::string& from, const std::string& to, const Tag& tag)> fate;

  // A fault to be found: a receiver takes messages of the view before for those of its own.
  bool mixes_views = false;
  // Another one: the members of a new view tell each other that the last eight samples have been read, whether they have or not.
  bool claims_samples = false;

 private:
  class SimTransport;
  using JobView = std::tuple<std::string, uint64_t, uint64_t>;  // job, number of the view, section

  SimNetwork& NetworkOf(const std::string& job_id, const View& view);
  SimFate FateOf(const std::string& from, const std::string& to, const Tag& tag) const;
  void ApplyFaults(SimNetwork& network);
  static std::set<Rank> RanksOf(const SimNetwork& network, const std::set<std::string>& addresses);

  SimClock& clock_;
  const SimNetworkOptions options_;
  std::map<JobView, std::unique_ptr<SimNetwork>> networks_;
  std::set<std::string> killed_, silent_, one_side_;
  std::map<std::string, absl::Time> thaws_;  // by address
  bool one_way_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_FABRIC_H_
