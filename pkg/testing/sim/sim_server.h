// One kv or meta server of the simulation: its machine, which outlives its processes, and the
// process, with a member once the data directory was born.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/datadir/identity.h"
#include "pkg/testing/sim/connection.h"
#include "pkg/testing/sim/kv_member.h"
#include "pkg/testing/sim/log_end/log_end.h"
#include "pkg/testing/sim/meta_member.h"
#include "pkg/testing/sim/sim_machine.h"
#include "pkg/testing/sim/sim_member.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

enum class Release { kPrevious, kCurrent };

// Not thread-safe; Start and Stop are not called from its own tasks.
class SimServer {
 public:
  // `world` outlives it.
  SimServer(World& world, datadir::ServerKind kind, int number);
  ~SimServer();

  // A server that cannot start is a problem of the simulation, unless a simulated fault is why.
  void Start();
  void Stop(End how);
  // Restarts a running server if its release changes.
  void Install(Release release);
  Release release() const { return release_; }
  // Its next members support only `version`, which is below the floor, whatever is installed.
  void StayOld(uint32_t version) { old_version_ = version; }
  // Ends that, and restarts a running server.
  void LeaveOldRelease();

  // It stops, and starts no more until Return.
  void Dismantle();
  void Return();
  // Starts its member again behind the fence, as server::KvServer does. A fault may prevent that.
  void Fence();
  // Its member started on an abandoned directory.
  bool fenced() const { return fenced_; }
  // Its power fails, and its disk comes back empty. It does not start by itself.
  void LoseDisk();
  // Its power fails, and its log loses everything from `place` on. It tries to start, and it is a
  // problem of the simulation unless it refuses for that reason. Then it is off.
  void LoseLogEnd(const LogPlace& place);
  // From now on it answers at another address, and at no other.
  void Move();
  const std::string& address() const { return address_; }

  // As the server's Admin service.
  absl::Status AcceptBirth(const catalog::BirthCertificate& certificate);
  const datadir::Identity& identity() const { return identity_; }

  // The next sync fails, of the log or, if it has files, of the engine: the process must end.
  void FailSync();
  // The process, or its power, ends after `changes` more calls that change something on the disk:
  // in the midst of whatever it does then. Of one that does not run: of its start.
  void EndAfter(uint64_t changes, End how);
  // As above, counted from when it starts to install a snapshot, if it ever comes to that.
  void FailPowerAtInstall(uint64_t changes) { install_fails_after_ = changes; }
  // What is broken of the disk is no more.
  void MendDisk();

  bool running() const { return running_; }
  uint64_t life() const { return life_; }  // grows with each start
  bool powered() const { return powered_; }
  uint64_t power_losses() const { return machine_.power_losses; }
  const std::string& name() const { return name_; }
  testing::EndpointId endpoint() const { return machine_.endpoint(); }
  SimMachine& machine() { return machine_; }

  // Null while the process does not run or its directory is not born.
  SimMember* member() const { return member_.get(); }
  // The same, if it is of this kind.
  KvMember* kv() const { return kind_ == datadir::ServerKind::kKv ? As<KvMember>() : nullptr; }
  MetaMember* meta() const {
    return kind_ == datadir::ServerKind::kMeta ? As<MetaMember>() : nullptr;
  }
  bool leads() const { return member_ != nullptr && member_->leads(); }
  // It was born, but OldCluster still stands in for its member.
  bool awaits_old_data() const;
  // Returns the newest feature version that its release supports.
  uint32_t KnownLevel() const;
  std::string LeaderAddress() const;

  // --- What arrives.
  absl::Status Receive(RaftStreams::Lane& lane, raft::Message message);
  member::SnapshotService& snapshots() { return snapshots_; }
  // A connection's first message.
  void Accept(std::shared_ptr<Connection> connection);

 private:
  template <typename Member>
  Member* As() const {
    return static_cast<Member*>(member_.get());
  }
  MemberServices Services();
  absl::Status Open();
  void RestartIfRunning();
  absl::Status StartMember();
  absl::Status UpdateFence();
  void OnCatalog(const catalog::Catalog& catalog);
  void FenceSoon();
  // The member is to start again, on what it fetched.
  void Restart();
  void OnLeadership();
  void OnFatal(const absl::Status& status);

  World& world_;
  const datadir::ServerKind kind_;
  const std::string name_;
  std::string address_;  // at first the name
  int moves_ = 0;
  SimMachine machine_;
  member::SnapshotService snapshots_;
  datadir::Identity identity_;
  std::unique_ptr<SimMember> member_;
  std::vector<std::shared_ptr<Connection>> connections_;
  uint64_t life_ = 0;
  Release release_ = world_.scenario.rollbacks ? Release::kPrevious : Release::kCurrent;
  std::optional<uint32_t> old_version_;
  bool started_empty_ = false;
  bool running_ = false;
  bool powered_ = true;
  bool dismantled_ = false;
  bool fence_wanted_ = false;  // by the start that is under way
  bool fenced_ = false;
  End fatal_end_ = End::kPowerOff;
  std::optional<uint64_t> install_fails_after_;
  bool led_ = false;
};

}  // namespace kdb::sim
