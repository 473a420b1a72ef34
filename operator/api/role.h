// spec.standby and spec.demote of a KDBCluster (docs/standby.md).
#pragma once

#include <optional>
#include <string>

#include "operator/api/backup.h"
#include "operator/kube/api.h"

namespace kdb::api {

struct Promotion {
  enum class Mode { kPlanned, kForced, kDrill };

  Mode mode = Mode::kPlanned;
  std::string cluster_id;  // the request counts only for this standby
  bool allow_stale = false;
};

struct Standby {
  BackupPods pods;          // of the replayer
  std::string primary;      // its id; empty: the store's only cluster
  std::string fence_store;  // a URL; empty: the store of `pods`
  std::string fence_region;
  std::optional<Promotion> promotion;
};

struct Demotion {
  std::string cluster_id;  // the request counts only for this cluster
  std::string successor;   // empty: only a restore may take over
};

// These take the field of the spec. They return nothing if it names no store, or no cluster.
std::optional<Standby> ParseStandby(const kube::Json& spec);
std::optional<Demotion> ParseDemotion(const kube::Json& spec);

}  // namespace kdb::api
