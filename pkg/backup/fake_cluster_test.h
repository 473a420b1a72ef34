// For tests: shard groups with the real state machine, and without Raft, threads or sockets. The
// three members of a group share one state.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "pkg/backup/create.h"
#include "pkg/backup/import_target.h"
#include "pkg/backup/replay.h"
#include "pkg/backup/servers.h"
#include "pkg/kv/move_step.h"
#include "pkg/kv/shard_state.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/store/memory_store.h"

namespace kdb::backup {

class SteppedClock final : public Clock {
 public:
  Duration Monotonic() const override { return passed_; }
  int64_t WallMillis() const override {
    return 1'800'000'000'000 + passed_ / std::chrono::milliseconds(1);
  }
  void Advance(Duration time) { passed_ += time; }

 private:
  Duration passed_{0};
};

// The records of all slots that are served.
using Records = std::map<std::string, std::string>;

class FakeCluster final : public Servers, public ImportTarget {
 public:
  struct Group {
    std::unique_ptr<storage::MemoryEngine> engine;
    obs::Registry metrics;
    std::unique_ptr<kv::ShardState> state;
    std::vector<raftpb::Entry> log;
    uint64_t cut = 0;   // entries up to here are gone
    uint64_t kept = 0;  // as KeepLog said last
    uint64_t session = 0;
    uint64_t seq = 0;
  };

  // If `serving`, groups 1 to `groups` share the slots evenly.
  FakeCluster(SteppedClock& clock, int groups, bool serving = true);

  Group& group(uint64_t gid) { return *groups_.at(gid); }
  void AddGroup();
  // Runs "SET k v" in the group that serves k, or a command without a key in all. Returns the
  // reply.
  std::string Run(std::string_view line);
  std::string Log(uint64_t gid, kv::EntryKind kind, std::string_view body = {});
  // Takes the first `steps` of a move: 1 copies, 2 hands over, 3 owns, 4 purges.
  void Move(shard::Slot slot, uint64_t from, uint64_t to, int steps = 4);
  Records Served() const;

  catalog::Catalog catalog;
  std::set<std::string> down;  // addresses: "1.0" is the leader of group 1
  // Runs before each call of a server; an error fails the call.
  std::function<absl::Status(std::string_view method)> before = [](std::string_view) {
    return absl::OkStatus();
  };

  catalog::Catalog Catalog() override { return catalog; }
  absl::Status Pause(std::chrono::milliseconds time) override;
  Replies<backuppb::MarkReply> Mark(const Calls<backuppb::MarkRequest>& calls) override;
  Replies<backuppb::ReleaseReply> Release(const Calls<backuppb::ReleaseRequest>& calls) override;
  Replies<backuppb::KeepLogReply> KeepLog(const Calls<backuppb::KeepLogRequest>& calls) override;
  absl::StatusOr<backuppb::ReadLogReply> ReadLog(
      const Call<backuppb::ReadLogRequest>& call) override;
  absl::StatusOr<backuppb::OpenCheckpointReply> OpenCheckpoint(
      const Call<backuppb::OpenCheckpointRequest>& call) override;
  absl::StatusOr<backuppb::ReadCheckpointReply> ReadCheckpoint(
      const Call<backuppb::ReadCheckpointRequest>& call) override;
  absl::Status Send(uint64_t gid, const wire::Import& import) override;
  absl::Status Drain() override { return absl::OkStatus(); }

 private:
  absl::Status Reach(std::string_view method, const std::string& address) const;
  std::string Execute(uint64_t gid, const wire::Op& op);

  SteppedClock& clock_;
  MemoryFileSystem fs_;
  std::map<uint64_t, std::unique_ptr<Group>> groups_;
  std::vector<std::vector<std::string>> checkpoints_;  // the files' contents, by id
  uint64_t moves_ = 10;
};

// A cluster of two groups with some keys, and an empty store.
class BackupFixture : public ::testing::Test {
 protected:
  BackupFixture();

  absl::StatusOr<backuppb::Manifest> Create(bool full = false);
  absl::StatusOr<Point> Find(const Choice& choice = {});
  // Restores into a new cluster, and returns its records.
  absl::StatusOr<Records> Restored(const Choice& choice = {}, int groups = 3);
  // Flips a bit in the first object whose name begins with `prefix`. Returns its name.
  std::string Damage(const std::string& prefix);
  std::vector<store::Object> Objects(const std::string& prefix) const {
    return store_.Objects(repository_.cluster_id() + "/" + prefix);
  }

  SteppedClock clock_;
  FakeCluster cluster_{clock_, 2};
  testing::MemoryStore store_{clock_};
  Repository repository_{store_, cluster_.catalog.cluster_id()};
  MemoryFileSystem scratch_;
  ReplayOptions replay_{.fs = scratch_, .dir = "/scratch", .open_engine = {}};
  Random random_{1};
};

}  // namespace kdb::backup
