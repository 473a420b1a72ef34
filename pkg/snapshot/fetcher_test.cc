// The fetching side over connections that break, against another member's source.
#include "pkg/snapshot/fetcher.h"

#include <gtest/gtest.h>

#include "pkg/snapshot/source.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/manual.h"

namespace kdb::snapshot {
namespace {

class FetcherTest : public ::testing::Test {
 protected:
  FetcherTest() {
    EXPECT_TRUE(CreateDirs(ours_, paths_.dir).ok());
    source_ = std::make_unique<Source>(
        theirs_, clock_, executor_,
        SourceOptions{.checkpoints = {.dir = "/copies", .cluster_id = "c", .gid = 1},
                      .bytes_per_second = 0,
                      .verify = [](const auto&, const auto&) { return [] { return true; }; },
                      .on_fatal = {}},
        [this](const std::string& dir) { return Make(dir); }, Random(1), metrics_);
    Open();
  }
  void Open() {
    fetcher_ = std::make_unique<Fetcher>(
        ours_, clock_, executor_,
        FetcherOptions{
            .receiver = {.paths = paths_,
                         .cluster_id = "c",
                         .gid = 1,
                         .part_bytes = 100,
                         .window = 3,
                         .verify = [this](const auto&, const auto&) { return Verify(); }},
            // Less than other timers.
            .min_damaged_backoff = std::chrono::seconds(1),
            .max_damaged_backoff = std::chrono::seconds(4)},
        [this](LinkHandler& handler) { return Connect(handler); }, [this] { ++fetched_; },
        obs::NullLogger(), metrics_);
  }
  absl::StatusOr<raftpb::SnapshotMeta> Make(const std::string& dir) {
    if (!made_.ok()) return made_;
    EXPECT_TRUE(theirs_.CreateDir(dir).ok());
    for (const char* name : {"/a", "/b", "/c", "/d"}) {
      EXPECT_TRUE(WriteFileDurably(theirs_, dir + name, std::string(230, 'a')).ok());
    }
    raftpb::SnapshotMeta meta;
    meta.set_index(applied_);
    meta.set_term(4);
    return meta;
  }
  Verification Verify() {
    return [this, files = 0]() mutable -> absl::StatusOr<bool> {
      ++read_;
      on_read_();
      if (!verdict_.ok()) return verdict_;
      return ++files == kFiles;
    };
  }

  // Breaks after so many answers, or falls silent.
  class TestLink final : public Link {
   public:
    TestLink(FetcherTest& test, LinkHandler& handler) : test_(test), handler_(handler) {
      ++test_.links_;
    }
    ~TestLink() override {
      *alive_ = false;
      --test_.links_;
    }
    void Ask(const raftpb::SnapshotRequest& request) override {
      if (test_.mute_) return;
      test_.source_->Ask(request, [this, alive = alive_](const auto& reply) {
        if (!*alive) return;
        if (!reply.ok()) return handler_.OnBroken(reply.status());
        if (test_.answers_ == 0 && test_.stalls_) return;
        if (test_.answers_ == 0) return handler_.OnBroken(absl::UnavailableError("broken"));
        --test_.answers_;
        handler_.OnReply(*reply);
      });
    }

   private:
    FetcherTest& test_;
    LinkHandler& handler_;
    std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  };
  std::unique_ptr<Link> Connect(LinkHandler& handler) {
    ++connects_;
    return nobody_ ? nullptr : std::make_unique<TestLink>(*this, handler);
  }
  void Run() { executor_.RunReady(); }
  void Pass(std::chrono::milliseconds time) {
    clock_.now += time;
    ASSERT_TRUE(executor_.FireTimer());
  }
  bool IntentIsThere() { return *ours_.Exists(paths_.intent()); }

  static constexpr int kFiles = 4;
  const datadir::Paths paths_{.dir = "/m"};
  MemoryFileSystem theirs_, ours_;
  testing::ManualClock clock_;
  testing::ManualExecutor executor_;
  obs::Registry metrics_;
  std::unique_ptr<Source> source_;
  std::unique_ptr<Fetcher> fetcher_;
  uint64_t applied_ = 50;
  int links_ = 0;  // open
  int connects_ = 0;
  int answers_ = 1'000'000;  // until a link breaks
  bool stalls_ = false;
  bool mute_ = false;
  bool nobody_ = false;
  int fetched_ = 0;
  int read_ = 0;  // files, to verify them
  std::function<void()> on_read_ = [] {};
  absl::Status verdict_;
  absl::Status made_;  // the result of making a copy
};

TEST_F(FetcherTest, FetchesOnceWhatIsWanted) {
  Run();
  EXPECT_EQ(connects_, 0);
  fetcher_->Want(40);
  fetcher_->Want(40);
  Run();
  EXPECT_EQ(fetched_, 1);
  EXPECT_EQ(connects_, 1);
  EXPECT_EQ(links_, 0);
  EXPECT_TRUE(IntentIsThere());
  fetcher_->Want(60);  // until the member is started again
  Run();
  EXPECT_EQ(connects_, 1);
}

TEST_F(FetcherTest, GoesOnWhereABrokenLinkEnded) {
  fetcher_->Want(40);
  for (int i = 0; fetched_ == 0; ++i) {
    ASSERT_LT(i, 10);
    answers_ = 1 + i;  // the first is the manifest
    Run();
    if (fetched_ == 0) Pass(std::chrono::milliseconds(100));
  }
  EXPECT_GT(connects_, 2);
  EXPECT_TRUE(IntentIsThere());
}

TEST_F(FetcherTest, WaitsLongerFromFailureToFailure) {
  nobody_ = true;
  fetcher_->Want(40);
  Run();
  for (int ms : {100, 200, 400}) {
    const int before = connects_;
    EXPECT_EQ(executor_.next_timer(), std::chrono::milliseconds(ms));
    Pass(std::chrono::milliseconds(ms));
    EXPECT_EQ(connects_, before + 1);
  }
  nobody_ = false;
  Pass(std::chrono::milliseconds(800));
  EXPECT_EQ(fetched_, 1);
}

// Its own disk may be bad: then it would read the leader's for ever.
TEST_F(FetcherTest, WaitsLongestWhereWhatArrivesIsDamaged) {
  verdict_ = absl::DataLossError("a bit flipped");
  fetcher_->Want(40);
  Run();
  for (int ms : {100, 1000, 2000, 4000, 4000}) {
    EXPECT_EQ(executor_.next_timer(), std::chrono::milliseconds(ms));
    Pass(std::chrono::milliseconds(ms));
  }
  EXPECT_EQ(connects_, 6);
  verdict_ = absl::OkStatus();
  Pass(std::chrono::seconds(4));
  EXPECT_EQ(fetched_, 1);
}

// What came before a failure is no sign that the next attempt goes better.
TEST_F(FetcherTest, WaitsLongerThoughFilesArrive) {
  ours_.faults().Fail(FsOp::kSync, "/a.part", 0, absl::DataLossError("simulated EIO"), 2);
  fetcher_->Want(40);
  Run();
  EXPECT_EQ(executor_.next_timer(), std::chrono::milliseconds(100));
  Pass(std::chrono::milliseconds(100));
  EXPECT_EQ(executor_.next_timer(), std::chrono::milliseconds(200));
  answers_ = 4;  // the manifest and all of "a"
  Pass(std::chrono::milliseconds(200));
  EXPECT_EQ(executor_.next_timer(), std::chrono::milliseconds(400));
}

// Each request would renew the copy, which occupies room on the sender's disk.
TEST_F(FetcherTest, AFullDiskIsLeftAloneUntilTheCopyIsGone) {
  ours_.SetCapacity(64 << 20);
  fetcher_->Want(40);
  Run();
  EXPECT_EQ(links_, 0);
  EXPECT_FALSE(theirs_.List("/copies")->empty());
  bool copy_was_gone = false;
  while (connects_ == 1) {
    ASSERT_LT(clock_.now, std::chrono::minutes(10));
    copy_was_gone = theirs_.List("/copies")->empty();
    Pass(executor_.next_timer());
  }
  EXPECT_TRUE(copy_was_gone);
  EXPECT_EQ(fetched_, 0);
}

TEST_F(FetcherTest, ResumesWithinASecondOfHavingRoom) {
  ours_.SetCapacity(64 << 20);
  fetcher_->Want(40);
  Run();
  while (clock_.now < std::chrono::seconds(5)) Pass(executor_.next_timer());
  EXPECT_EQ(connects_, 1);
  ours_.SetCapacity(128 << 20);
  const auto room = clock_.now;
  while (fetched_ == 0) {
    Pass(executor_.next_timer());
    ASSERT_LE(clock_.now - room, std::chrono::seconds(1));
  }
}

TEST_F(FetcherTest, AQuotaGetsOneEarlyRetry) {
  verdict_ = absl::ResourceExhaustedError("Disk quota exceeded");
  fetcher_->Want(40);
  Run();
  Pass(std::chrono::seconds(1));
  EXPECT_EQ(connects_, 2);
  // The second long pause cancels the timer of the first one.
  while (executor_.next_timer() < std::chrono::seconds(90)) Pass(executor_.next_timer());
  Pass(std::chrono::seconds(90));
  EXPECT_EQ(connects_, 2);
  Pass(std::chrono::seconds(1));
  EXPECT_EQ(connects_, 3);
}

// A sender with a full disk has made no copy that a long pause would spare.
TEST_F(FetcherTest, ASendersFullDiskCausesOnlyAShortPause) {
  made_ = absl::ResourceExhaustedError("No space left on device");
  fetcher_->Want(40);
  Run();
  made_ = absl::OkStatus();
  Pass(std::chrono::milliseconds(100));
  EXPECT_EQ(fetched_, 1);
}

TEST_F(FetcherTest, LeavesALinkThatSaysNothing) {
  mute_ = true;
  fetcher_->Want(40);
  Run();
  EXPECT_EQ(links_, 1);
  Pass(std::chrono::seconds(10));
  EXPECT_EQ(links_, 0);
  mute_ = false;
  Pass(std::chrono::milliseconds(100));
  EXPECT_EQ(fetched_, 1);
}

TEST_F(FetcherTest, SilenceAddsNoLongPauseAfterEarlierFailures) {
  nobody_ = mute_ = true;
  fetcher_->Want(40);
  Run();
  Pass(std::chrono::milliseconds(100));
  nobody_ = false;
  Pass(std::chrono::milliseconds(200));
  Pass(std::chrono::seconds(10));
  EXPECT_EQ(links_, 0);
  EXPECT_EQ(executor_.next_timer(), std::chrono::milliseconds(100));
}

TEST_F(FetcherTest, WhatIsNotWantedAnyMoreIsDropped) {
  answers_ = 3;
  fetcher_->Want(40);
  Run();
  EXPECT_TRUE(*ours_.Exists(paths_.incoming()));
  fetcher_->Want(std::nullopt);
  Run();
  EXPECT_FALSE(*ours_.Exists(paths_.incoming()));
  Pass(std::chrono::milliseconds(100));  // the retry that was due
  EXPECT_EQ(connects_, 1);
}

// The entries may have come another way: then the member must not be started again for nothing.
TEST_F(FetcherTest, WhatIsNotWantedAnyMoreIsNotVerifiedToItsEnd) {
  for (int last : {1, kFiles}) {
    read_ = 0;
    on_read_ = [&] {
      if (read_ == last) fetcher_->Want(std::nullopt);
    };
    fetcher_->Want(40);
    Run();
    EXPECT_EQ(read_, last);
    EXPECT_EQ(fetched_, 0);
    EXPECT_FALSE(*ours_.Exists(paths_.incoming()));
  }
}

TEST_F(FetcherTest, StopsBehindOneFileAndTheNextLifeFetchesNothing) {
  on_read_ = [&] {
    if (read_ == 1) executor_.Post([this] { fetcher_ = nullptr; });
  };
  fetcher_->Want(40);
  Run();
  EXPECT_EQ(read_, 1);
  Open();
  fetcher_->Want(40);
  Run();
  EXPECT_EQ(fetched_, 1);
  EXPECT_EQ(connects_, 1);
  EXPECT_TRUE(IntentIsThere());
}

// The leader has cut the log behind it: installed, it would be of no use.
TEST_F(FetcherTest, ASnapshotThatIsTooOldByNowIsNotFetchedToItsEnd) {
  stalls_ = true;
  answers_ = 4;
  fetcher_->Want(40);
  Run();
  fetcher_->Want(50);  // is what comes
  Run();
  EXPECT_EQ(connects_, 1);

  applied_ = 70;
  answers_ = 1'000'000;
  fetcher_->Want(60);
  Run();
  EXPECT_EQ(links_, 0);
  EXPECT_FALSE(IntentIsThere());
  Pass(std::chrono::milliseconds(100));
  EXPECT_EQ(connects_, 2);
  EXPECT_EQ(fetched_, 1);
  EXPECT_EQ((*Read(ours_, paths_.intent()))->meta().index(), 70u);
}

TEST_F(FetcherTest, WhatAFormerLifeBeganIsDroppedWhenItIsNotWanted) {
  answers_ = 3;
  fetcher_->Want(40);
  Run();
  fetcher_ = nullptr;
  Open();
  EXPECT_TRUE(*ours_.Exists(paths_.incoming()));
  while (*ours_.Exists(paths_.incoming())) {
    ASSERT_LT(clock_.now, std::chrono::minutes(5));
    Pass(executor_.next_timer());
  }
}

TEST_F(FetcherTest, CountsTheSnapshotsThatItTriesButNotTheConnections) {
  const obs::Gauge& attempts = metrics_.AddGauge("kdb_snapshot_attempts", "");
  answers_ = 2;
  fetcher_->Want(40);
  Run();
  answers_ = 2;
  Pass(executor_.next_timer());
  EXPECT_EQ(connects_, 2);
  EXPECT_EQ(attempts.Value(), 1);
  answers_ = 2;
  fetcher_->Want(applied_ = 70);
  Run();
  Pass(executor_.next_timer());
  EXPECT_EQ(attempts.Value(), 2);
  answers_ = 1'000'000;
  Pass(executor_.next_timer());
  EXPECT_EQ(fetched_, 1);
  EXPECT_EQ(attempts.Value(), 0);
}

}  // namespace
}  // namespace kdb::snapshot
