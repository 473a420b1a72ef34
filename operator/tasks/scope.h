// One pass over one cluster: the spec, the objects, and what the tasks have found out.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "operator/api/cluster.h"
#include "operator/kube/store.h"
#include "operator/tasks/database.h"
#include "operator/tasks/roster.h"

namespace kdb::tasks {

// An object that an earlier pass applied.
struct Applied {
  uint64_t hash = 0;     // of the wanted content
  uint64_t version = 0;  // of the object afterwards
};

// Kept between passes. A new operator starts without it, so no decision about data depends on it.
struct Memory {
  // By kind and name, so that an unchanged object costs no call.
  std::map<std::string, Applied> applied;
  // The last transfer of a leader, or else the first pass.
  std::chrono::nanoseconds last_transfer{0};
};

// A server that should run: of meta (gid 0) or a shard group.
struct Server {
  uint64_t gid = 0;
  std::string address;
  std::string pod;
  // Nothing: its pod does not run, or it does not answer.
  std::optional<shardpb::StatusReply> status = {};

  bool Leads() const { return status && status->role() == "leader"; }
};

struct Scope {
  const api::Cluster& cluster;
  kube::Api& api;
  const kube::Store& store;
  Database& database;
  Memory& memory;
  std::chrono::nanoseconds now;  // monotonic, at the start of the pass

  // AskServers sets these.
  std::string cluster_id = {};                   // as recorded; empty: there is no cluster yet
  std::optional<catalog::Catalog> catalog = {};  // nothing: meta does not answer, or is not founded
  absl::Status catalog_error = {};               // OK also if meta was not asked
  // Nothing: meta's leader does not answer or cannot move slots, and `catalog` may be an old one.
  std::optional<metapb::ListMovesReply> moves = {};
  Roster roster = {};
  std::vector<Server> servers = {};  // of meta, the core groups and the waiting groups

  // This pass gave meta a new list of groups, which `catalog` does not show yet.
  bool list_changed = false;

  std::vector<const Server*> Group(uint64_t gid) const;
  // Meta's, then those of the shards, as the catalog has them; none without a catalog.
  std::vector<const catalog::Group*> AllGroups() const;
  const catalog::Group* FindGroup(uint64_t gid) const;  // of shards; null: the catalog has none
  // True for meta and for the core groups.
  bool IsCore(uint64_t gid) const { return gid == 0 || roster.core.contains(gid); }
  // The groups that Ready is about: not those that still wait for slots or have given all away.
  Gids VitalGroups() const;
  size_t SlotsLeft() const;  // in all moves

  // Returns the objects of these groups; 0 stands for meta and the proxies.
  std::vector<kube::Object> ObjectsOf(const kube::Kind& kind, const Gids& gids) const;
  kube::Object PodOf(const Server& server) const;  // null: there is none
  const Server* At(const std::string& address) const;
  // Log entries that the server does not have yet, as its group's leader knows; nothing: no leader
  // answers, or it does not count the server as a member.
  std::optional<uint64_t> Lag(const Server& server) const;
  // Its pod is ready, and it is not far behind its leader.
  bool IsWell(const Server& server) const;
};

}  // namespace kdb::tasks
