// Models the servers of one cluster. A server's state lies on its volume, and its data is a time:
// it has all writes that its group acknowledged until then.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "operator/tasks/fake_moves_test.h"
#include "operator/tasks/sharing/fake_sharing_test.h"
#include "proto/rescue.pb.h"
#include "proto/shard.pb.h"

namespace kdb::simulation {

struct Volume {
  uint64_t gid = 0;
  uint64_t member = 0;  // 0: the volume is empty
  uint64_t term = 0;
  int64_t whole_until_ms = 0;  // 0: it has no copy yet
};

struct Leadership {
  uint64_t leader = 0;  // 0: there is none
  uint64_t term = 1;
  int64_t written_ms = 0;  // of the last acknowledged write
};

class Servers {
 public:
  static constexpr char kClusterId[] = "c1";
  static constexpr uint64_t kGroupBytes = uint64_t{1} << 30;

  // Elects leaders, replicates, and lets learners and moves make a step. Returns true if the
  // members, a leader or the slots have changed.
  bool Step(int64_t now_ms, bool clients_write);

  // Null if no server runs there.
  const Volume* At(const std::string& address) const;
  // The member's server runs on the volume that it has joined with.
  bool Runs(const catalog::Member& member) const;
  // It votes in a group that has a leader.
  bool IsReady(const std::string& address) const;
  bool HasLeader(uint64_t gid) const;
  // A server of meta runs with its data, or one of any shard group does.
  bool MetaAnswers() const;
  bool ShardAnswers() const;
  bool AllSlotsAreServed() const;
  catalog::Group* Find(uint64_t gid);
  const catalog::Group* Find(uint64_t gid) const;

  absl::StatusOr<shardpb::StatusReply> Status(const std::string& address) const;
  absl::StatusOr<rescuepb::ServerState> Inspect(const std::string& address) const;

  // These are meta's commands. Found also serves the recovery of meta.
  absl::Status Found(uint64_t gid, const std::vector<std::string>& addresses);
  absl::Status AddLearner(uint64_t gid, const std::string& address, uint64_t replaces);
  absl::Status Remove(uint64_t gid, uint64_t member);
  // Hands the group to `to`, or with 0 to any other voter that runs.
  absl::Status HandOver(uint64_t gid, uint64_t to);

  std::map<std::string, Volume> volumes;       // by the PersistentVolume's name, which is its uuid
  std::map<std::string, std::string> running;  // the volume of the server at each address
  std::map<std::string, uint64_t> disk_bytes;  // of the server at each address
  catalog::Catalog catalog;
  std::string unproven_meta_address;  // if set, the meta servers run on copies and serve no catalog
  tasks::FakeMoves moves{catalog};
  tasks::FakeSharing sharing;
  std::map<uint64_t, Leadership> groups;
  std::map<uint64_t, Volume> stored;          // the newest backup of each group
  std::set<std::string> remembered_commands;  // in meta's state
  std::map<uint64_t, uint64_t> used_bytes;    // of each disk of a group; absent: it reports no disk
  int transfers = 0;                          // of leadership to a chosen member

 private:
  bool Elect(const catalog::Group& group);
  bool PromoteLearner(catalog::Group& group);
  void Replicate(const catalog::Group& group, bool clients_write);
  bool MoveSlots();
  absl::Status CheckEmpty(const std::string& address) const;
  void Admit(catalog::Group& group, const std::string& address, catalog::Member::Role role);

  int64_t now_ms_ = 0;
  uint64_t last_member_ = 0;
};

}  // namespace kdb::simulation
