// A restore gives what the cluster had at that time, or refuses and names the nearest times.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/restore/verify.h"
#include "pkg/backup/time_text.h"
#include "pkg/hashcheck/state_hasher.h"

namespace kdb::backup {
namespace {

using std::chrono::milliseconds;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr int64_t kHourMs = 3'600'000;

std::string NearestTimes(int64_t earlier_ms, int64_t later_ms) {
  return fmt::format("The nearest times that can be restored are {} and {}", FormatTime(earlier_ms),
                     FormatTime(later_ms));
}

std::string NearestTime(int64_t time_ms) {
  return "The nearest time that can be restored is " + FormatTime(time_ms);
}

class HistoryTest : public ArchiveFixture {
 protected:
  explicit HistoryTest(uint32_t level = kv::kApplyLevel) : ArchiveFixture(level) {}

  int64_t Now() const { return clock_.WallMillis(); }
  uint64_t End(uint64_t gid) { return cluster_.group(gid).log.size(); }
  static std::string KeyIn(uint64_t gid) {
    for (int i = 0; i < 100; ++i) {
      std::string key = fmt::format("k{}", i);
      if ((shard::SlotOf(key) < shard::kSlots / 2) == (gid == 1)) return key;
    }
    return "";
  }
  void Write(uint64_t gid, const std::string& value, int times = 1) {
    for (int i = 0; i < times; ++i) {
      clock_.Advance(milliseconds(1));
      EXPECT_EQ(cluster_.Run("SET " + KeyIn(gid) + " " + value), "+OK\r\n");
    }
  }
  std::string Refusal(const Choice& choice = {}) {
    return std::string(Restored(choice, 1).status().message());
  }
  ::testing::AssertionResult Gives(const Choice& choice, const Records& state) {
    const absl::StatusOr<Records> restored = Restored(choice, 1);
    if (!restored.ok()) return ::testing::AssertionFailure() << restored.status();
    if (*restored != state) return ::testing::AssertionFailure() << "it has other data";
    return ::testing::AssertionSuccess();
  }
  // Changes the marks of the newest object.
  void EditMarks(const std::function<void(backuppb::Mark&)>& edit) {
    const std::string name = Repository::NameOf(repository_.ListMarks().value().back());
    backuppb::Marks marks;
    ASSERT_TRUE(repository_.Read(name, &marks).ok());
    for (backuppb::Mark& mark : *marks.mutable_marks()) edit(mark);
    ASSERT_TRUE(repository_.Write(name, marks).ok());
  }
};

struct Setback {
  bool restarts = false;   // the archive
  bool overtakes = false;  // the archived index, before the archive looks
  bool one_group = false;
  bool old_marks = false;
};

class RollbackTest : public HistoryTest, public ::testing::WithParamInterface<int> {};

TEST_P(RollbackTest, StartsANewHistoryAndKeepsTheOldOne) {
  const Setback setback{(GetParam() & 1) != 0, (GetParam() & 2) != 0, (GetParam() & 4) != 0,
                        (GetParam() & 8) != 0};
  cluster_.old_marks = setback.old_marks;
  Begin();
  const uint64_t copied[] = {End(1), End(2)};
  cluster_.Elect(1);  // so the new history has the same term
  Write(1, "abandoned", 30);
  Pass(3);
  const int64_t abandoned_ms = Now();
  clock_.Advance(std::chrono::seconds(1));
  cluster_.RollBack(1, copied[0]);
  if (!setback.one_group) cluster_.RollBack(2, copied[1]);
  for (const uint64_t gid : {1, 2}) Write(gid, "live", setback.overtakes ? 50 : 1);
  if (setback.restarts) Restart();
  Pass(6);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  EXPECT_THAT(log_.str(), HasSubstr("group 1 went back in time"));
  EXPECT_THAT(Refusal(),
              AllOf(HasSubstr("went back in time"), HasSubstr(NearestTime(abandoned_ms))));
  EXPECT_NE(BackUpIfNeeded(), "");
  Write(1, "later", 50);
  Pass(2);
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  EXPECT_EQ(Windows().size(), 2);
  ExpectWindowsRestore(3);
}

INSTANTIATE_TEST_SUITE_P(EachKind, RollbackTest, ::testing::Range(0, 16));

TEST_F(HistoryTest, MarksThatWaitedThroughARollbackAreNotUploaded) {
  Begin();
  Pass(3);
  const int64_t uploaded_ms = Now();
  const uint64_t copied = End(1);
  cluster_.Elect(1);
  Write(1, "abandoned", 3);
  ASSERT_TRUE(archiver_->TakeMark().ok());
  cluster_.RollBack(1, copied);
  Write(1, "live", 10);
  Pass(1);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  EXPECT_EQ(Windows().back().to_ms, uploaded_ms);
}

TEST_F(HistoryTest, LogWithoutMarksThatAKilledArchiveLeftIsOfItsHistory) {
  Begin();
  Pass(3);
  const uint64_t copied = End(1);
  Write(1, "abandoned", 5);
  store_.before = [](std::string_view op, std::string_view name) {
    return op == "put" && name.find("/marks/") != name.npos ? absl::CancelledError("killed")
                                                            : absl::OkStatus();
  };
  Pass(1);
  store_.before = nullptr;
  cluster_.RollBack(1, copied);
  Write(1, "live", 20);
  Restart();
  Pass(2);
  EXPECT_NE(BackUpIfNeeded(), "");
  Pass(1);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST_F(HistoryTest, ABackupOfAnAbandonedHistoryIsNoBase) {
  Begin();
  Pass(3);
  const uint64_t copied = End(1);
  Write(1, "abandoned", 3);
  const std::string abandoned = Create().value().id();
  cluster_.RollBack(1, copied);
  Write(1, "live", 10);
  Pass(3);
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  EXPECT_NE(Find().value().backup_id, abandoned);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  EXPECT_THAT(BackUpIfNeeded(), HasSubstr("gone back in time"));
  EXPECT_EQ(BackUpIfNeeded(), "");
}

TEST_F(HistoryTest, ASecondGapDoesNotHideARollback) {
  Begin();
  const uint64_t end = End(1);
  Pass(3);
  cluster_.RollBack(1, end);
  Pass(3);
  ASSERT_TRUE(repository_.Delete(Repository::NameOf(repository_.ListMarks().value().back())).ok());
  Pass(3);
  EXPECT_THAT(Refusal(), HasSubstr("went back in time"));
}

TEST_F(HistoryTest, ACallThatArrivesLateCostsNoTime) {
  Begin();
  Pass(1);
  const int64_t from_ms = Now();
  Write(1, "before", 1000);
  cluster_.before = [this, late = true](std::string_view method) mutable {
    if (method == "Mark" && std::exchange(late, false)) Write(1, "meanwhile", 300);
    return absl::OkStatus();
  };
  ASSERT_TRUE(archiver_->TakeMark().ok());
  Pass(3);
  EXPECT_EQ(Refusal({.at_ms = from_ms + 500}), "");
}

TEST_F(HistoryTest, TheArchiveKnowsTheClustersTimeForPrune) {
  Begin();
  own_clock_.ahead_ms = 1000 * kHourMs;
  Pass(2);
  EXPECT_NEAR(archiver_->ClusterNowMs() - Now(), 0, 1000);
}

TEST_F(HistoryTest, AnElectionIsNoRollback) {
  Begin();
  for (int i = 0; i < 3; ++i) {
    cluster_.Elect(1);
    ASSERT_TRUE(archiver_->TakeMark().ok() && archiver_->Upload().ok());
    Restart();
    Pass(1);
  }
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST_F(HistoryTest, ATimeBetweenTwoMarksHasTheWritesUpToIt) {
  cluster_.group(2).lag_ms = -kHourMs;  // log time is ahead
  Begin();
  std::map<int64_t, Records> states;
  for (int i = 0; i < 4; ++i) {
    clock_.Advance(milliseconds(100));
    Write(1 + i % 2, std::to_string(i));
    states[Now() + 1] = cluster_.Served();
  }
  Pass(1);
  for (const auto& [time_ms, state] : states) {
    EXPECT_TRUE(Gives({.at_ms = time_ms}, state)) << FormatTime(time_ms);
    EXPECT_EQ(Find({.at_ms = time_ms}).value().mark.time_ms(), time_ms);
  }
}

TEST_F(HistoryTest, ATimeThatTheLogCannotDateIsRefused) {
  const shard::Slot slot = shard::SlotOf(KeyIn(1));
  const std::map<std::string, std::function<void()>> events = {
      {"changed its leader", [&] { cluster_.Elect(1); }},
      {"no steady clock", [&] { cluster_.group(1).lag_ms -= 1500; }},
      {"moved slots", [&] { cluster_.Move(slot + 1, 1, 2); }}};
  Begin();
  for (const auto& [why, event] : events) {
    Pass(1);
    const int64_t before_ms = Now();
    Write(1, "before");
    event();
    clock_.Advance(milliseconds(500));
    Write(1, "after");
    Pass(1);
    const int64_t at_ms = before_ms + (why.ends_with("clock") ? 600 : 300);
    EXPECT_THAT(Refusal({.at_ms = at_ms}),
                AllOf(HasSubstr(why), HasSubstr(NearestTimes(before_ms, Now()))));
  }
}

TEST_F(HistoryTest, TimesInAGapOrInTheFutureAreRefused) {
  Begin();
  Pass(2);
  for (const bool restarts : {false, true}) {
    ASSERT_TRUE(archiver_->TakeMark().ok());
    const int64_t stopped_ms = restarts ? Now() : Now() + 1;  // a restart loses that mark
    clock_.Advance(std::chrono::seconds(20));
    if (restarts) Restart();
    Pass(1);
    EXPECT_THAT(Refusal({.at_ms = Now() - 1000}),
                AllOf(HasSubstr("gap"), HasSubstr(NearestTimes(stopped_ms, Now()))));
  }
  EXPECT_EQ(Windows().size(), 3);
  EXPECT_THAT(Refusal({.at_ms = Now() + kHourMs}), HasSubstr(NearestTime(Now())));
}

TEST_F(HistoryTest, AMissingOrDamagedObjectNamesTheNearestTimes) {
  Begin();
  Pass(3);
  const int64_t whole_ms = Now();
  Pass(3);
  const std::string log = Repository::NameOf(1, repository_.ListLog().value().at(1).back());
  const std::string marks = Repository::NameOf(repository_.ListMarks().value().back());
  Pass(3);
  const int64_t chosen_ms = Now();
  BackUp();
  const std::string nearest = NearestTimes(whole_ms, Now());
  Damage(log);
  for (const int64_t at_ms : {chosen_ms, whole_ms + 2500})
    EXPECT_THAT(Refusal({.at_ms = at_ms}), AllOf(HasSubstr(log), HasSubstr(nearest)));
  ASSERT_TRUE(repository_.Delete(log).ok());
  for (const int64_t at_ms : {chosen_ms, chosen_ms - 500})
    EXPECT_THAT(Refusal({.at_ms = at_ms}), AllOf(HasSubstr("lacks entry"), HasSubstr(nearest)));
  Damage(marks);
  EXPECT_THAT(Refusal({.at_ms = whole_ms + 2000}),
              AllOf(HasSubstr(marks), HasSubstr(FormatTime(whole_ms))));
  EXPECT_TRUE(Gives({.at_ms = whole_ms}, states_.at(whole_ms)));
}

TEST_F(HistoryTest, AReplayMustEndWithTheTermRevAndDigestOfItsMark) {
  using Edit = std::function<void(backuppb::GroupMark&)>;
  const std::map<std::string, Edit> edits = {
      {"term", [](backuppb::GroupMark& mark) { mark.set_term(mark.term() + 1); }},
      {"rev", [](backuppb::GroupMark& mark) { mark.set_rev(mark.rev() + 1); }},
      {"digest", [](backuppb::GroupMark& mark) { mark.set_digest(mark.digest() + 1); }}};
  const int64_t backup_ms = Begin();
  for (const auto& each : edits) {
    Pass(1);
    EXPECT_NE(Find().value().mark.groups(0).digest(), 0);
    EditMarks([&](backuppb::Mark& mark) { each.second(*mark.mutable_groups(0)); });
    replay_.allow_mismatch = false;
    EXPECT_THAT(Refusal(), AllOf(HasSubstr("its replay has " + each.first),
                                 HasSubstr("--allow-mismatch"), HasSubstr(NearestTime(backup_ms))));
    EXPECT_FALSE(VerifyPoint(repository_, Find().value(), replay_).ok());
    replay_.allow_mismatch = true;
    EXPECT_TRUE(Gives({}, cluster_.Served()));
  }
  EXPECT_THAT(log_.str(), AllOf(HasSubstr("group 1 differs"), Not(HasSubstr("not be checked"))));
}

TEST_F(HistoryTest, AWrongClockOfTheArchiveChangesNoTime) {
  own_clock_.ahead_ms = -kHourMs;
  const int64_t from_ms = Begin();
  for (const int64_t ahead_ms : {int64_t{0}, kHourMs, int64_t{-700}, int64_t{0}}) {
    own_clock_.ahead_ms = ahead_ms;
    Pass(2);
  }
  EXPECT_THAT(Windows(), ::testing::ElementsAre(Window{from_ms, Now()}));
  EXPECT_THAT(log_.str(), HasSubstr("clock is 3600000 ms behind the cluster's"));
  ExpectWindowsRestore();
}

TEST_F(HistoryTest, WithoutTheClustersTimeAJumpCostsOnlyItsOwnSeconds) {
  cluster_.old_marks = true;
  Begin();
  Pass(2);
  const int64_t jumped_ms = Now();
  own_clock_.ahead_ms = kHourMs;
  Pass(7);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  own_clock_.ahead_ms = 0;
  Pass(1);
  EXPECT_THAT(Refusal({.at_ms = jumped_ms + 3000}), HasSubstr(NearestTimes(jumped_ms, Now())));
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_EQ(metrics_.window_end.Value(), static_cast<double>(Now()) / 1000);
}

TEST_F(HistoryTest, AfterTimesFromTheFutureOnlyTheNewestMomentIsOffered) {
  cluster_.old_marks = true;
  Begin();
  Pass(2);
  own_clock_.ahead_ms = kHourMs;
  Restart();
  Pass(2);
  own_clock_.ahead_ms = 0;
  Restart();
  Pass(4);
  EXPECT_THAT(Refusal({.at_ms = Now() - 1000}), HasSubstr("gap"));
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  EXPECT_THAT(Find().value().warnings, ::testing::ElementsAre(HasSubstr("a clock was wrong")));
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_LT(metrics_.window_end.Value(), static_cast<double>(Now()) / 1000);
  Write(1, "only-in-the-backup");
  EXPECT_TRUE(Create().value().mark().untimed());
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST_F(HistoryTest, AMemberThatHangsMakesNoMarkLate) {
  Begin();
  cluster_.hung = {"2.0"};
  cluster_.Elect(2);
  cluster_.wait = [this](milliseconds time) {
    Write(1, std::to_string(Now()));
    clock_.Advance(time);
  };
  Pass(1);
  const Point point = Find().value();
  EXPECT_EQ(point.mark.time_ms(), Now());
  EXPECT_EQ(point.mark.ended_ms(), Now());
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST_F(HistoryTest, ASlowMarkHasTheTimeOfItsStartAndSaysSo) {
  Begin();
  Pass(1);
  clock_.Advance(std::chrono::seconds(1));
  const int64_t began_ms = Now();
  cluster_.before = [this](std::string_view method) {
    if (method == "Mark") clock_.Advance(milliseconds(900));
    return absl::OkStatus();
  };
  ASSERT_TRUE(archiver_->TakeMark().ok() && archiver_->Upload().ok());
  EXPECT_EQ(Find().value().mark.time_ms(), began_ms);
  EXPECT_THAT(Find().value().warnings, ::testing::ElementsAre(HasSubstr("the next 1800 ms")));
}

TEST_F(HistoryTest, FindPrintsACommandBetweenItsMarks) {
  Begin();
  for (const int64_t lag_ms : {int64_t{700}, -kHourMs}) {
    cluster_.group(1).lag_ms = lag_ms;
    Pass(2);
    const int64_t before_ms = Now();
    clock_.Advance(milliseconds(100));
    cluster_.Run("DEL " + KeyIn(1));
    Pass(1);
    const Finding found = Search("del").back();
    EXPECT_EQ(found.before_ms, before_ms);
    EXPECT_THAT(found.time_ms, AllOf(::testing::Gt(before_ms), ::testing::Le(Now())));
  }
}

TEST_F(HistoryTest, FindKeepsTwoHistoriesApart) {
  Begin();
  const uint64_t copied = End(1);
  std::vector<int64_t> before;
  for (int history = 0; history < 2; ++history) {
    Write(1, "v", history == 0 ? 30 : 1);
    Pass(2);
    before.push_back(Now());
    cluster_.Run("DEL " + KeyIn(1));
    Pass(2);
    cluster_.RollBack(1, copied);
    Pass(1);
    BackUpIfNeeded();
  }
  const std::vector<Finding> found = Search("del");
  ASSERT_EQ(found.size(), 2);
  EXPECT_EQ(found[0].before_ms, before[0]);
  EXPECT_EQ(found[1].before_ms, before[1]);
}

// Servers and an archive of release 0.3.0. It trusts its index and its clock.
class OldArchiveTest : public HistoryTest {
 protected:
  OldArchiveTest() : HistoryTest(kUserLevel) {
    cluster_.old_marks = true;
    for (const uint64_t gid : {1, 2}) uploaded_[gid] = End(gid);
    OldMark();
    OldUpload();
    BackUp();
  }

  // Returns the mark's time.
  int64_t OldMark(int64_t late_ms = 0) {
    clock_.Advance(std::chrono::seconds(1));
    backuppb::Mark& mark = *marks_.add_marks();
    mark = Marker(cluster_, own_clock_).Take(cluster_.catalog).value();
    mark.clear_ended_ms();
    mark.set_time_ms(latest_ms_ = std::max(mark.time_ms() + late_ms, latest_ms_ + 1));
    if (chain_ms_ == 0) chain_ms_ = latest_ms_;
    return latest_ms_;
  }
  void OldUpload() {
    for (auto& [gid, done] : uploaded_) {
      if (End(gid) <= done) continue;
      backuppb::Segment segment;
      const LogSpan span{.first = done + 1, .last = End(gid)};
      for (; done < span.last; ++done) *segment.add_entries() = cluster_.group(gid).log[done];
      ASSERT_TRUE(repository_.Write(Repository::NameOf(gid, span), segment).ok());
    }
    const MarkSpan span{marks_.marks(0).time_ms(), latest_ms_, chain_ms_};
    ASSERT_TRUE(repository_.Write(Repository::NameOf(span), std::exchange(marks_, {})).ok());
  }
  int64_t OldSecond() {
    const int64_t time_ms = OldMark();
    OldUpload();
    return time_ms;
  }
  void LogVerdict(uint64_t gid, uint64_t error = 0) {
    cluster_.Log(gid, kv::EntryKind::kHashCheck);
    const raft::StateHash hash{End(gid),
                               *hashcheck::StateDigest(*cluster_.group(gid).engine) + error};
    cluster_.Log(gid, kv::EntryKind::kHashVerdict, kv::EncodeStateHash(hash));
  }

  std::map<uint64_t, uint64_t> uploaded_;
  backuppb::Marks marks_;
  int64_t chain_ms_ = 0;
  int64_t latest_ms_ = 0;
};

TEST_F(OldArchiveTest, WarnsUnlessAHashFollowsTheLastWrite) {
  Write(1, "v");
  const int64_t unchecked_ms = OldSecond();
  LogVerdict(1);
  OldSecond();
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  EXPECT_EQ(log_.str(), "");
  EXPECT_TRUE(Gives({.at_ms = unchecked_ms}, cluster_.Served()));
  EXPECT_THAT(log_.str(), HasSubstr("the state of group 1 could not be checked"));
}

TEST_F(OldArchiveTest, RefusesAnotherHashUnlessThatIsAllowed) {
  Write(1, "v");
  LogVerdict(1, /*error=*/1);
  OldSecond();
  EXPECT_THAT(Refusal(), AllOf(HasSubstr("another hash"), HasSubstr("The nearest time")));
  replay_.allow_mismatch = true;
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST_F(OldArchiveTest, RefusesAWatchThatSawALaterRev) {
  const std::string key = KeyIn(1);
  auto transact = [&](uint64_t ahead) {
    const uint64_t rev = cluster_.group(1).state->stats().rev + ahead;
    cluster_.Transact({"SET " + key + " v"}, {{.key = key, .rev = 2 * rev + 1}});
    OldSecond();
  };
  transact(0);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  transact(1);
  EXPECT_THAT(Refusal(), HasSubstr("a WATCH in entry"));
}

TEST_F(OldArchiveTest, ComparesTheKeysAtEveryMarkOnTheWay) {
  Write(1, "v");
  OldSecond();
  EditMarks([](backuppb::Mark& mark) { mark.mutable_groups(0)->set_keys(99); });
  Write(1, "w");
  OldSecond();
  EXPECT_THAT(Refusal(), HasSubstr("the servers had 99 keys"));
}

TEST_F(OldArchiveTest, RefusesTheTimesThatMixTwoHistories) {
  const uint64_t copied = End(1);
  Write(1, "abandoned", 30);
  const int64_t abandoned_ms = OldSecond();
  const Records abandoned = cluster_.Served();
  cluster_.RollBack(1, copied);
  Write(1, "live", 3);
  const int64_t mixed_ms = OldSecond();
  EXPECT_THAT(Refusal(), AllOf(HasSubstr("mixed the two"), HasSubstr(NearestTime(abandoned_ms))));
  cluster_.before = [this](std::string_view method) {
    if (method == "Hold") cluster_.Log(1, kv::EntryKind::kTick);  // as a server does
    return absl::OkStatus();
  };
  BackUp();
  const int64_t backup_ms = Now();
  for (const int writes : {3, 40}) {
    Write(1, "later", writes);
    OldSecond();
    EXPECT_THAT(Refusal(), HasSubstr(NearestTimes(abandoned_ms, backup_ms)));
  }
  EXPECT_THAT(Refusal({.at_ms = mixed_ms}), HasSubstr("mixed the two"));
  EXPECT_THAT(VerifyObjects(repository_, ReadInventory(repository_).value()).value(),
              ::testing::Contains(HasSubstr("mixed the two")));
  EXPECT_TRUE(Gives({.at_ms = abandoned_ms}, abandoned));
}

TEST_F(OldArchiveTest, RefusesAGapInsideOneObject) {
  const int64_t before_ms = OldMark();
  clock_.Advance(std::chrono::milliseconds(500));
  Write(1, "v");
  clock_.Advance(std::chrono::seconds(20));
  const int64_t after_ms = OldSecond();
  EXPECT_THAT(Refusal({.at_ms = after_ms - 1000}), HasSubstr(NearestTimes(before_ms, after_ms)));
  EXPECT_THAT(Find({.at_ms = before_ms + 900}).value().warnings,
              ::testing::ElementsAre(HasSubstr("lacks the writes of the last 900 ms")));
}

TEST_F(OldArchiveTest, RefusesAMarkThatIsLateOrFromAWrongClock) {
  for (const int64_t late_ms : {int64_t{2000}, kHourMs}) {
    clock_.Advance(std::chrono::seconds(2));
    const int64_t time_ms = OldMark(late_ms);
    const Records state = cluster_.Served();
    Write(1, std::to_string(late_ms));
    OldSecond();
    EXPECT_THAT(Refusal({.at_ms = time_ms}), HasSubstr("late or has the time of a wrong clock"));
    EXPECT_TRUE(Gives({.at_ms = time_ms, .allow_stale = true}, state));
  }
}

TEST_F(OldArchiveTest, ANewArchiveGoesOnAcrossTheUpgrade) {
  Write(1, "old");
  const int64_t old_ms = OldSecond();
  states_[old_ms] = cluster_.Served();
  Pass(2);
  cluster_.old_marks = false;
  Pass(2);
  EXPECT_EQ(BackUpIfNeeded(), "");
  for (const uint64_t gid : {1, 2})
    cluster_.Log(gid, kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(kDigestLevel));
  Pass(2);
  log_.str("");
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  EXPECT_EQ(log_.str(), "");
  EXPECT_EQ(BackUpIfNeeded(), "the last one is from before the upgrade");
  EXPECT_EQ(BackUpIfNeeded(), "");
  Pass(1);
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  EXPECT_EQ(Windows().size(), 1);
  ExpectWindowsRestore();
}

}  // namespace
}  // namespace kdb::backup
