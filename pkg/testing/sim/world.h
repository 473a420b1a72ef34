// What everything in one simulation stands on.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pkg/balance/balancer.h"
#include "pkg/testing/sim/element_ledger.h"
#include "pkg/testing/sim/excuses/troubles.h"
#include "pkg/testing/sim/expiry/judge.h"
#include "pkg/testing/sim/group_watch.h"
#include "pkg/testing/sim/replay/sent_log.h"
#include "pkg/testing/sim/scenario.h"
#include "pkg/testing/sim/slot_history.h"
#include "pkg/testing/sim/slot_watch.h"
#include "pkg/testing/sim/trace.h"
#include "pkg/testing/sim_loop.h"
#include "pkg/testing/sim_network.h"
#include "proto/catalog.pb.h"

namespace kdb::metapb {
class ReportRequest;
}  // namespace kdb::metapb

namespace kdb::rpc {
class Gossip;
}  // namespace kdb::rpc

namespace kdb::sim {

// Wall clocks begin here.
inline constexpr int64_t kEpochMs = 1'700'000'000'000;
inline constexpr testing::EndpointId kFirstProxy = 10'000;     // servers: their numbers
inline constexpr testing::EndpointId kDesk = kFirstProxy - 1;  // calls to meta come from here
// Servers from this number on run on a copy of a member's disk.
inline constexpr testing::EndpointId kFirstDiskCopy = 9000;

class OldCluster;
class SimServer;

struct Volume {
  uint64_t messages = 0;
  uint64_t bytes = 0;

  void Add(size_t size) {
    ++messages;
    bytes += size;
  }
};

// The ways of returns/sim_gossip.h.
struct GossipRoutes {
  std::map<testing::EndpointId, rpc::Gossip*> running;
  std::set<testing::SimNetwork::Link> tunnels;  // (caller, server): these calls pass every cut
  bool muted = false;                           // no call passes
};

struct World {
  World(const Scenario& scenario, bool print_trace);

  // The simulation has failed: `what` is a reason.
  void Problem(std::string what);
  // Returns `holds`. If that is false, `what` is a problem.
  bool Require(bool holds, const char* what);
  // Who answers at `address`; null: nobody.
  SimServer* HostAt(const std::string& address) const;
  // Returns the watch of this member's group. Each recovery founds another meta group. A copy of a
  // disk has a watch of its own.
  GroupWatch& Watch(testing::EndpointId machine, uint64_t gid, uint64_t member);
  // A version names one catalog, whoever has it.
  void SeenCatalog(const catalog::Catalog& seen);
  // All that were seen, serialized, by version.
  const std::map<uint64_t, std::string>& catalog_history() const { return catalogs_; }
  bool IsRetired(uint64_t gid) const;

  const Scenario scenario;
  testing::SimLoop loop;
  testing::SimNetwork network;
  Trace trace;
  std::map<std::string, SimServer*> hosts;  // by address
  // What servers and proxies are configured with: all there are, members or not.
  std::vector<std::string> meta_seeds;
  std::vector<std::string> kv_seeds;
  std::vector<std::string> problems;
  catalog::Catalog catalog;  // the newest that any process has had
  SlotHistory history;
  SlotWatch slots{catalog,
                  [this](shard::Slot slot, const SlotDigest& digest, const SlotLocks& locks) {
                    history.Note(slot, loop.Now(), digest, locks);
                  }};
  Troubles troubles;
  ElementLedger elements;
  // By shard group. Only runs with queues and short sessions keep them.
  std::map<uint64_t, SentLog> sent_logs;
  ExpiryBounds expiry;
  std::vector<TtlLife> ttl_lives;  // CheckCalls judges them
  size_t ttl_keys = 0;             // that TtlClient has used
  uint64_t put_backs = 0;          // of elements whose consumers had left
  Volume catalogs;                 // each version once
  Volume reports;                  // from groups to meta
  // What faults set going and was carried out.
  uint64_t changes = 0;    // of members
  uint64_t transfers = 0;  // of leadership
  uint64_t snapshots = 0;  // fetched, and started from
  std::map<uint64_t, uint64_t> snapshots_by_group;
  uint64_t restored_backups = 0;
  uint64_t restored_times = 0;               // from the archive
  uint64_t restored_copies = 0;              // restores with an open copy
  std::map<std::string, uint64_t> standbys;  // how often each case of a standby came about
  bool log_times_parted = false;  // clock faults have taken two groups' log times a second apart
  bool log_times_are_parted = false;  // and they still are
  // With `copies`: the results `unfinished` and `held` that were sent to proxies.
  uint64_t steps = 0;
  uint64_t held = 0;
  std::set<testing::EndpointId> uninformed;    // these processes get no catalog
  std::set<testing::EndpointId> lose_entries;  // their messages with proposals are lost
  GossipRoutes gossip;
  OldCluster* old_cluster = nullptr;     // null unless the servers start on old data
  std::set<uint64_t> first_meta_ids{0};  // each meta group's member ids start at one of these
  // Sees every message between members as it is sent, and from where.
  std::function<void(testing::EndpointId, const raft::Message&)> on_sent;
  // Sees everything that a mover sends, and from where. True: it takes `send`, and calls it later.
  std::function<bool(testing::EndpointId, const std::function<void()>& send)> hold_back;
  // Adds weights to a group's report. Simulated commands take no processor time.
  std::function<void(metapb::ReportRequest&)> weigh;
  // Much shorter than in servers, so that a run sees many such periods.
  const balance::BalancerOptions balancer{.after = std::chrono::seconds(5),
                                          .rest = std::chrono::seconds(20)};

 private:
  std::map<std::pair<uint64_t, uint64_t>, GroupWatch> watches_;  // by group and first id
  std::map<testing::EndpointId, GroupWatch> copy_watches_;
  std::map<uint64_t, std::string> catalogs_;  // by version
};

}  // namespace kdb::sim
