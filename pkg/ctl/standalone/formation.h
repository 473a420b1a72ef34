// Makes a cluster of a standalone's meta and kv server, or brings it back after a restart.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/standalone/plan.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/limits_client.h"
#include "pkg/rpc/meta_client.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::ctl {

// Not thread-safe. Both servers have been started.
class Formation {
 public:
  // Repeats a step until it is OK. It gives up on DATA_LOSS, a signal, or a server's death.
  using Retry = std::function<absl::Status(absl::FunctionRef<absl::Status()> step)>;

  Formation(const InternalPorts& ports, Retry retry);

  // For servers on empty directories: one group that owns all slots.
  absl::Status Found();
  // Waits for both leaders. If the servers have other ports than before, it records those.
  absl::Status Resume();

  // These are valid after Found or Resume.
  const std::string& cluster_id() const { return cluster_id_; }
  // The catalog's feature version.
  uint32_t meta_level() const { return meta_level_; }
  // False while the upgrade of a resumed standalone can be rolled back.
  bool finalized() const { return shard::IsFinalized(meta_level_); }
  // Asks meta once, and updates meta_level(). That value stays if meta does not answer.
  void RefreshMetaLevel();
  absl::StatusOr<metapb::UsersReply> Users();
  absl::StatusOr<limitspb::SetReply> SetLimit(const limitspb::Change& change);
  // Returns the databases that have a limit. It tries only once.
  absl::StatusOr<std::vector<limitspb::Database>> Limits();
  // The same with retries.
  absl::StatusOr<std::vector<limitspb::Database>> AwaitLimits();
  // Also estimates the size of a database without a limit.
  absl::StatusOr<limitspb::Database> Describe(uint32_t database);

 private:
  absl::Status AwaitStarted();
  absl::Status CheckMember(uint64_t gid, const std::string& address);
  absl::Status CheckCatalog();

  const InternalPorts ports_;
  const Retry retry_;
  rpc::MetaClient meta_;
  rpc::AdminClient admin_;
  rpc::LimitsClient limits_;
  std::string cluster_id_;
  uint32_t meta_level_ = shard::kFinalized.meta;
};

enum class LimitSource : uint8_t { kDatabaseLimit, kMaxMemory };

// Returns whether a standalone may serve although `change` failed with `failure`. It may not if the
// database could evict against the user's wish. `stored` is the result of Formation::Limits, and
// `source` says which option asked for the change.
absl::Status CheckNoUnwantedCache(LimitSource source, const limitspb::Change& change,
                                  const absl::Status& failure,
                                  const absl::StatusOr<std::vector<limitspb::Database>>& stored);

}  // namespace kdb::ctl
