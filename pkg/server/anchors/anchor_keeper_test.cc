#include "pkg/server/anchors/anchor_keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <sstream>

#include "pkg/server/log_time_watch.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/manual.h"

namespace kdb::server {
namespace {

using raft::LogTimeReading;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class AnchorKeeperTest : public ::testing::Test {
 protected:
  static constexpr int64_t kStartMs = 1'700'000'000'000;
  static constexpr char kPath[] = "/anchor";

  AnchorKeeperTest() { Start(); }

  void Start() {
    keeper_.emplace(AnchorKeeper::Parts{.proposer = proposer_,
                                        .clock = clock_,
                                        .boot_id = boot_id_,
                                        .fs = fs_,
                                        .path = kPath,
                                        .background = background_,
                                        .logger = logger_});
  }
  void Kill() {
    fs_.faults().StopAfter(0);
    keeper_.reset();
    fs_.faults().Clear();
    log_.str("");
  }
  void Pass(int seconds) { loop_.RunFor(std::chrono::seconds(seconds)); }
  void Hear(const LogTimeReading& reading) {
    keeper_->OnLeaderTime(reading);
    background_.RunReady();
  }

  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, kStartMs};
  uint64_t boot_id_ = 1;
  MemoryFileSystem fs_;
  testing::ManualExecutor background_;
  std::ostringstream log_;
  const obs::Logger logger_ = obs::StreamLogger(log_);
  Proposer proposer_{clock_};
  std::optional<AnchorKeeper> keeper_;
};

TEST_F(AnchorKeeperTest, OnlyANewLeaderGetsTheAnchor) {
  EXPECT_EQ(keeper_->AnchorFor(4), LogTimeReading());
  Hear({4, 70, 1000});
  Pass(2);
  EXPECT_EQ(keeper_->AnchorFor(4), LogTimeReading());
  EXPECT_EQ(keeper_->AnchorFor(5), (LogTimeReading{4, 70, 3000}));
  EXPECT_THAT(log_.str(), IsEmpty());
}

TEST_F(AnchorKeeperTest, ReadingsOfOneTermTouchTheDiskOnlyAtALook) {
  Hear({4, 70, 1000});
  const uint64_t changes = fs_.faults().changes();
  for (raft::Index index = 71; index <= 80; ++index) Hear({4, index, 1000});
  EXPECT_EQ(fs_.faults().changes(), changes);
  keeper_->Look({});
  keeper_->Look({});
  EXPECT_EQ(fs_.faults().changes(), changes + 1);
  Kill();
  Pass(5);
  Start();
  EXPECT_EQ(keeper_->AnchorFor(5), (LogTimeReading{4, 80, 6000}));
}

TEST_F(AnchorKeeperTest, APowerFailureLeavesAnAnchorOfTheNewestTerm) {
  Hear({4, 70, 1000});
  Hear({5, 71, 700});
  Kill();
  fs_.Crash();
  ++boot_id_;
  Pass(5);
  Start();
  EXPECT_EQ(keeper_->AnchorFor(6), (LogTimeReading{0, 0, 5700}));
}

TEST_F(AnchorKeeperTest, ADamagedFileIsNoAnchorAndIsReplaced) {
  Hear({4, 70, 1000});
  Kill();
  ASSERT_EQ(FlipBit(fs_, kPath, 100), absl::OkStatus());
  Start();
  EXPECT_THAT(log_.str(), HasSubstr("starting without an anchor"));
  EXPECT_EQ(keeper_->AnchorFor(5), LogTimeReading());
  Hear({5, 71, 2000});
  Kill();
  Start();
  EXPECT_EQ(keeper_->AnchorFor(6), (LogTimeReading{5, 71, 2000}));
}

TEST_F(AnchorKeeperTest, AFailedWriteIsLoggedOnceAndRepeated) {
  fs_.faults().Fail(FsOp::kWrite, "anchor", 0, absl::ResourceExhaustedError("no space"), 2);
  Hear({4, 70, 1000});
  EXPECT_THAT(log_.str(), HasSubstr("no space"));
  log_.str("");
  keeper_->Look({});
  keeper_->Look({});
  EXPECT_THAT(log_.str(), IsEmpty());
  Kill();
  Start();
  EXPECT_EQ(keeper_->AnchorFor(5), (LogTimeReading{4, 70, 1000}));
}

TEST_F(AnchorKeeperTest, ALeaderAnchorsItsOwnTime) {
  proposer_.SetVoters({1});
  proposer_.StartLeading(4, 0);
  EXPECT_EQ(keeper_->LeaderTimeMs(3), 0);
  keeper_->Look({.index = 70, .term = 4});
  EXPECT_EQ(keeper_->AnchorFor(5), (LogTimeReading{4, 70, kStartMs}));
  keeper_->StopLeading(4);
  proposer_.StopLeading();
  keeper_.reset();

  Pass(5);
  clock_.JumpWall(800);
  Start();
  keeper_->OnElected(4, 99);
  proposer_.StartLeading(5, kStartMs, keeper_->Succession());
  EXPECT_EQ(proposer_.NowMs(), kStartMs + 5000);
}

TEST_F(AnchorKeeperTest, ALeaderInDoubtWarnsAndGivesNoAnchors) {
  obs::Registry metrics;
  LogTimeWatch watch(proposer_, logger_, metrics);
  proposer_.SetVoters({1, 2, 3});
  proposer_.StartLeading(4, 0, keeper_->Succession());
  watch.Look();
  EXPECT_THAT(watch.Trouble(), IsEmpty());
  proposer_.OnPeerClock(2, kStartMs - 60'000, {});
  watch.Look();
  EXPECT_THAT(watch.Trouble(), HasSubstr("may expire early"));
  EXPECT_THAT(log_.str(), HasSubstr("may expire early"));
  EXPECT_EQ(keeper_->LeaderTimeMs(4), 0);

  proposer_.OnPeerClock(3, kStartMs, {});
  Pass(1);
  watch.Look();
  EXPECT_THAT(watch.Trouble(), IsEmpty());
  EXPECT_EQ(keeper_->LeaderTimeMs(4), kStartMs + 1000);
}

TEST(BootIdTest, ChangesWithTheBootAndWithTheTimeNamespace) {
  MemoryFileSystem fs;
  ASSERT_EQ(CreateDirs(fs, "/proc/sys/kernel/random"), absl::OkStatus());
  ASSERT_EQ(CreateDirs(fs, "/proc/self"), absl::OkStatus());
  EXPECT_TRUE(absl::IsNotFound(ReadBootId(fs).status()));
  const auto id_with = [&fs](const std::string& path, std::string_view text) {
    EXPECT_EQ(WriteFileDurably(fs, path, text), absl::OkStatus());
    return ReadBootId(fs).value();
  };
  const uint64_t first = id_with("/proc/sys/kernel/random/boot_id", "a");
  EXPECT_NE(id_with("/proc/sys/kernel/random/boot_id", "b"), first);
  EXPECT_EQ(id_with("/proc/sys/kernel/random/boot_id", "a"), first);
  EXPECT_NE(id_with("/proc/self/timens_offsets", "boottime 3600 0"), first);
}

}  // namespace
}  // namespace kdb::server
