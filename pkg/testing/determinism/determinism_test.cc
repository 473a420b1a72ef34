// Same log, same state: one generated log is applied cold, warm, and by the replay of an archive.
// KDB_SEED=n runs one seed, and KDB_SEEDS=n the first n.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iterator>

#include "pkg/backup/restore/log_applier.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/determinism/log_generator_test.h"
#include "pkg/testing/determinism/warm_replica_test.h"
#include "pkg/testing/seeds.h"

namespace kdb::determinism {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint64_t kWarmRuns = 3;

backuppb::Segment SegmentOf(std::span<const raftnode::CommittedEntry> entries) {
  backuppb::Segment segment;
  for (const raftnode::CommittedEntry& committed : entries) {
    raftpb::Entry& entry = *segment.add_entries();
    entry.set_index(committed.entry.index);
    entry.set_term(committed.entry.term);
    entry.set_type(static_cast<decltype(entry.type())>(committed.entry.type));
    entry.set_data(std::string(committed.entry.data.view()));
  }
  return segment;
}

// Replays from a random checkpoint in the first half. Returns the first difference.
std::string Replay(const History& history, uint64_t seed) {
  Random random(seed);
  const auto skipped = static_cast<int64_t>(random.Uniform(history.checkpoints.size() / 2));
  const raft::Index checkpoint = std::next(history.checkpoints.begin(), skipped)->first;
  const std::unique_ptr<storage::Engine> engine = history.Restore(checkpoint);
  const catalog::BirthCertificate birth = kv::TestBirth();
  catalog::Catalog catalog;
  catalog.set_cluster_id(birth.cluster_id());
  *catalog.mutable_hash_seed() = birth.hash_seed();
  const auto applier =
      backup::LogApplier::Open(catalog, birth.gid(), *engine, true, kTinyRules).value();
  while (applier->index() < history.log.size()) {
    const auto rest = std::span(history.log).subspan(applier->index());
    const auto entries = rest.first(std::min<size_t>(rest.size(), 1 + random.Uniform(60)));
    const absl::Status status = applier->Apply(SegmentOf(entries), entries.back().entry.index);
    std::string difference = CompareState(history, applier->index(), *engine);
    if (!difference.empty()) return difference;
    if (!status.ok()) return status.ToString();
  }
  return {};
}

void CompareReplicas(const testing::Seeds& seeds, uint32_t last_level) {
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    SCOPED_TRACE(fmt::format("KDB_SEED={}", seed));
    LogGenerator generator({.seed = seed, .last_level = last_level});
    const History history = generator.Generate();
    EXPECT_THAT(generator.coverage().Missing(), IsEmpty());
    EXPECT_EQ(Replay(history, seed), "") << "in the replay";
    for (uint64_t run = 0; run < kWarmRuns; ++run) {
      ASSERT_EQ(ApplyWarm(history, seed * kWarmRuns + run), "") << "on a warm replica";
    }
  }
}

TEST(DeterminismTest, ColdWarmAndReplayedReplicasAgree) {
  CompareReplicas(testing::SeedsToRun(1), kv::kApplyLevel);
}

TEST(DeterminismTest, ReplicasAtTheFloorAgree) {
  CompareReplicas(testing::SeedsToRun(1), shard::kFloor.groups);
}

// Old data and old archives have logs that end below the floor.
TEST(DeterminismTest, ReplicasAtVersion14Agree) { CompareReplicas(testing::SeedsToRun(1), 14); }

TEST(DeterminismTest, Version13ReplicasAgree) { CompareReplicas(testing::SeedsToRun(2), 13); }

// Release 0.3.0 wrote such logs. This shows that the tests above can fail.
TEST(DeterminismTest, UnguardedStepsOfTheOldLevelsMakeReplicasDiffer) {
  const History history =
      LogGenerator({.last_level = kUserLevel, .guard_old_steps = false}).Generate();
  EXPECT_THAT(ApplyWarm(history, 1), HasSubstr("has another"));
}

}  // namespace
}  // namespace kdb::determinism
