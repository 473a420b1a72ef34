// The groups that a restore fills: the real state machine, without Raft or a network.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/backup/restore/fill.h"
#include "pkg/kv/shard_state.h"
#include "pkg/testing/sim/sim_disk.h"
#include "pkg/testing/sim/slot_history.h"

namespace kdb::sim {

// Opens the checkpoints of that engine. `fs` and `clock` outlive the result.
storage::EngineFactory ScratchEngines(FileSystem& fs, EngineKind engine, const Clock& clock);

// Not thread-safe.
class RestoredCluster final : public backup::ImportTarget {
 public:
  // Returns the groups 1 to `groups` without slots. They have the hash seed of `old`.
  static absl::StatusOr<std::unique_ptr<RestoredCluster>> Empty(const catalog::Catalog& old,
                                                                size_t groups);
  // Fills `groups` new groups with the point, whose checkpoints are of `engine`.
  static absl::StatusOr<std::unique_ptr<RestoredCluster>> Restore(backup::Repository& repository,
                                                                  const backup::Point& point,
                                                                  size_t groups, EngineKind engine,
                                                                  const Clock& clock);

  // Fills empty groups with the point. They share the slots evenly, unless set_owners was called.
  absl::Status Fill(backup::Repository& repository, const backup::Point& point, EngineKind engine,
                    const Clock& clock);

  size_t size() const { return groups_.size(); }
  const shard::SlotGroups& owners() const { return plan_.owners; }
  void set_owners(const shard::SlotGroups& owners) { plan_.owners = owners; }
  const storage::Engine& engine(uint64_t gid) const { return *groups_.at(gid - 1).engine; }
  const kv::ShardState& state(uint64_t gid) const { return *groups_.at(gid - 1).state; }

  absl::StatusOr<SlotDigests> Digests() const;
  // Runs a read, and returns the reply. In database 0, its only key is its first argument.
  absl::StatusOr<std::string> Read(const std::vector<std::string>& args,
                                   uint8_t database = 0) const;
  // Runs GET. Returns nullopt for nil.
  absl::StatusOr<std::optional<std::string>> Get(const std::string& key);
  // Audits all pages, lets every copy lapse, and audits them again. Returns how many partitions had
  // open copies. Some keys expire meanwhile.
  absl::StatusOr<uint64_t> AuditAndCollect();

  absl::Status Send(uint64_t gid, const wire::Import& import) override;
  absl::Status Drain() override { return absl::OkStatus(); }
  // These groups have no clock, so they take over the backup's log time, however late it is.
  int64_t LastAnswerMs() override { return INT64_MAX; }

 private:
  struct Group {
    std::unique_ptr<storage::Engine> engine;
    obs::Registry metrics;
    std::unique_ptr<kv::ShardState> state;
    uint64_t session = 0;
    uint64_t seq = 0;
  };

  RestoredCluster() = default;

  absl::Status AddGroup(const catalog::Catalog& old);
  // These return the result of the entry, and the reply to the op.
  static absl::StatusOr<std::string> Log(Group& group, kv::EntryKind kind, std::string_view body,
                                         int64_t time_ms = 0);
  absl::StatusOr<std::string> Execute(uint64_t gid, const wire::Op& op);

  std::deque<Group> groups_;  // from gid 1 on
  backup::FillPlan plan_;
};

}  // namespace kdb::sim
