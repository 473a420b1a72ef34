// A store that is far away: it takes requests side by side, is large, or has a retention period.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <atomic>
#include <set>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/restore/verify.h"
#include "pkg/backup/standby/archive_follower.h"
#include "pkg/backup/take/prune.h"
#include "pkg/base/apply_levels.h"
#include "pkg/base/status.h"

namespace kdb::backup {
namespace {

// Counts the names that it lists.
class WideStore final : public store::Store {
 public:
  explicit WideStore(Store& inner) : inner_(inner) {}

  absl::Status Put(std::string_view name, std::string_view content) override {
    return inner_.Put(name, content);
  }
  absl::StatusOr<std::string> Get(std::string_view name, size_t max_bytes) override {
    return inner_.Get(name, max_bytes);
  }
  absl::Status Delete(std::string_view name) override { return inner_.Delete(name); }
  absl::Status List(std::string_view folder, Visitor visit) override {
    return ListSome(folder, {}, visit);
  }
  absl::Status ListSome(std::string_view folder, const store::Selection& selection,
                        Visitor visit) override {
    return inner_.ListSome(folder, selection, [&](const store::Object& object) {
      ++listed;
      return visit(object);
    });
  }
  absl::StatusOr<std::vector<std::string>> Folders() override { return inner_.Folders(); }
  int width() const override { return 8; }

  std::atomic<int> listed = 0;

 private:
  Store& inner_;
};

// One thread counts, and others wait for a count.
class Tally {
 public:
  int Add(int count = 1) {
    MutexLock lock(mu_);
    changed_.NotifyAll();
    return count_ += count;
  }
  // The deadline only ends a test that fails.
  absl::Status Await(int count) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    MutexLock lock(mu_);
    while (count_ < count) {
      if (std::chrono::steady_clock::now() > deadline)
        return absl::InternalError("nothing else happens");
      changed_.WaitUntil(mu_, deadline);
    }
    return absl::OkStatus();
  }

 private:
  Mutex mu_;
  CondVar changed_;
  int count_ ABSL_GUARDED_BY(mu_) = 0;
};

class RemoteStoreTest : public ArchiveFixture {
 protected:
  explicit RemoteStoreTest(uint32_t level = kv::kApplyLevel) : ArchiveFixture(level) {}

  // The first `count` such calls end only when all of them have begun.
  void Gather(const std::string& wanted, const std::string& folder, int count) {
    // The hook is copied, and each of its copies counts the same calls.
    store_.before = [=, calls = std::make_shared<Tally>()](auto op, auto name) {
      if (op != wanted || name.find(folder) == name.npos) return absl::OkStatus();
      calls->Add();
      return calls->Await(count);
    };
  }
  absl::StatusOr<backuppb::Manifest> CreateWide() {
    return CreateBackup(cluster_, wide_, clock_, Random(3),
                        {.full = true, .piece_bytes = 256, .poll = {}});
  }
  absl::StatusOr<std::vector<Finding>> SearchIn(Repository& repository,
                                                const FindOptions& options) {
    return FindCommands(repository, InventoryToSearch(repository, options.since_ms).value(),
                        options);
  }
  // Adds an empty object of marks for each of these hours.
  void PassHours(int hours) {
    MarkSpan span = repository_.ListMarks().value().back();
    for (; hours > 0; --hours) {
      span.first_ms = clock_.WallMillis() + 1;
      clock_.Advance(std::chrono::hours(1));
      span.last_ms = clock_.WallMillis();
      ASSERT_TRUE(repository_.Write(Repository::NameOf(span), backuppb::Marks()).ok());
    }
  }
  // Adds empty segments whose numbers no listing of the real ones covers.
  void AddOtherLog() {
    for (uint64_t index = 900'000; index < 900'100; ++index) {
      const std::string name = Repository::NameOf(1, {.first = index, .last = index});
      ASSERT_TRUE(repository_.Write(name, backuppb::Segment()).ok());
    }
  }
  void RestartWide() {
    archiver_ = std::make_unique<Archiver>(
        Archiver::Parts{cluster_, wide_, clock_, metrics_, replay_.logger}, Random(2));
  }
  void TearDown() override { archiver_.reset(); }  // it may use wide_
  // As with Google's Bucket Lock: a young object can be neither deleted nor replaced.
  void Retain(std::chrono::milliseconds period) {
    store_.before = [this, period](std::string_view op, std::string_view name) {
      for (const store::Object& object : store_.Objects(name)) {
        const bool young = clock_.WallMillis() - object.modified_ms < period.count();
        if (object.name == name && young && (op == "put" || op == "delete"))
          return absl::PermissionDeniedError("retained");
      }
      return absl::OkStatus();
    };
  }

  WideStore wide_store_{store_};
  Repository wide_{wide_store_, repository_.cluster_id()};
};

TEST_F(RemoteStoreTest, PiecesAndLogMoveSideBySide) {
  Pass(1);
  Gather("put", "/pieces/", 3);
  ASSERT_EQ(CreateWide().status(), absl::OkStatus());
  Pass(24);
  const Point point = Find().value();
  for (const char* folder : {"/pieces/", "/log/"}) {
    Gather("get", folder, 3);
    const absl::StatusOr<Verified> verified = VerifyPoint(wide_, point, replay_);
    ASSERT_EQ(verified.status(), absl::OkStatus());
    EXPECT_EQ(verified->keys, 25);
  }
  Gather("get", "/log/", 8);
  EXPECT_EQ(SearchIn(wide_, {"incr", "a"}).value().size(), 20);
  BackUp();
  Gather("delete", "/marks/", 8);
  EXPECT_EQ(Prune(wide_, clock_.WallMillis(), {}).status(), absl::OkStatus());
  EXPECT_THAT(Objects("marks"), ::testing::IsEmpty());
}

TEST_F(RemoteStoreTest, EightPartsAreReadAtOnceAndAFailedOneIsReadAgain) {
  for (int i = 0; i < 20; ++i) cluster_.Run(fmt::format("SET k{} {}", i, std::string(2000, 'v')));
  cluster_.reads_at_once = 8;
  Tally reads;
  cluster_.before = [&](std::string_view method) {
    if (method != "ReadCheckpoint" || reads.Add() != 20) return absl::OkStatus();
    return absl::UnavailableError("reset");
  };
  // The upload stands still in each put, with the next seven reads begun.
  int puts = 0;
  store_.before = [&](std::string_view op, std::string_view name) {
    const bool is_piece = op == "put" && name.find("/pieces/") != name.npos;
    return is_piece && ++puts == 12 ? reads.Await(puts + 7) : absl::OkStatus();
  };
  const auto created = CreateBackup(cluster_, repository_, clock_, Random(3), {.piece_bytes = 256});
  ASSERT_EQ(created.status(), absl::OkStatus());
  EXPECT_EQ(created->groups(0).member_uuid(), "uuid-1.1");
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(RemoteStoreTest, AFailedUploadAmongOthersLeavesNoBackup) {
  std::atomic<int> puts = 0;
  store_.before = [&](std::string_view op, std::string_view) {
    return op == "put" && ++puts == 3 ? absl::UnavailableError("away") : absl::OkStatus();
  };
  EXPECT_EQ(CreateWide().status(), absl::UnavailableError("away"));
  EXPECT_THAT(Objects("backups"), ::testing::IsEmpty());
}

TEST_F(RemoteStoreTest, CheckpointsAndLogAreKeptWhileTheStoreIsAway) {
  Tally reads;
  Tally keeps;
  cluster_.kept_log = [&] { keeps.Add(); };
  cluster_.before = [&](std::string_view method) {
    if (method == "ReadCheckpoint") reads.Add();
    if (method == "Hold") cluster_.Run("INCR a");  // so that the backup has log
    return absl::OkStatus();
  };
  // Marks are listed and log is uploaded before any file is read. The third upload is a file's.
  std::atomic<int> puts = 0;
  store_.before = [&](std::string_view op, std::string_view name) {
    const int put = op == "put" ? ++puts : 0;
    if (!name.ends_with("/marks") && put != 1 && put != 3) return absl::OkStatus();
    // The first rounds of an upload may count the reads of the files that follow it.
    for (int i = 0; i < (put == 3 ? 12 : 2); ++i) {
      const int read = reads.Add(0);
      const int kept = keeps.Add(0);
      clock_.Advance(std::chrono::seconds(31));
      KDB_RETURN_IF_ERROR(reads.Await(read + 1));
      if (put != 3) KDB_RETURN_IF_ERROR(keeps.Await(kept + 1));
    }
    return absl::OkStatus();
  };
  ASSERT_EQ(CreateWide().status(), absl::OkStatus());
  store_.before = nullptr;
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(RemoteStoreTest, CheckpointsAreKeptWhileAnotherCallToTheServersIsSlow) {
  cluster_.reads_at_once = 8;
  Tally renewals;
  std::atomic<bool> slow = false;
  int opened = 0;
  std::set<std::string> delayed;
  cluster_.before = [&](std::string_view method) {
    if (method == "ReadCheckpoint") {
      if (!slow.exchange(false)) return absl::OkStatus();
      renewals.Add();
      return absl::UnavailableError("the renewal's result does not matter");
    }
    if (method == "Hold") cluster_.Run("INCR a");  // so that the backup has log
    const bool after_first = method != "OpenCheckpoint" || ++opened > 1;
    const bool may_be_slow = method == "OpenCheckpoint" || method == "Hold" || method == "ReadLog";
    if (!may_be_slow || !after_first || !delayed.emplace(method).second) return absl::OkStatus();
    slow = true;
    clock_.Advance(std::chrono::seconds(1));
    return renewals.Await(static_cast<int>(delayed.size()));
  };
  ASSERT_EQ(CreateWide().status(), absl::OkStatus());
  EXPECT_EQ(renewals.Add(0), 3);
}

TEST_F(RemoteStoreTest, FindReportsTheNewestAtOnceAndStopsAtItsLimit) {
  Begin();
  for (int i = 0; i < 4; ++i) {
    Pass(15);
    cluster_.Run("FLUSHALL");
  }
  Pass(2);
  size_t reads = 0;
  store_.before = [&](std::string_view op, std::string_view name) {
    reads += op == "get" && name.find("/log/") != name.npos ? 1 : 0;
    return absl::OkStatus();
  };
  std::vector<std::pair<int64_t, size_t>> seen;  // the time, and the reads until then
  const FindOptions options{
      .command = "flushall", .argument = "", .limit = 2, .found = [&](const Finding& finding) {
        EXPECT_THAT(finding.groups, ::testing::ElementsAre(1, 2));
        seen.emplace_back(finding.time_ms, reads);
      }};
  ASSERT_EQ(SearchIn(repository_, options).value().size(), 2);
  EXPECT_GT(seen.at(0).first, seen.at(1).first);
  EXPECT_LT(seen.at(0).second, seen.at(1).second);
  EXPECT_LT(reads, Objects("log").size() / 2);
  EXPECT_EQ(Search("flushall").back().time_ms, seen.at(0).first);
}

TEST_F(RemoteStoreTest, ARestartListsOnlyTheNewestMarks) {
  const int64_t from = Begin();
  Pass(1);
  PassHours(100);
  Pass(3);
  RestartWide();
  Pass(3);
  EXPECT_EQ(last_error_, absl::OkStatus());
  EXPECT_LT(wide_store_.listed, 20);
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_THAT(Windows(), ::testing::ElementsAre(Window{from, clock_.WallMillis()}));
  EXPECT_EQ(metrics_.window_start.Value(), static_cast<double>(from) / 1000);
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(RemoteStoreTest, ARestartAfterHoursListsOnlyTheNewestMarks) {
  Begin();
  PassHours(100);
  Pass(3);
  clock_.Advance(std::chrono::hours(7));
  RestartWide();
  Pass(3);
  EXPECT_LT(wide_store_.listed, 20);
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(RemoteStoreTest, ANewChainAndABackupDoNotListTheArchive) {
  RestartWide();
  Begin();
  PassHours(100);
  Pass(3);
  AddOtherLog();
  wide_store_.listed = 0;
  cluster_.RollBack(1, 10);
  Pass(3);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  ASSERT_EQ(CreateWide().status(), absl::OkStatus());
  EXPECT_LT(wide_store_.listed - std::ssize(Objects("pieces")), 20);
  Pass(3);
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(RemoteStoreTest, LogWithoutMarksIsLeftToItsOwnTimeline) {
  AddOtherLog();
  RestartWide();
  Pass(3);
  EXPECT_EQ(wide_store_.listed, 1);
  EXPECT_GT(repository_.ListMarks().value().at(0).timeline, 0);
}

TEST_F(RemoteStoreTest, CancelEndsAListingThatIsUnderWay) {
  AddOtherLog();
  const absl::Status listed = wide_.List("log", [this](const store::Object&) {
    wide_.Cancel();
    return absl::OkStatus();
  });
  EXPECT_TRUE(absl::IsCancelled(listed));
  EXPECT_EQ(wide_store_.listed, 2);
  EXPECT_TRUE(absl::IsCancelled(wide_.Delete("log/1/900000-900000")));
}

TEST_F(RemoteStoreTest, FindListsOnlyWhatFollowsItsStart) {
  Begin();
  cluster_.Run("FLUSHALL");
  Pass(1);
  PassHours(100);
  for (int i = 1; i <= 3000; ++i) {
    cluster_.Log(1, kv::EntryKind::kTick);
    if (i % 1000 == 0) Pass(1);
  }
  AddOtherLog();
  Pass(15);
  const int64_t before_ms = clock_.WallMillis();
  cluster_.Run("FLUSHALL");
  Pass(2);
  const FindOptions options{.command = "flushall", .argument = "", .since_ms = before_ms};
  const std::vector<Finding> found = SearchIn(wide_, options).value();
  ASSERT_EQ(found.size(), 1);
  EXPECT_THAT(found[0].groups, ::testing::ElementsAre(1, 2));
  EXPECT_EQ(found[0].before_ms, before_ms);
  EXPECT_LT(wide_store_.listed, 100);
}

TEST_F(RemoteStoreTest, AStandbysListingsDoNotGrowWithTheArchive) {
  Begin();
  Pass(2);
  ArchiveFollower follower(wide_, clock_);
  const Point last = follower.Start(0, false).value().point;
  MarkSpan old = repository_.ListMarks().value().front();
  for (int day = 0; day < 500; ++day) {
    old.first_ms = old.last_ms = old.first_ms - 86'400'000;
    old.chain_ms = old.first_ms;
    ASSERT_TRUE(repository_.Write(Repository::NameOf(old), backuppb::Marks()).ok());
  }
  Pass(1);
  wide_store_.listed = 0;
  EXPECT_EQ(follower.After(last, false).value().point.mark.time_ms(), clock_.WallMillis());
  EXPECT_LT(wide_store_.listed, 50);
}

TEST_F(RemoteStoreTest, FindSeesAGroupThatCameAfterItsStart) {
  Begin();
  Pass(15);
  const FindOptions options{.command = "del", .argument = "", .since_ms = clock_.WallMillis()};
  cluster_.AddGroup();
  const shard::Slot slot = shard::SlotOf("a");
  const uint64_t owner = slot < shard::kSlots / 2 ? 1 : 2;
  cluster_.Move(slot, owner, 3);
  Pass(1);
  cluster_.Run("DEL a");
  Pass(1);
  cluster_.Move(slot, 3, owner);
  cluster_.catalog.mutable_groups()->RemoveLast();
  Pass(3);
  EXPECT_THAT(SearchIn(wide_, options).value().at(0).groups, ::testing::ElementsAre(3));
}

TEST_F(RemoteStoreTest, TheLogNearAnEntryIsFoundWithoutListingAllOfIt) {
  for (const auto& [gid, length] : {std::pair<uint64_t, uint64_t>{1, 70}, {2, 300'000}}) {
    for (uint64_t i = 0; i < 2000; ++i) {
      const LogSpan span{.first = i * length + 1, .last = (i + 1) * length, .timeline = 1};
      ASSERT_TRUE(store_.Put(wide_.cluster_id() + "/" + Repository::NameOf(gid, span), "").ok());
    }
    for (const uint64_t i : {1, 333, 1428, 1429, 1999}) {
      wide_store_.listed = 0;
      std::vector<uint64_t> firsts;
      const std::vector<LogSpan> near = wide_.ListLogNear(gid, 1, i * length).value();
      for (const LogSpan& span : near) firsts.push_back(span.first);
      EXPECT_THAT(firsts, ::testing::IsSupersetOf({(i - 1) * length + 1, i * length + 1})) << i;
      EXPECT_TRUE(i == 1 || wide_store_.listed < 1000) << i << ": " << wide_store_.listed;
      for (const uint64_t known : {1997 * length, 2000 * length}) {
        std::vector<LogSpan> rest = wide_.ListLogFrom(gid, 1, i * length, known).value();
        std::erase_if(rest, [first = i * length](const auto& span) { return span.last < first; });
        EXPECT_EQ(rest.size(), 2001 - i) << known;
      }
    }
    EXPECT_EQ(wide_.ListLogNear(gid, 1, UINT64_MAX).value().back().last, 2000 * length);
    EXPECT_THAT(wide_.ListLogNear(gid, 0, 99'999).value(), ::testing::IsEmpty());
  }
}

TEST_F(RemoteStoreTest, PruneFreesABucketWithARetentionPeriod) {
  using std::chrono::days;
  Retain(days(7));
  size_t most_pieces = 0;
  Pruned pruned;
  for (int day = 0; day < 24; ++day) {
    ASSERT_EQ(Create(/*full=*/true).status(), absl::OkStatus());
    pruned = Prune(repository_, clock_.WallMillis(), {.keep = days(8)}).value();
    if (day == 12) most_pieces = Objects("pieces").size();
    clock_.Advance(days(1));
  }
  EXPECT_EQ(pruned.kept_backups, 8);
  EXPECT_EQ(pruned.refused, 6);
  EXPECT_EQ(pruned.first_refusal, absl::PermissionDeniedError("retained"));
  EXPECT_EQ(Objects("pieces").size(), most_pieces);
  EXPECT_EQ(Restored().value(), cluster_.Served());
}

TEST_F(RemoteStoreTest, ABackupThatIsRetainedStaysWholeAndGoesLater) {
  using std::chrono::days;
  Retain(days(7));
  const std::string first = Create().value().id();
  clock_.Advance(days(2));
  ASSERT_TRUE(Create(/*full=*/true).ok());
  for (int day = 0; day < 7; ++day) {
    EXPECT_THAT(Prune(repository_, clock_.WallMillis(), {}).status().ToString(),
                ::testing::HasSubstr("make --keep longer"));
    EXPECT_EQ(Restored({.backup = first}).value(), cluster_.Served());
    clock_.Advance(days(1));
  }
  EXPECT_EQ(Prune(repository_, clock_.WallMillis(), {}).value().kept_backups, 1);
}

TEST_F(RemoteStoreTest, ARetainedObjectCanBeWrittenAgainOnlyWithTheSameBytes) {
  Retain(std::chrono::days(7));
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(repository_.WritePiece("0", "CURRENT").ok());
  backuppb::Marks marks;
  ASSERT_TRUE(repository_.Write("marks/1-2-1", marks).ok());
  marks.set_went_back(true);
  EXPECT_TRUE(absl::IsPermissionDenied(repository_.Write("marks/1-2-1", marks)));
}

TEST_F(RemoteStoreTest, AReplayKeepsAShareOfItsDiskFree) {
  Begin();
  Pass(3);
  constexpr size_t kDiskBytes = 1 << 20;
  scratch_.SetCapacity(kDiskBytes);
  ASSERT_TRUE(WriteFileDurably(scratch_, "/others", std::string(kDiskBytes / 100 * 86, 'x')).ok());
  EXPECT_EQ(Restored().status(), absl::OkStatus());
  replay_.keep_free_percent = 15;
  EXPECT_THAT(Restored().status().ToString(), ::testing::HasSubstr("--keep-free"));
}

class RemoteStoreOfOldLevelTest : public RemoteStoreTest {
 protected:
  RemoteStoreOfOldLevelTest() : RemoteStoreTest(kDigestLevel - 1) {}
};

TEST_F(RemoteStoreOfOldLevelTest, AnOutageIsNoReasonToGuessOpMemory) {
  Begin();
  Pass(3);
  const Point point = Find().value();
  store_.before = [failed = false](std::string_view, std::string_view name) mutable {
    const bool fails = name.find("/log/") != name.npos && !std::exchange(failed, true);
    return fails ? absl::UnavailableError("away") : absl::OkStatus();
  };
  EXPECT_TRUE(absl::IsUnavailable(VerifyPoint(repository_, point, replay_).status()));
}

}  // namespace
}  // namespace kdb::backup
