// Members of a meta group over loopback, without their servers' services.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <optional>

#include "pkg/base/damage.h"
#include "pkg/member/group_member.h"
#include "pkg/member/log_voter.h"
#include "pkg/member/newcomers.h"
#include "pkg/meta/meta_replica.h"
#include "pkg/meta/test_cluster_test.h"
#include "pkg/net/listener.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::meta {
namespace {

constexpr int kMembers = 3;

std::string UuidOf(uint64_t id) { return "uuid-" + std::to_string(id); }

// What a server gives to its member, and the member while it runs.
class Host {
 public:
  Host(const std::string& dir, uint64_t id) : id_(id), raft_(UuidOf(id), obs::NullLogger()) {
    options_.data_dir = dir;
    options_.apply_level = kApplyLevel;
    raftnode::Options& raft_options = options_.raft;
    raft_options.tick = std::chrono::milliseconds(20);
    raft_options.disk = {.warn_percent = 0, .full_percent = 100, .min_free_bytes = 0};
    raft_options.wal.segment_bytes = 1 << 20;
    raft_options.log_keep_bytes = raft_options.log_hold_bytes = 0;
    raft_options.flush_log_bytes = 1 << 20;
    auto raft = [this](auto connection) { return raft_.Open(std::move(connection)); };
    auto snapshots = [this](auto connection) { return snapshots_.Open(connection); };
    auto listener = net::Listener::Start(
        loop_, {.address = "127.0.0.1:0",
                .services = {{net::Service::kRaft, raft}, {net::Service::kSnapshots, snapshots}},
                .others = {}});
    EXPECT_TRUE(listener.ok()) << listener.status();
    listener_ = *std::move(listener);
  }
  ~Host() {
    Stop();
    listener_.reset();
  }

  std::string address() const { return "127.0.0.1:" + std::to_string(listener_->port()); }

  void Start(const catalog::BirthCertificate& birth) {
    auto start = [&](const raftnode::Options& raft, const member::ReplicaEnvironment& env) {
      return MetaReplica::Start(
          {.raft = raft, .hash_check = {.every = std::chrono::milliseconds(100)}}, birth, id_, env,
          {log, hub});
    };
    auto member = member::GroupMember::Start(
        options_, {.kind = datadir::ServerKind::kMeta, .uuid = UuidOf(id_), .birth = birth},
        services_, start);
    ASSERT_TRUE(member.ok()) << member.status();
    member_ = *std::move(member);
  }
  // Follows the log from its first entry.
  void StartVoter(const catalog::BirthCertificate& birth, uint64_t most_entries) {
    options_.raft.log_hold_bytes = size_t{1} << 30;
    options_.raft.log_hold_entries = most_entries;
    ASSERT_TRUE(member::KeepVote(*fs_, options_.data_dir, *storage::NewMemoryEngine()).ok());
    member::Services services = services_;
    services.on_fatal = [this](const absl::Status& why) {
      EXPECT_NE(why.ToString().find("log retention"), std::string::npos) << why;
      vote_ended = true;
    };
    auto voter = member::StartLogVoter(
        options_, {.kind = datadir::ServerKind::kMeta, .uuid = UuidOf(id_), .birth = birth},
        services);
    ASSERT_TRUE(voter.ok()) << voter.status();
    member_ = *std::move(voter);
  }
  void SetCapacity(uint64_t bytes) { fs_->SetCapacity(bytes); }
  void Stop() { member_.reset(); }
  // The sum leaves out spare files, because their size depends on how the entries were batched.
  uintmax_t LogBytes() const {
    uintmax_t bytes = 0;
    const std::string dir = datadir::Paths{options_.data_dir}.log();
    const std::vector<std::string> names = fs_->List(dir).value();
    for (const std::string& name : names) {
      if (!name.ends_with(".wal")) continue;
      bytes += fs_->FileSize(fmt::format("{}/{}", dir, name)).value_or(0);  // it may be gone
    }
    return bytes;
  }
  double Checks() { return metrics_.AddCounter("kdb_hash_checks_total", "").Value(); }

  CatalogLog log;
  StateHub hub;
  std::atomic<bool> fetched = false;
  bool stray_record = false;  // from the next start on its engine holds one, as if of a bug
  std::atomic<bool> damaged = false;
  std::atomic<bool> vote_ended = false;

 private:
  const uint64_t id_;
  const std::unique_ptr<MemoryFileSystem> fs_ = std::make_unique<MemoryFileSystem>();
  SystemClock clock_;
  obs::Registry metrics_;
  const storage::EngineFactory open_engine_ = [this](const std::string& dir) {
    auto engine = storage::OpenMemoryEngine(*fs_, dir);
    if (engine.ok() && stray_record) {
      auto batch = (*engine)->NewBatch();
      batch->Put("stray", "record");
      EXPECT_TRUE((*engine)->Write(*batch).ok());
    }
    return engine;
  };
  member::Options options_;
  rpc::AdminClient admin_client_;
  member::AdminNewcomers newcomers_{admin_client_};
  net::Loop loop_{"raft"};
  member::RaftService raft_;
  member::SnapshotService snapshots_;
  const member::Services services_{.fs = *fs_,
                                   .clock = clock_,
                                   .metrics = metrics_,
                                   .logger = obs::NullLogger(),
                                   .open_engine = open_engine_,
                                   .raft = raft_,
                                   .snapshots = snapshots_,
                                   .newcomers = newcomers_,
                                   .loop = loop_,
                                   .on_fatal =
                                       [this](const absl::Status& status) {
                                         EXPECT_TRUE(stray_record && IsDamage(status)) << status;
                                         damaged = true;
                                       },
                                   .restart = [this] { fetched = true; }};
  std::unique_ptr<net::Listener> listener_;
  std::unique_ptr<member::GroupMember> member_;
};

class MetaMemberTest : public ::testing::Test {
 protected:
  MetaMemberTest() {
    birth_.set_cluster_id("c1");
    birth_.add_hash_seed(1);
    birth_.add_hash_seed(2);
    for (uint64_t id = 1; id <= kMembers; ++id) {
      Host& host = hosts_[id - 1].emplace("/data", id);
      catalog::Member& member = *birth_.add_members();
      member.set_id(id);
      member.set_uuid(UuidOf(id));
      member.set_address(host.address());
    }
    for (auto& host : hosts_) host->Start(birth_);
  }

  Host& Leader() {
    Host* leader = nullptr;
    Eventually("a leader", [&] {
      for (auto& host : hosts_) {
        if (host->log.IsLeader()) leader = &*host;
      }
      return leader != nullptr;
    });
    return *leader;
  }
  // Logs a group whose servers have long names.
  void Register(uint64_t gid, size_t bytes) {
    metalog::Command command;
    command.mutable_register_group()->set_gid(gid);
    catalog::Member& member = *command.mutable_register_group()->add_members();
    member.set_id(1);
    member.set_uuid(std::to_string(gid));
    member.set_address("kv-" + std::to_string(gid) + ":1");
    member.set_name(std::string(bytes, 'n'));
    Eventually("the command", [&] {
      const SteadyTime deadline = std::chrono::steady_clock::now() + kPatience;
      return Leader().log.Propose(command, deadline).ok();
    });
  }
  // Returns a stopped member that needs a snapshot.
  Host* LeaveOneBehind() {
    Register(1, 10);
    Host* const behind = &Leader() == &*hosts_[0] ? &*hosts_[1] : &*hosts_[0];
    behind->Stop();
    for (uint64_t gid = 2; gid < 12; ++gid) Register(gid, CatalogLog::kMaxCommandBytes - 1000);
    Eventually("the others to cut their logs", [&] { return Leader().LogBytes() < 8 << 20; });
    return behind;
  }

  catalog::BirthCertificate birth_;
  std::array<std::optional<Host>, kMembers> hosts_;
};

TEST_F(MetaMemberTest, OneThatIsFarBehindStartsAgainOnASnapshot) {
  Host* const behind = LeaveOneBehind();
  behind->Start(birth_);
  Eventually("a snapshot", [&] { return behind->fetched.load(); });
  behind->Stop();
  behind->Start(birth_);
  EXPECT_GE(behind->hub.Latest()->catalog().groups_size(), 2);  // of its log it had the first alone
  Register(12, 10);
  Eventually("the last group", [&] { return behind->hub.Latest()->catalog().groups_size() == 12; });
}

TEST_F(MetaMemberTest, ASnapshotFitsOnADiskSmallerThanTheUsualReserve) {
  Host* const behind = LeaveOneBehind();
  behind->SetCapacity(snapshot::ReceiverOptions().reserve_bytes - 1);
  behind->Start(birth_);
  Eventually("a snapshot", [&] { return behind->fetched.load(); });
}

TEST_F(MetaMemberTest, ALogVoterStopsAtItsLimitOfEntries) {
  constexpr uint64_t kMostEntries = 10;
  Register(1, 10);
  Host& voter = *hosts_[2];
  voter.Stop();
  voter.StartVoter(birth_, kMostEntries);
  for (uint64_t i = 0; i < kMostEntries; ++i) Register(2 + i, 10);
  Eventually("the end of the vote", [&] { return voter.vote_ended.load(); });
}

TEST_F(MetaMemberTest, ACatalogThatIsNotLikeTheOthersIsFound) {
  Register(1, 10);
  Eventually("a check that all pass", [&] {
    return std::all_of(hosts_.begin(), hosts_.end(), [](auto& host) { return host->Checks() > 0; });
  });
  Host& other = *hosts_[2];
  other.Stop();
  other.stray_record = true;
  other.Start(birth_);
  Eventually("the damage", [&] { return other.damaged.load(); });
}

}  // namespace
}  // namespace kdb::meta
