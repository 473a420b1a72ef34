// A restore from an archive of release 0.3.0 checks what that release has not.
#include "pkg/backup/history_test.h"
#include "pkg/backup/restore/verify.h"
#include "pkg/hashcheck/state_hasher.h"

namespace kdb::backup {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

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
  EXPECT_THAT(Refusal(), AllOf(HasSubstr("a different hash"), HasSubstr("The nearest time")));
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
  EXPECT_EQ(BackUpIfNeeded(), "the last backup is from before the upgrade");
  EXPECT_EQ(BackUpIfNeeded(), "");
  Pass(1);
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  EXPECT_EQ(Windows().size(), 1);
  ExpectWindowsRestore();
}

}  // namespace
}  // namespace kdb::backup
