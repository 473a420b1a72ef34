// The hash check among three replicas that share a log: who is found to differ, and who is not.
#include "pkg/hashcheck/hash_check.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "pkg/base/damage.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::hashcheck {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr milliseconds kEvery{10'000};

// A moment of an engine that cannot be read.
class RottenSnapshot final : public storage::Reader {
 public:
  explicit RottenSnapshot(absl::Status status) : status_(std::move(status)) {}
  absl::StatusOr<bool> Get(std::string_view, std::string*) const override { return status_; }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view,
                                                 std::string_view) const override {
    return std::make_unique<Nothing>(status_);
  }

 private:
  class Nothing final : public storage::Iterator {
   public:
    explicit Nothing(absl::Status status) : status_(std::move(status)) {}
    bool Valid() const override { return false; }
    void SeekToFirst() override {}
    void SeekToLast() override {}
    void Seek(std::string_view) override {}
    void SeekForPrev(std::string_view) override {}
    void Next() override {}
    void Prev() override {}
    std::string_view key() const override { return {}; }
    std::string_view value() const override { return {}; }
    absl::Status status() const override { return status_; }

   private:
    const absl::Status status_;
  };
  const absl::Status status_;
};

// Counted by whoever else has `count`.
class CountedSnapshot final : public storage::Reader {
 public:
  CountedSnapshot(std::unique_ptr<storage::Snapshot> of, std::shared_ptr<const int> count)
      : of_(std::move(of)), count_(std::move(count)) {}
  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return of_->Get(key, value);
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override {
    return of_->NewIterator(lower, upper);
  }

 private:
  const std::unique_ptr<storage::Snapshot> of_;
  const std::shared_ptr<const int> count_;
};

class HashCheckTest : public ::testing::Test {
 protected:
  struct Node {
    std::unique_ptr<storage::Engine> engine = storage::NewMemoryEngine();
    std::unique_ptr<testing::SimExecutor> executor;
    obs::Registry metrics;
    absl::Status damage;
    bool reachable = true;
    absl::Status readable;
    std::shared_ptr<const int> snapshots = std::make_shared<int>();
    std::unique_ptr<HashCheck> check;
  };

  HashCheckTest() : nodes_(4) {
    for (raft::NodeId id : kMembers) {
      nodes_[id].executor = loop_.NewExecutor("background");
      Start(id);
      for (int i = 0; i < 1000; ++i) Put(id, fmt::format("key{}", i), std::string(1000, 'v'));
    }
    status_.id = 1;
    status_.conf.voters = {1, 2, 3};
  }

  void Start(raft::NodeId id) {
    Node& node = nodes_[id];
    auto propose = [this](const std::optional<raft::StateHash>& verdict,
                          const std::function<void(bool)>& done) {
      loop_.After(milliseconds(1), [this, verdict, done] {
        Log(verdict);
        done(true);
      });
    };
    node.check = std::make_unique<HashCheck>(
        HashCheckOptions{.every = every_, .bytes_per_second = rate_, .range_bytes = 300'000},
        *node.executor, clock_, obs::NullLogger(), node.metrics,
        HashCheck::Links{.propose = propose, .on_damage = [&node](const absl::Status& why) {
                           node.damage.Update(why);
                         }});
  }

  void Put(raft::NodeId id, const std::string& key, const std::string& value) {
    auto batch = nodes_[id].engine->NewBatch();
    batch->Put(key, value);
    ASSERT_TRUE(nodes_[id].engine->Write(*batch).ok());
  }

  // All apply it, and go on to change their state.
  void Log(const std::optional<raft::StateHash>& verdict) {
    ++index_;
    if (verdict) ++verdicts_;
    if (!verdict && by_range_) {
      const Node& leader = nodes_[status_.id];
      const HashRange range = leader.check->NextRange(*leader.engine).value();
      starts_.push_back(range.start);
      for (raft::NodeId id : kMembers) Put(id, std::string(kHashRangeKey), EncodeHashRange(range));
    }
    for (raft::NodeId id : kMembers) {
      Node& node = nodes_[id];
      if (verdict) {
        node.check->OnHashVerdict(*verdict);
      } else if (!node.readable.ok()) {
        node.check->OnHashPoint(index_, std::make_unique<RottenSnapshot>(node.readable));
      } else {
        node.check->OnHashPoint(
            index_, std::make_unique<CountedSnapshot>(node.engine->NewSnapshot(), node.snapshots));
      }
      Put(id, "later", std::to_string(id));  // behind the point they may differ
    }
  }

  void RunFor(std::chrono::nanoseconds span) {
    for (std::chrono::nanoseconds end = loop_.Now() + span; loop_.Now() < end;) {
      loop_.RunFor(look_);
      for (raft::NodeId id : kMembers) {
        const raft::StateHash newest = nodes_[id].check->Newest();
        if (id == status_.id || !nodes_[id].reachable || newest.index == 0) continue;
        nodes_[status_.id].check->OnPeerHash(id, newest);
      }
      nodes_[status_.id].check->Lead(status_);
      for (raft::NodeId id : kMembers) Put(id, "later", "");
    }
  }

  std::vector<raft::NodeId> Damaged() {
    std::vector<raft::NodeId> damaged;
    for (raft::NodeId id : kMembers) {
      if (!nodes_[id].damage.ok()) damaged.push_back(id);
    }
    return damaged;
  }
  // The snapshots of each that are held.
  std::vector<int64_t> Snapshots() {
    std::vector<int64_t> held;
    for (raft::NodeId id : kMembers) held.push_back(nodes_[id].snapshots.use_count() - 1);
    return held;
  }
  double Count(raft::NodeId id, const std::string& name) {
    return nodes_[id].metrics.AddCounter(name, "").Value();
  }

  static constexpr raft::NodeId kMembers[] = {1, 2, 3};
  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 0};
  milliseconds every_ = kEvery;
  milliseconds look_{100};
  uint64_t rate_ = 0;
  bool by_range_ = false;
  std::vector<std::string> starts_;  // of the logged ranges
  std::vector<Node> nodes_;          // by id
  raft::Index index_ = 7;
  int verdicts_ = 0;
  raft::RaftStatus status_;
};

TEST_F(HashCheckTest, ReplicasThatAgreeAreFoundToAgainAndAgain) {
  RunFor(kEvery * 3 + seconds(3));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>());
  EXPECT_EQ(verdicts_, 3);
  for (raft::NodeId id : kMembers) EXPECT_EQ(Count(id, "kdb_hash_checks_total"), 3) << id;
}

TEST_F(HashCheckTest, OneChangedValueOfAFollowerIsFound) {
  std::string changed(1000, 'v');
  changed.back() = 'w';
  Put(3, "key500", changed);
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>{3});
  EXPECT_TRUE(IsDamage(nodes_[3].damage)) << nodes_[3].damage;
  EXPECT_THAT(nodes_[3].damage.ToString(), HasSubstr("hash check: as of log entry 8"));
}

TEST_F(HashCheckTest, ALostKeyOfTheLeaderIsFoundAndTheOthersAreRight) {
  auto batch = nodes_[1].engine->NewBatch();
  batch->Delete("key999");
  ASSERT_TRUE(nodes_[1].engine->Write(*batch).ok());
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>{1});
}

TEST_F(HashCheckTest, WithoutAQuorumThatAgreesNobodyIsJudged) {
  for (raft::NodeId id : kMembers) Put(id, "key1", std::to_string(id));
  RunFor(kEvery * 2 + seconds(3));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>());
  EXPECT_EQ(verdicts_, 0);
  EXPECT_EQ(Count(1, "kdb_hash_checks_undecided_total"), 2);
}

TEST_F(HashCheckTest, TwoOfThreeAreEnoughAndNotOneOfTwo) {
  nodes_[2].reachable = false;
  Put(3, "key1", "other");
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(verdicts_, 0) << "which of the two is right is not known";
  nodes_[2].reachable = true;
  RunFor(seconds(1));
  EXPECT_EQ(verdicts_, 1);
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>{3});
}

TEST_F(HashCheckTest, ADifferenceIsToldWhileAMemberIsAway) {
  nodes_[2].reachable = false;
  Put(3, "key1", "other");
  RunFor(kEvery * 2 + seconds(3));
  EXPECT_EQ(verdicts_, 0);
  EXPECT_GE(Count(1, "kdb_hash_checks_undecided_total"), 1);
}

TEST_F(HashCheckTest, ASlowReplicaIsJudgedWhenItIsDone) {
  Put(3, "key1", "other");
  nodes_[3].executor->Pause();
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(verdicts_, 1);
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>());
  nodes_[3].executor->Resume();
  RunFor(seconds(1));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>{3});
}

TEST_F(HashCheckTest, WhatItCannotReadIsDamage) {
  nodes_[2].readable = DamageError("block checksum mismatch");
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>{2});
  EXPECT_THAT(nodes_[2].damage.ToString(), HasSubstr("hashing the state: block checksum mismatch"));
}

TEST_F(HashCheckTest, WhatItCannotReadNowIsLeftToTheNextCheck) {
  nodes_[1].readable = absl::UnavailableError("too many open files");
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>());
  EXPECT_EQ(verdicts_, 0);
  nodes_[1].readable = absl::OkStatus();
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(verdicts_, 1);
}

TEST_F(HashCheckTest, ALearnerIsJudgedAndDoesNotVote) {
  status_.conf.voters = {1, 2};
  status_.conf.learners = {3};
  Put(3, "key1", "other");
  Put(2, "key1", "other");
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(verdicts_, 0);
  Put(2, "key1", std::string(1000, 'v'));
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>{3});
}

TEST_F(HashCheckTest, ItReadsNoFasterThanItMay) {
  rate_ = 1 << 20;
  for (raft::NodeId id : kMembers) {
    Start(id);
    for (int i = 0; i < 5; ++i) Put(id, fmt::format("more{}", i), std::string(1 << 20, 'v'));
  }
  RunFor(kEvery + seconds(4));
  EXPECT_EQ(verdicts_, 0);
  RunFor(seconds(4));
  EXPECT_EQ(verdicts_, 1);
}

TEST_F(HashCheckTest, ASlowReplicaIsJudgedWhenHashingTakesLongerThanFromCheckToCheck) {
  rate_ = 80 << 10;  // 12 s, when there are 10 from check to check
  for (raft::NodeId id : kMembers) Start(id);
  for (int i = 0; i < 300; ++i) Put(3, fmt::format("more{}", i), std::string(1000, 'v'));
  RunFor(kEvery * 6);
  EXPECT_GE(verdicts_, 1);
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>{3});
}

// They hear of each other once a second.
TEST_F(HashCheckTest, AreJudgedHoweverOftenTheyAreChecked) {
  every_ = milliseconds(100);
  look_ = seconds(1);
  for (raft::NodeId id : kMembers) Start(id);
  RunFor(seconds(30));
  EXPECT_GE(verdicts_, 7);
}

// What is deleted while a snapshot is held stays on the disk.
TEST_F(HashCheckTest, ALeaderWhoseDiskFillsUpHoldsNoSnapshotAndBeginsNoCheck) {
  rate_ = 200 << 10;  // 5 s
  for (raft::NodeId id : kMembers) Start(id);
  RunFor(kEvery + seconds(1));
  EXPECT_THAT(Snapshots(), ElementsAre(1, 1, 1));
  nodes_[1].check->SetRoom(false);
  RunFor(seconds(2));  // a step takes 1.3
  EXPECT_THAT(Snapshots(), ElementsAre(0, 1, 1));
  RunFor(kEvery * 3);
  EXPECT_THAT(Snapshots(), ElementsAre(0, 0, 0));
  EXPECT_EQ(index_, 8u) << "one check, and no verdict";
  nodes_[1].check->SetRoom(true);
  RunFor(seconds(7));
  EXPECT_EQ(verdicts_, 1);
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>());
}

TEST_F(HashCheckTest, AFollowerWhoseDiskFillsUpIsNotJudgedUntilThereIsRoom) {
  Put(3, "key1", "other");
  nodes_[3].check->SetRoom(false);
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(verdicts_, 1);
  EXPECT_THAT(Snapshots(), ElementsAre(0, 0, 0));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>());
  nodes_[3].check->SetRoom(true);
  RunFor(kEvery + seconds(1));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>{3});
}

TEST_F(HashCheckTest, AReportShowsADifferenceAndNoLeaderJudgesIt) {
  Put(3, "key1", "other");
  for (raft::NodeId id : kMembers)
    nodes_[id].check->OnReportPoint(7, nodes_[id].engine->NewSnapshot());
  for (raft::NodeId leader : kMembers) {
    status_.id = leader;
    RunFor(seconds(2));
  }
  EXPECT_EQ(verdicts_, 0);
  EXPECT_EQ(nodes_[1].check->NewestReport().index, 7u);
  ASSERT_TRUE(nodes_[3].check->NewestReport().hash);
  EXPECT_EQ(nodes_[1].check->NewestReport().hash, nodes_[2].check->NewestReport().hash);
  EXPECT_NE(nodes_[1].check->NewestReport().hash, nodes_[3].check->NewestReport().hash);
  // A log of release 0.3.0 may have a verdict about it.
  nodes_[3].check->OnHashVerdict({.index = 7, .digest = 1});
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>());
}

TEST_F(HashCheckTest, AReportSaysWhyItHasNoHashAndReportsNoDamage) {
  nodes_[1].check->OnReportPoint(7, std::make_unique<RottenSnapshot>(DamageError("bad block")));
  nodes_[2].check->OnReportPoint(
      7, std::make_unique<CountedSnapshot>(nodes_[2].engine->NewSnapshot(), nodes_[2].snapshots));
  nodes_[2].check->SetRoom(false);
  RunFor(seconds(1));
  EXPECT_THAT(nodes_[1].check->NewestReport().failure, HasSubstr("bad block"));
  EXPECT_THAT(nodes_[2].check->NewestReport().failure, HasSubstr("disk is filling up"));
  EXPECT_THAT(Snapshots(), ElementsAre(0, 0, 0));
  EXPECT_EQ(Damaged(), std::vector<raft::NodeId>());
}

TEST_F(HashCheckTest, ItCanBeSwitchedOff) {
  for (raft::NodeId id : kMembers) Start(id);
  nodes_[1].check = std::make_unique<HashCheck>(
      HashCheckOptions{.every = milliseconds(0)}, *nodes_[1].executor, clock_, obs::NullLogger(),
      nodes_[1].metrics,
      HashCheck::Links{.propose = [](auto, auto) { FAIL(); }, .on_damage = nullptr});
  RunFor(kEvery * 3);
  EXPECT_EQ(index_, 7u);
}

// The state has four ranges. A full range takes a second.
class RangeCheckTest : public HashCheckTest {
 protected:
  RangeCheckTest() {
    by_range_ = true;
    rate_ = 256 << 10;
    every_ = seconds(100);
    for (raft::NodeId id : kMembers) Start(id);
    RunFor(every_ + seconds(5));
  }
};

TEST_F(RangeCheckTest, TheLeaderRestsBetweenRangesAndPausesBetweenCycles) {
  for (size_t ranges = 1; ranges <= 4; ++ranges) {
    EXPECT_EQ(starts_.size(), ranges);
    EXPECT_THAT(Snapshots(), ElementsAre(0, 0, 0));
    RunFor(seconds(10));
  }
  RunFor(seconds(80));
  EXPECT_EQ(Count(2, "kdb_hash_checks_total"), 4);
  EXPECT_EQ(Count(2, "kdb_hash_cycles_total"), 1);
  RunFor(seconds(10));
  EXPECT_EQ(starts_.at(4), "");
}

TEST_F(RangeCheckTest, DamageIsFoundWhenItsRangeComes) {
  Put(3, "key999", "other");
  RunFor(seconds(20));
  EXPECT_THAT(Damaged(), ElementsAre());
  RunFor(seconds(10));
  EXPECT_THAT(Damaged(), ElementsAre(3));
}

TEST_F(RangeCheckTest, TheNextLeaderContinues) {
  status_.id = 2;
  RunFor(seconds(30));
  EXPECT_EQ(starts_.size(), 4);
  EXPECT_EQ(Count(2, "kdb_hash_cycles_total"), 1);
}

TEST_F(RangeCheckTest, ARestartOfAllRepeatsOnlyTheNewestRange) {
  RunFor(seconds(10));
  for (raft::NodeId id : kMembers) Start(id);
  RunFor(every_ + seconds(5));
  EXPECT_NE(starts_.at(1), "");
  EXPECT_EQ(starts_.at(2), starts_.at(1));
}

TEST_F(RangeCheckTest, ARangeThatTheLeaderCouldNotReadIsRepeated) {
  nodes_[1].readable = absl::UnavailableError("too many open files");
  RunFor(every_ + seconds(10));
  EXPECT_EQ(starts_.at(2), starts_.at(1));
}

TEST_F(RangeCheckTest, AnUndecidedRangeIsRepeated) {
  for (raft::NodeId id : kMembers) Put(id, "key500", std::to_string(id));
  RunFor(every_ + seconds(15));
  EXPECT_EQ(starts_.at(2), starts_.at(1));
  EXPECT_EQ(Count(1, "kdb_hash_checks_undecided_total"), 2);
}

TEST_F(RangeCheckTest, ARangeWithoutAQuorumOfAnswersIsRepeated) {
  nodes_[2].reachable = nodes_[3].reachable = false;
  RunFor(every_ + seconds(15));
  EXPECT_EQ(starts_.at(2), starts_.at(1));
}

}  // namespace
}  // namespace kdb::hashcheck
