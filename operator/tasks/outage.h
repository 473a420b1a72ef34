// The groups that have lost their majority, and the token by which a person gives them up.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "operator/api/cluster.h"
#include "operator/tasks/roster.h"

namespace kdb::tasks {

struct LostGroup {
  // Of its last leader. A group that gets a leader again has a higher one at its next outage.
  uint64_t term = 0;
  bool for_good = false;   // the data of a majority is gone, not just away
  bool abandoned = false;  // meta has logged that it never serves again
  std::string causes = {};
  std::string copy = {};         // the best one among its members; empty: none is known
  std::string whole_until = {};  // that copy has all writes before this time; empty: not known
  // The best copy that any pass has seen. After a restart, a member shows an earlier time for it.
  std::string best_seen = {};
  std::string best_seen_until = {};

  // The status does not keep these.
  std::string log_end = {};  // of the best copy, as TERM/INDEX
  uint64_t bytes = 0;
  std::vector<std::string> silent = {};  // pods that may have a copy, but report none
};

struct Outage {
  // False: this pass found no catalog, and cannot tell.
  bool known = false;
  std::map<uint64_t, LostGroup> groups = {};  // 0 is meta
  Gids accepted = {};                         // the groups of spec.rescue, if its token fits
  // Its consent: the rescue must keep all writes of the group before this Unix time.
  std::map<uint64_t, int64_t> accepted_until_s = {};
  // A running member is about to report its copy, so nobody should decide yet.
  bool is_provisional = false;
  std::string ignored = {};  // why it does not fit

  Gids Shards() const;  // the lost groups without meta
  bool IsAbandoned(uint64_t gid) const { return groups.contains(gid) && groups.at(gid).abandoned; }
  // Nothing waits for the servers of such a group.
  bool IsGivenUp(uint64_t gid) const { return accepted.contains(gid) || IsAbandoned(gid); }
};

// Such as "3fa9c1-g2t5w1800000000-g4t1". Each lost group of `gids` has its term, and the time of
// its best copy if that is known.
std::string RescueToken(const std::string& cluster_id, const Outage& outage, const Gids& gids);
// Reads a time of a LostGroup as Unix time; 0: there is none.
int64_t SecondsIn(const std::string& time);
// Sets `accepted` or `ignored`, if the spec asks for a rescue.
void JudgeRescue(const api::Rescue& rescue, const std::string& cluster_id,
                 const catalog::Catalog& catalog, Outage* outage);
// Returns the command that merges these fields into spec.rescue.
std::string RescuePatch(const api::Cluster& cluster, const kube::Json& fields);

// For status.outage.groups, and back.
kube::Json LostGroupsJson(const Outage& outage);
std::map<uint64_t, LostGroup> ParseLostGroups(const kube::Json& groups);

// "group 2", or "groups 2, 3".
std::string GroupsText(const Gids& gids);

}  // namespace kdb::tasks
