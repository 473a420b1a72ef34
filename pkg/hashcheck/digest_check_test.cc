// The digest check among replicas that share a log: who is found to differ, when, and who is not.
#include "pkg/hashcheck/digest_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <sstream>
#include <vector>

#include "pkg/base/damage.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::hashcheck {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class DigestCheckTest : public ::testing::Test {
 protected:
  struct Entry {
    std::optional<raft::Index> check = {};
    std::optional<DigestVerdict> verdict = {};
  };
  struct Replica {
    raft::Index applied = 0;
    raft::Index wrong_from = 0;  // the first entry with a wrong result; 0: none
    raft::Index lag = 0;         // entries that it leaves unapplied
    bool up = true;
    obs::Registry metrics;
    absl::Status damage;
    std::unique_ptr<DigestCheck> check;
  };

  DigestCheckTest() {
    conf_.voters = {1, 2, 3};
    for (const raft::NodeId id : conf_.voters) Start(id, 0);
  }

  // Starts it with a stored state that holds the entries up to `stored`.
  void Start(raft::NodeId id, raft::Index stored, bool verdicts = true) {
    Replica& replica = replicas_[id];
    replica.applied = stored;
    DigestCheck::Links links{
        .propose_check = [this](raft::Index agreed,
                                const DigestCheck::Done& done) { Append({.check = agreed}, done); },
        .propose_verdict =
            [this](const DigestVerdict& verdict, const DigestCheck::Done& done) {
              Append({.verdict = verdict}, done);
            },
        .on_damage =
            [&replica](const absl::Status& why) {
              replica.damage = why;
              replica.up = false;
            }};
    replica.check = std::make_unique<DigestCheck>(
        DigestCheck::Options{
            .self = id, .run = ++runs_, .started_at = stored, .verdicts = verdicts},
        clock_, obs::StreamLogger(said_), replica.metrics, std::move(links));
  }

  void Append(const Entry& entry, const DigestCheck::Done& done) {
    if (!refuse_) {
      log_.push_back(entry);
      ++(entry.check ? checks_ : verdicts_);
    }
    done(!refuse_);
  }

  void Apply(raft::NodeId id, Replica& replica) {
    while (replica.up && replica.applied + replica.lag < log_.size()) {
      const Entry& entry = log_[replica.applied++];
      const bool wrong = replica.wrong_from != 0 && replica.applied >= replica.wrong_from;
      if (entry.verdict) replica.check->OnDigestVerdict(*entry.verdict);
      if (!entry.check) continue;
      replica.check->OnDigestPoint({replica.applied, replica.applied * 100 + (wrong ? id : 0)});
      replica.check->OnDigestsAgreed(*entry.check);
    }
  }

  void RunFor(std::chrono::nanoseconds span) {
    for (const auto end = loop_.Now() + span; loop_.Now() < end;) {
      loop_.RunFor(DigestCheck::kLookEvery);
      if (busy_) log_.resize(log_.size() + 10);
      // The leader looks first, so every digest reaches it a look late.
      for (auto& [id, replica] : replicas_) {
        raft::RaftStatus status;
        status.role = id == leader_ ? raft::Role::kLeader : raft::Role::kFollower;
        status.applied = replica.applied;
        status.conf = conf_;
        if (replica.up) replica.check->Look(status);
      }
      for (auto& [id, replica] : replicas_) {
        if (replica.up && id != leader_) {
          replicas_[leader_].check->OnPeerDigest(id, replica.check->Own());
        }
        Apply(id, replica);
      }
    }
  }

  // Makes the next entry give another result on this replica, and returns its index.
  raft::Index Break(raft::NodeId id) { return replicas_[id].wrong_from = log_.size() + 1; }
  void Elect(raft::NodeId id) {
    leader_ = id;
    log_.emplace_back();
  }

  std::vector<raft::NodeId> Damaged() const {
    std::vector<raft::NodeId> damaged;
    for (const auto& [id, replica] : replicas_) {
      if (!replica.damage.ok()) damaged.push_back(id);
    }
    return damaged;
  }
  raft::Index Gauge(raft::NodeId id, const std::string& name) {
    return static_cast<raft::Index>(replicas_[id].metrics.AddGauge(name, "").Value());
  }
  raft::Index Suspect(raft::NodeId id) { return Gauge(id, "kdb_digest_first_suspect_index"); }
  // The suspect is not after the first wrong entry, and at most `checks` checks before it.
  static auto Near(raft::Index wrong, raft::Index checks = 1) {
    return ::testing::AllOf(::testing::Le(wrong), ::testing::Ge(wrong - checks * 41));
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 0};
  std::ostringstream said_;
  std::map<raft::NodeId, Replica> replicas_;
  std::vector<Entry> log_;  // entry i is log_[i - 1]
  raft::ConfState conf_;
  raft::NodeId leader_ = 1;
  uint64_t runs_ = 0;
  bool busy_ = true;
  bool refuse_ = false;
  int checks_ = 0;
  int verdicts_ = 0;
};

TEST_F(DigestCheckTest, EqualReplicasAreComparedOnceASecondWithoutVerdicts) {
  RunFor(seconds(20));
  EXPECT_EQ(checks_, 20);
  EXPECT_EQ(verdicts_, 0);
  EXPECT_EQ(Suspect(1), 0u);
  EXPECT_GT(Gauge(1, "kdb_digest_checked_index"), log_.size() - 100);
  EXPECT_EQ(said_.str(), "");
}

TEST_F(DigestCheckTest, AnIdleGroupLogsNothingAlsoWhileAMemberIsDown) {
  replicas_[3].up = false;
  RunFor(seconds(3));
  busy_ = false;
  RunFor(seconds(2));
  const size_t entries = log_.size();
  RunFor(seconds(60));
  EXPECT_EQ(log_.size(), entries);
}

TEST_F(DigestCheckTest, AGroupOfOneLogsNothing) {
  conf_.voters = {1};
  replicas_[2].up = replicas_[3].up = false;
  RunFor(seconds(5));
  EXPECT_EQ(checks_, 0);
}

TEST_F(DigestCheckTest, AFollowerThatDiffersLeavesWithinTwoSeconds) {
  RunFor(seconds(10));
  const raft::Index wrong = Break(3);
  RunFor(seconds(2));
  ASSERT_THAT(Damaged(), ElementsAre(3));
  EXPECT_TRUE(IsDamage(replicas_[3].damage));
  EXPECT_THAT(Suspect(3), Near(wrong));
  EXPECT_EQ(Suspect(1), Suspect(3));
  EXPECT_EQ(Suspect(2), 0u);
  const std::string first = "the first entry that may differ is " + std::to_string(Suspect(3));
  EXPECT_THAT(replicas_[3].damage.ToString(), HasSubstr(first));
  EXPECT_THAT(said_.str(), HasSubstr("member 3 differ from those of a majority; " + first));

  const std::string said = said_.str();
  RunFor(seconds(20));
  EXPECT_EQ(verdicts_, 1);
  EXPECT_EQ(said_.str(), said);
  conf_.voters = {1, 2};
  RunFor(seconds(1));
  EXPECT_EQ(Suspect(1), 0u) << "the member was removed";
}

TEST_F(DigestCheckTest, TheLeaderIsJudgedLikeTheOthers) {
  RunFor(seconds(10));
  const raft::Index wrong = Break(1);
  RunFor(seconds(2));
  EXPECT_THAT(Damaged(), ElementsAre(1));
  EXPECT_THAT(Suspect(1), Near(wrong));
}

TEST_F(DigestCheckTest, WithoutAMajorityNobodyLeavesUntilThereIsOne) {
  RunFor(seconds(10));
  replicas_[2].up = false;
  const raft::Index wrong = Break(3);
  RunFor(seconds(4));
  EXPECT_EQ(verdicts_, 0);
  EXPECT_THAT(Suspect(1), Near(wrong));
  EXPECT_THAT(said_.str(), HasSubstr("member 3 differ from the leader's and no majority agrees"));
  replicas_[2].up = true;
  RunFor(seconds(2));
  EXPECT_THAT(Damaged(), ElementsAre(3));
}

TEST_F(DigestCheckTest, ALearnerIsJudgedAndDoesNotVote) {
  conf_.learners = {4};
  Start(4, 0);
  replicas_[2].up = replicas_[3].up = false;
  Break(4);
  RunFor(seconds(5));
  EXPECT_EQ(verdicts_, 0);
  replicas_[2].up = true;
  RunFor(seconds(2));
  EXPECT_THAT(Damaged(), ElementsAre(4));
}

TEST_F(DigestCheckTest, AFollowerThatLagsIsJudgedAtItsOwnCheck) {
  replicas_[3].lag = 2000;
  RunFor(seconds(100));
  EXPECT_EQ(verdicts_, 0);
  const raft::Index wrong = replicas_[3].wrong_from = replicas_[3].applied + 1;
  RunFor(seconds(2));
  EXPECT_THAT(Suspect(1), Near(wrong));
  replicas_[3].lag = 0;
  RunFor(seconds(1));
  EXPECT_THAT(Damaged(), ElementsAre(3));
}

TEST_F(DigestCheckTest, AFollowerBehindTheKeptChecksIsJudgedWhenItHasCaughtUp) {
  RunFor(seconds(2));
  Break(3);
  replicas_[3].up = false;
  RunFor(DigestCheck::kCheckEvery * (DigestCheck::kMaxPoints + 10));
  replicas_[3].up = true;
  RunFor(seconds(2));
  EXPECT_THAT(Damaged(), ElementsAre(3));
}

TEST_F(DigestCheckTest, RestartsSnapshotsAndElectionsRaiseNoAlarm) {
  for (raft::NodeId round = 0; round < 12; ++round) {
    RunFor(DigestCheck::kLookEvery * (5 + round));
    const raft::NodeId id = 1 + round % 3;
    if (id == leader_) Elect(1 + id % 3);
    Start(id, round % 2 == 0 ? log_.size() / 2 : log_.size());
  }
  RunFor(seconds(3));
  EXPECT_EQ(verdicts_, 0);
  EXPECT_EQ(said_.str(), "");
  EXPECT_GT(Gauge(leader_, "kdb_digest_checked_index"), log_.size() - 100);
}

TEST_F(DigestCheckTest, AReplayThatDiffersIsSuspectFromItsStart) {
  RunFor(seconds(20));
  Start(3, 200);
  replicas_[3].wrong_from = 210;
  RunFor(seconds(2));
  EXPECT_THAT(Damaged(), ElementsAre(3));
  EXPECT_EQ(Suspect(3), 201u);
}

TEST_F(DigestCheckTest, ANewLeaderKnowsHowFarTheMembersAgreed) {
  RunFor(seconds(20));
  const raft::Index wrong = Break(1);
  Start(1, log_.size());
  Elect(2);
  RunFor(seconds(2));
  EXPECT_THAT(Damaged(), ElementsAre(1));
  EXPECT_THAT(Suspect(1), Near(wrong, 2));
}

TEST_F(DigestCheckTest, AMemberThatStartsInAnIdleGroupGetsOneCheck) {
  RunFor(seconds(3));
  busy_ = false;
  RunFor(seconds(3));
  const int before = checks_;
  Start(3, log_.size());
  replicas_[3].lag = 1;
  RunFor(seconds(10));
  EXPECT_EQ(checks_, before + 1);
}

TEST_F(DigestCheckTest, AReplacementIgnoresTheVerdictsThatItReplays) {
  RunFor(seconds(3));
  Break(3);
  RunFor(seconds(3));
  conf_.voters = {1, 2, 4};
  Start(4, 0);
  RunFor(seconds(3));
  EXPECT_THAT(Damaged(), ElementsAre(3));
  EXPECT_EQ(Suspect(4), 0u);
  EXPECT_EQ(Suspect(1), 0u);
}

TEST_F(DigestCheckTest, AVerdictCountsOnlyIfTheMembersOwnDigestDiffers) {
  DigestCheck& check = *replicas_[3].check;
  check.OnDigestPoint({.index = 5, .digest = 1});
  check.OnDigestPoint({.index = 5, .digest = 2});  // applied again
  check.OnDigestVerdict({.agreed = {.index = 5, .digest = 2}, .first_suspect = 1, .member = 3});
  check.OnDigestVerdict({.agreed = {.index = 4, .digest = 9}, .first_suspect = 1, .member = 3});
  EXPECT_THAT(Damaged(), IsEmpty());
}

TEST_F(DigestCheckTest, ARefusedVerdictIsProposedAgain) {
  Break(3);
  RunFor(seconds(1));
  refuse_ = true;
  RunFor(seconds(3));
  EXPECT_THAT(Damaged(), IsEmpty());
  refuse_ = false;
  RunFor(DigestCheck::kLookEvery);
  EXPECT_THAT(Damaged(), ElementsAre(3));
}

TEST_F(DigestCheckTest, WithoutVerdictsADifferenceIsOnlyReported) {
  Start(1, 0, /*verdicts=*/false);
  RunFor(seconds(5));
  const raft::Index wrong = Break(3);
  RunFor(seconds(10));
  EXPECT_EQ(verdicts_, 0);
  EXPECT_THAT(Suspect(1), Near(wrong));
  EXPECT_THAT(said_.str(), HasSubstr("stays in service because hash-check is 0s"));
}

}  // namespace
}  // namespace kdb::hashcheck
