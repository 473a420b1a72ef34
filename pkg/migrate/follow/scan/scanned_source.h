// The source of an import by SCAN, through restarts, fail-overs and reshardings.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/migrate/compare/sources.h"
#include "pkg/migrate/follow/scan/target_database.h"

namespace kdb::migrate::follow {

// Not thread-safe.
class ScannedSource {
 public:
  // Both outlive this object.
  ScannedSource(const Start& start, TargetDatabases& databases)
      : start_(start), databases_(databases) {}

  // Finds the primaries anew. UNAVAILABLE: another try may work. DATA_LOSS: a new server lacks the
  // data that the target has.
  absl::Status Find();

  // These describe the last Find.
  const std::vector<SourceState>& states() const { return states_; }
  const std::vector<compare::Source>& servers() const { return servers_; }
  compare::Server& target() const { return *target_; }
  Primaries primaries() const;
  uint64_t KeysIn(uint64_t database) const;
  // A database with keys that the import leaves out.
  std::optional<uint64_t> other_database() const { return other_database_; }

  // Whether the primaries' counts of calls show exactly the writes to the chosen databases.
  bool shows_writes() const;
  // Returns how a primary has changed since the last Find, or nothing.
  absl::StatusOr<std::string> DescribeChange();

 private:
  absl::StatusOr<std::vector<SourceState>> AskKnownServers() const;
  absl::Status FindOtherDatabase();
  absl::Status RequireData();
  void RememberPrimaries();

  const Start& start_;
  TargetDatabases& databases_;
  std::vector<SourceState> states_;
  std::vector<compare::Source> servers_;
  std::unique_ptr<compare::Server> target_;
  std::vector<Peer> watchers_;     // for each state
  std::deque<Primary> primaries_;  // the first ones belong to states_; a pause may use the others
  std::vector<SourceState> trusted_;  // the last primaries that had the data
  uint32_t servers_checksum_ = 0;
  std::map<std::string, int64_t> keys_by_slots_;  // of the primaries of a Redis Cluster
  std::map<std::string, bool> replica_answers_;   // by address
  std::optional<uint64_t> other_database_;
};

}  // namespace kdb::migrate::follow
