// Replicas of one group in simulated time: what a fenced one does, and what it tells a rescue.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>

#include "pkg/datadir/abandoned.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/server/backup_source.h"
#include "pkg/server/copies/copy_source.h"
#include "pkg/server/kv_replica.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"
#include "pkg/wire/loan.h"

namespace kdb::server {
namespace {

using namespace std::chrono_literals;

constexpr char kFencedDir[] = "/data";

class FenceTest : public ::testing::Test, private raftnode::Transport {
 protected:
  struct Machine {
    MemoryFileSystem fs;
    std::unique_ptr<storage::MemoryEngine> engine = storage::NewMemoryEngine();
    std::unique_ptr<testing::SimExecutor> executor;
    obs::Registry metrics;
    std::unique_ptr<KvReplica> replica;
    int sent = 0;  // raft messages
  };

  FenceTest() {
    options_.raft.paths = {kFencedDir};
    options_.raft.wal.segment_bytes = 64 << 10;
    options_.raft.wal.seed = 1;
  }
  ~FenceTest() override {
    for (const auto& [id, _] : machines_) Stop(id);
  }

  // Member 1 leads, and the group owns slot 0.
  void Found(raft::NodeId members) {
    birth_.set_cluster_id("c1");
    birth_.set_gid(2);
    for (uint64_t seed : {1, 2}) birth_.add_hash_seed(seed);
    for (raft::NodeId id = 1; id <= members; ++id) {
      catalog::Member& member = *birth_.add_members();
      member.set_id(id);
      member.set_uuid(std::to_string(id));
      machines_[id].executor = loop_.NewExecutor(member.uuid());
    }
    for (raft::NodeId id = 1; id <= members; ++id) Start(id);
    loop_.RunFor(2s);
    replica(1).OwnSlots({.slots = {0}, .epoch = 1, .assignment = 1},
                        [](const absl::Status& owned) { EXPECT_TRUE(owned.ok()) << owned; });
    ASSERT_TRUE(Commits(1));
  }
  void Start(raft::NodeId id) {
    Machine& m = machines_.at(id);
    Executor& all = *m.executor;
    const member::ReplicaEnvironment env{
        .fs = m.fs,
        .engine = *m.engine,
        .transport = *this,
        .clock = clock_,
        .executors = {all, all, all, all, all},
        .metrics = m.metrics,
        .logger = obs::NullLogger(),
        .seed = id,
        .on_fatal = [](const absl::Status& why) { ADD_FAILURE() << why; },
        .on_snapshot_needed = [](std::optional<raft::Index>) {},
        .on_disk = [](raftnode::DiskLevel) {}};
    m.sent = 0;
    m.replica = KvReplica::Start(options_, birth_, id, env, {&all}).value();
  }
  void Stop(raft::NodeId id) {
    machines_.at(id).executor->Drop();
    machines_.at(id).replica.reset();
  }
  // It writes nothing more, and its engine loses all that was not flushed.
  void Kill(raft::NodeId id) {
    Machine& m = machines_.at(id);
    m.fs.faults().StopAfter(0);
    Stop(id);
    m.fs.Crash();
    m.engine = storage::NewMemoryEngine();
  }
  void Fence(raft::NodeId id) {
    Stop(id);
    ASSERT_TRUE(datadir::Abandon(machines_.at(id).fs, kFencedDir).ok());
    Start(id);
  }

  KvReplica& replica(raft::NodeId id) { return *machines_.at(id).replica; }
  // Proposes one entry, which opens a session.
  bool Commits(raft::NodeId id, std::chrono::milliseconds wait = 100ms) {
    session_ = seq_ = 0;
    replica(id).OpenSession([this](const absl::StatusOr<kv::OpenedSession>& opened) {
      if (opened.ok()) session_ = opened->session;
    });
    loop_.RunFor(wait);
    return session_ != 0;
  }
  // Sends a command to member 1, in the newest session.
  std::string Execute(const wire::CommandArgs& args) {
    wire::Op op;
    op.commands.push_back(args);
    wire::BatchBuilder batch;
    batch.AddOp(op);
    ++seq_;
    std::string reply;
    replica(1).Write(batch.Finish({session_, seq_, seq_, true, true}),
                     [&reply](const absl::StatusOr<Payload>& answer) {
                       reply = wire::DecodeBatchReply(answer.value().view())->results.at(0).reply;
                     });
    loop_.RunFor(100ms);
    return reply;
  }
  rescuepb::ServerState Inspect(raft::NodeId id) {
    const datadir::Identity identity{.uuid = std::to_string(id), .birth = birth_};
    const CopySource source(machines_.at(id).fs, kFencedDir, /*disk_warn_percent=*/85);
    return source.Inspect(identity, machines_.at(id).replica.get()).value();
  }
  // Returns the index of the last entry in the answer.
  absl::StatusOr<raft::Index> ReadLog(raft::NodeId id, raft::Index first, bool whole) {
    backuppb::ReadLogRequest request;
    request.set_first(first);
    request.set_last(UINT64_MAX);
    request.set_whole(whole);
    absl::StatusOr<backuppb::ReadLogReply> reply;
    replica(id).backups().ReadLog(request, [&reply](auto answer) { reply = std::move(answer); });
    loop_.RunFor(1ms);
    if (!reply.ok()) return reply.status();
    return first + static_cast<raft::Index>(reply->entries_size()) - 1;
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 1'700'000'000'000};
  KvReplicaOptions options_;
  std::map<raft::NodeId, Machine> machines_;

 private:
  void SetPeers(std::vector<raftnode::Peer>, raft::Index) override {}
  void Send(std::vector<raft::Message> messages) override {
    for (raft::Message& message : messages) {
      ++machines_.at(message.from).sent;
      loop_.After(1ms, [this, message = std::move(message)] {
        if (const auto& to = machines_.at(message.to).replica) to->node().Deliver({message});
      });
    }
  }

  catalog::BirthCertificate birth_;
  uint64_t session_ = 0;
  uint64_t seq_ = 0;
};

TEST_F(FenceTest, AFencedFollowerNeitherAcknowledgesNorVotes) {
  Found(3);
  Stop(3);
  ASSERT_TRUE(Commits(1));
  Fence(2);
  const uint64_t last_index = Inspect(2).last_index();
  EXPECT_FALSE(Commits(1));
  loop_.RunFor(10s);
  EXPECT_FALSE(replica(1).leads());
  EXPECT_EQ(machines_[2].sent, 0);
  EXPECT_EQ(Inspect(2).last_index(), last_index);
}

TEST_F(FenceTest, TheOnlyVoterNeverLeadsAgain) {
  Found(1);
  EXPECT_TRUE(Inspect(1).leads());
  Fence(1);
  for (int start = 0; start < 2; ++start) {
    loop_.RunFor(10s);
    EXPECT_TRUE(Inspect(1).fenced());
    EXPECT_FALSE(Inspect(1).leads());
    EXPECT_FALSE(Commits(1));
    absl::Status read;
    replica(1).node().Read([&read](const absl::Status& status) { read = status; });
    loop_.RunFor(100ms);
    EXPECT_TRUE(absl::IsFailedPrecondition(read)) << read;
    Kill(1);
    Start(1);
  }
}

TEST_F(FenceTest, OnlyAFencedMemberGivesItsUncommittedTail) {
  Found(3);
  const rescuepb::ServerState before = Inspect(1);
  Stop(2);
  Stop(3);
  EXPECT_FALSE(Commits(1));
  EXPECT_TRUE(absl::IsFailedPrecondition(ReadLog(1, 1, /*whole=*/true).status()));
  Fence(1);
  loop_.RunFor(1s);
  const rescuepb::ServerState after = Inspect(1);
  EXPECT_EQ(after.last_index(), before.last_index() + 1);
  EXPECT_EQ(after.last_term(), before.term());
  EXPECT_EQ(after.whole_until_ms(), before.whole_until_ms()) << "the tail's time promises too much";
  EXPECT_THAT(after.voters(), ::testing::ElementsAre(1, 2, 3));
  EXPECT_EQ(ReadLog(1, 1, /*whole=*/false).value(), before.last_index());
  EXPECT_EQ(ReadLog(1, 1, /*whole=*/true).value(), after.last_index());
}

TEST_F(FenceTest, ASurvivorThatWasKilledAppliesWhatItsLogKnowsToBeCommitted) {
  Found(3);
  loop_.RunFor(10s);
  const int64_t written_ms = clock_.WallMillis();
  // The second write counts as part of a stream, so the log's mark is not due before the kill.
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(Commits(1, 50ms));
  const uint64_t last_index = Inspect(2).last_index();
  for (raft::NodeId id : {1, 2, 3}) Kill(id);
  loop_.RunFor(10ms);  // a heartbeat on its way would tell it more
  Start(2);
  loop_.RunFor(10s);
  for (const bool fenced : {false, true}) {
    const rescuepb::ServerState state = Inspect(2);
    EXPECT_EQ(state.fenced(), fenced);
    EXPECT_EQ(state.last_index(), last_index);
    // The commit index reaches the disk with the next entry.
    EXPECT_EQ(replica(2).state().applied_index(), last_index - 1);
    EXPECT_NEAR(static_cast<double>(state.whole_until_ms() - written_ms), 0, 20);
    Kill(2);
    Fence(2);
    loop_.RunFor(1s);
  }
}

TEST_F(FenceTest, AFencedMemberKeepsItsLog) {
  Found(3);
  options_.raft.log_keep_bytes = 0;
  options_.raft.log_step_bytes = options_.raft.flush_log_bytes = 1;
  Kill(2);
  Fence(2);
  Kill(3);
  Start(3);
  loop_.RunFor(5s);
  EXPECT_TRUE(absl::IsOutOfRange(ReadLog(3, 1, /*whole=*/false).status()));
  EXPECT_EQ(ReadLog(2, 1, /*whole=*/true).value(), Inspect(2).last_index());
}

TEST_F(FenceTest, WithoutRoomForAFlushItAppliesOnlyWhatACheckpointNeeds) {
  Found(3);
  const uint64_t last_index = Inspect(2).last_index();
  Kill(2);
  machines_[2].fs.SetCapacity(8 << 20);
  Fence(2);
  loop_.RunFor(1s);
  EXPECT_TRUE(replica(2).Started().ok());
  EXPECT_EQ(replica(2).state().applied_index(), 1);
  EXPECT_EQ(ReadLog(2, 1, /*whole=*/true).value(), last_index);
}

TEST_F(FenceTest, AnOpenLoanToAnotherHomeLowersTheTime) {
  Found(1);
  const int64_t lent_ms = clock_.WallMillis();
  const wire::LoanId id{.home = 3, .deadline_ms = lent_ms + 1000, .high = 1};
  Execute({wire::kLoanCommand, wire::EncodeLoanMessage(wire::LoanOp{
                                   .kind = wire::LoanKind::kLend, .id = id, .slots = {0}})});
  loop_.RunFor(5s);
  ASSERT_TRUE(Commits(1));
  EXPECT_NEAR(static_cast<double>(Inspect(1).whole_until_ms() - lent_ms), 0, 20);
  const int64_t returned_ms = clock_.WallMillis();
  Execute({wire::kLoanCommand,
           wire::EncodeLoanMessage(wire::LoanOp{.kind = wire::LoanKind::kReturn, .id = id})});
  EXPECT_NEAR(static_cast<double>(Inspect(1).whole_until_ms() - returned_ms), 0, 20);
}

TEST_F(FenceTest, RoomEndsAtDiskWarn) {
  Found(1);
  Stop(1);
  MemoryFileSystem& fs = machines_[1].fs;
  fs.SetCapacity(100'000'000);
  const uint64_t used = 100'000'000 - fs.DiskSpace(kFencedDir)->available_bytes;
  EXPECT_EQ(Inspect(1).room_bytes(), 85'000'000 - used);
  EXPECT_FALSE(Inspect(1).running());
  fs.SetCapacity(used + 1);
  EXPECT_EQ(Inspect(1).room_bytes(), 0);
}

TEST_F(FenceTest, ALeaderAnswersALateBeginWithStaleAndImportsNothing) {
  Found(1);
  catalog::Catalog catalog;
  catalog.set_version(9);
  replica(1).FollowCatalog(catalog);
  auto begin = [this](uint64_t move) {
    return Execute(
        {redis::kKdbImport.name, wire::EncodeImport({.move = move, .attempt = 1, .slots = {5}})});
  };
  EXPECT_THAT(begin(9), ::testing::StartsWith("-STALE"));
  EXPECT_EQ(replica(1).state().ReadSlots()->ownership->records[5].state, kv::SlotState::kAbsent);
  EXPECT_THAT(begin(10), ::testing::StartsWith("+OK"));
}

}  // namespace
}  // namespace kdb::server
