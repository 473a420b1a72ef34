// One pass over one cluster: the spec, the objects, and what the tasks have found out.
#pragma once

#include <any>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <typeindex>
#include <vector>

#include "operator/api/cluster.h"
#include "operator/kube/store.h"
#include "operator/tasks/activities.h"
#include "operator/tasks/backups/backup_record.h"
#include "operator/tasks/certificates.h"
#include "operator/tasks/database.h"
#include "operator/tasks/outage.h"
#include "operator/tasks/outcome.h"
#include "operator/tasks/roster.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::tasks {

// A repair or a move, until the member's successor votes.
struct BegunReplacement {
  Activity activity{};
  std::string pod_uid;  // of the old pod
  std::chrono::nanoseconds since{};
};

// Kept between passes. A new operator starts without it, which never makes a volume go sooner.
class Memory {
 public:
  // Returns the memory of one file. The file declares `Own` in its unnamed namespace, so no other
  // file can reach that memory.
  template <typename Own>
  Own& Of() {
    std::any& own = own_[typeid(Own)];
    return own.has_value() ? std::any_cast<Own&>(own) : own.emplace<Own>();
  }

  // Several files use the fields below.
  std::chrono::nanoseconds first_pass{0};

  // Checking certificates takes milliseconds, so the result stays until its inputs change.
  Certificates certificates;
  CertificateSource certificate_source;
  bool nopass_ignored = false;  // the ACL file's line for `default` would remove a password

  // The last pass has chosen this group for the trial of new storage.
  std::optional<uint64_t> trial_group;
  // The other namespace that the volumes come from, by the last catalog that was read.
  std::optional<std::string> foreign_namespace;

  // By pod: since this wall time, its group's majority has answered, and its server has not.
  std::map<std::string, int64_t> silent_since_millis;
  std::map<std::string, BegunReplacement> replacements;  // by pod
  std::string failed_canary;  // the last pod that failed, and got the previous template back

 private:
  std::map<std::type_index, std::any> own_;
};

// A server that should run: of meta (gid 0) or a shard group.
struct Server {
  uint64_t gid = 0;
  int ordinal = 0;
  std::string address;
  std::string pod;
  // Nothing: its pod does not run, or it does not answer.
  std::optional<shardpb::StatusReply> status = {};

  bool Leads() const { return status && status->role() == "leader"; }
  bool IsQuarantined() const { return status && status->role() == "quarantined"; }
};

struct Scope {
  const api::Cluster& cluster;
  api::PodTls& pod_tls;  // that of `cluster`, for ChooseTls to set
  std::string& image;    // that of `cluster`, for ChooseImage to replace
  api::Cluster& sizes;   // `cluster`, for KeepGrownSizes to raise the sizes of volumes
  bool& stands_by;       // that of `cluster`, for AskServers to correct
  kube::Api& api;
  const kube::Store& store;
  Database& database;
  Memory& memory;
  std::chrono::nanoseconds now;  // monotonic, at the start of the pass
  int64_t wall_millis;           // to compare with the times in objects

  // AskServers sets these.
  std::string cluster_id = {};                   // as recorded; empty: there is no cluster yet
  std::optional<catalog::Catalog> catalog = {};  // nothing: meta does not answer, or is not founded
  absl::Status catalog_error = {};               // OK also if meta was not asked
  // Nothing: meta's leader does not answer, and `catalog` may be an old one.
  std::optional<metapb::ListMovesReply> moves = {};
  bool demoted = false;
  Roster roster = {};
  std::vector<Server> servers = {};          // of meta, the core groups and the waiting groups
  std::optional<uint64_t> trial_group = {};  // its StatefulSet gets the storage that is on trial

  // ChooseImage sets these.
  shard::FeatureVersions versions = {};  // of the data; zero: unknown, or below the floor
  std::string working_image = {};        // has served the data; empty: none is known
  std::string refused_image = {};        // spec.image, if the working image takes its place
  // Fails with the upgrade step while the cluster runs below the floor. Scaling, quotas,
  // balancing, users, imports and demotions return it instead of making their change.
  Outcome floor = {};

  // KeepGrownSizes sets it: by field of the spec, the larger size that the volumes keep.
  std::map<std::string, std::string> kept_sizes = {};
  // GrowVolumes sets it: these claims refuse to grow, and spec.moveMembers replaces them.
  std::set<std::string> ungrown_claims = {};
  // The Jobs of the placeholders that this pass has asked for.
  std::set<std::string> placeholders = {};
  // SpreadPods sets it: why a pod could not move.
  std::string spreading_trouble = {};

  // FindOutage sets it.
  Outage outage = {};
  // FindActivities sets it, and tasks add what they start.
  Activities activities = {};

  // KeepPassword sets it. Empty: clients need none, or it could not be read.
  std::string password = {};
  // RecordCrossGroup sets it: the first scale-out is asked for, and will slow down many commands.
  bool many_cross_group = false;

  // KeepLimits sets it: these databases have left the spec, and have no limit any more.
  std::set<uint32_t> released_databases = {};
  // It sets this, too: why the servers want a confirmation for the limits of these databases.
  std::map<uint32_t, std::string> held_limits = {};

  // RestoreData sets these.
  bool awaits_restore = false;  // no client may be served yet
  kube::Json restored = {};     // for status.restored; null: no restore has ended
  // CompareLogins sets it: what a promotion would change for clients. Null: not known.
  kube::Json login_warnings = {};
  // ReadBackups sets it.
  BackupRecord backups = {};
  // For status.import. ReadImport sets it, and KeepImport adds why no Job starts.
  kube::Json import_status = {};

  // A meta server answers that it belongs to a cluster.
  bool IsFounded() const;
  // By ordinal. A group keeps more servers than the spec asks for until they are no members.
  std::vector<const Server*> Group(uint64_t gid) const;
  int Replicas(uint64_t gid) const;  // that the group's StatefulSet should have now
  // Meta's, then those of the shards, as the catalog has them; none without a catalog.
  std::vector<const catalog::Group*> AllGroups() const;
  const catalog::Group* FindGroup(uint64_t gid) const;  // null: the catalog has none
  bool IsMember(const Server& server) const;            // by its address in the catalog
  // The group's leader answers and has the same members as the catalog, which may lag behind it.
  bool MembersAreCertain(uint64_t gid) const;
  // True for meta and for the core groups.
  bool IsCore(uint64_t gid) const { return gid == 0 || roster.core.contains(gid); }
  // The groups that Ready is about: not those that still wait for slots or have given all away.
  Gids VitalGroups() const;
  size_t SlotsLeft() const;  // in all moves

  // Returns the objects of these groups; 0 stands for meta and the proxies.
  std::vector<kube::Object> ObjectsOf(const kube::Kind& kind, const Gids& gids) const;
  // The cluster's KDBUsers or KDBBackups, the oldest first.
  std::vector<kube::Object> ObjectsNamingCluster(const kube::Kind& kind) const;
  kube::Object PodOf(const Server& server) const;  // null: there is none
  kube::Object ClaimOf(const Server& server) const;
  // Its claim is being deleted, and only its pod keeps the volume.
  bool LosesVolume(const Server& server) const;
  kube::Object SetOf(uint64_t gid) const;
  std::vector<kube::Object> ProxyPods() const;  // without those that have ended
  const Server* At(const std::string& address) const;
  // Log entries that the server does not have yet, as its group's leader knows; nothing: no leader
  // answers, or it does not count the server as a member.
  std::optional<uint64_t> Lag(const Server& server) const;
  // It answers, its leader counts it as a voter, and its pod is not being deleted.
  bool Votes(const Server& server) const;
  // It votes and is not far behind its leader, whatever else runs in its pod.
  bool KeepsUp(const Server& server) const;
  // It keeps up, and its pod is ready.
  bool IsWell(const Server& server) const;
};

}  // namespace kdb::tasks
