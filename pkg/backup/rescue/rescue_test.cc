// A rescue from its plan to its report: the copies, the refusals, and runs that are interrupted.
#include "pkg/backup/rescue/fixture_test.h"
#include "pkg/rescue/report.h"
#include "pkg/rescue/survivors.h"
#include "pkg/routing/import_sender.h"

namespace kdb::backup {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RescueTest : public RescueFixture {
 protected:
  // Also checks that nothing has changed.
  std::string RefusalOf(const RescueOptions& options) {
    const std::string before = cluster_.catalog.SerializeAsString();
    const absl::Status status = Rescue(options).status();
    EXPECT_EQ(cluster_.catalog.SerializeAsString(), before);
    EXPECT_TRUE(fenced_.empty());
    EXPECT_THAT(std::string(status.message()), ::testing::EndsWith("nothing was changed"));
    return std::string(status.message());
  }
  // Fails every call from the `count`th on, as if the process had been killed.
  void KillAfter(int count) {
    cluster_.before = [count](std::string_view) mutable {
      return count-- > 0 ? absl::OkStatus() : absl::CancelledError("killed");
    };
  }
  void KillOnceTheCopyIsChosen() {
    cluster_.before = [this](std::string_view) {
      const auto& groups = cluster_.catalog.rescue().groups();
      const bool chosen = !groups.empty() && groups[0].has_copy();
      return chosen ? absl::CancelledError("killed") : absl::OkStatus();
    };
  }
  void Revive() { KillAfter(INT_MAX); }

  const RescueOptions two_to_three_{{2}, {{3, {}}}};
};

TEST_F(RescueTest, ThePlanNamesSlotsCopyAndTimeAndChangesNothing) {
  Write(2, "last");
  const int64_t last_ms = Now();
  Lose(2);
  const std::string before = cluster_.catalog.SerializeAsString();
  const catalog::Rescue plan = PlanRescue(Parts(), {{2}}).value();
  EXPECT_EQ(rescue::WholeUntil(plan), last_ms - rescue::kClockMarginMs);
  EXPECT_THAT(rescue::FormatRescue(plan), HasSubstr("copy: member 3 at 2.2, term 1"));
  EXPECT_THAT(rescue::FormatRescue(plan),
              HasSubstr("slots 512-1023: to a new group, from the copy of group 2"));
  EXPECT_EQ(cluster_.catalog.SerializeAsString(), before);
  EXPECT_TRUE(fenced_.empty());
}

TEST_F(RescueTest, TheSurvivorsSlotsComeToTheNewGroup) {
  const Records before = cluster_.Served();
  Lose(2);
  const catalog::Rescue report = Rescue(2).value();
  EXPECT_TRUE(Live() == before);
  EXPECT_THAT(fenced_, ElementsAre("2.2"));
  EXPECT_THAT(cluster_.catalog.retired(), ElementsAre(2));
  EXPECT_GT(cluster_.group(3).state->stats().rev, uint64_t{1} << 40);
  EXPECT_NE(report.ended_ms(), 0);
  EXPECT_EQ(Rescue(2).value().ended_ms(), report.ended_ms());
}

TEST_F(RescueTest, EntriesThatTheSurvivorHasNotAppliedCount) {
  Write(2, "tail");
  const Records before = cluster_.Served();
  const raftpb::Entry tail = cluster_.group(2).log.back();
  cluster_.RollBack(2, End(2) - 1);
  ASSERT_FALSE(cluster_.Served() == before);
  cluster_.group(2).log.push_back(tail);
  cluster_.group(2).log.back().set_index(End(2));
  cluster_.group(2).log.back().set_term(cluster_.group(2).term);
  Lose(2);
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(RescueTest, ASurvivorWithoutACheckpointGivesItsLogFromTheStart) {
  const Records before = cluster_.Served();
  Lose(2);
  cluster_.before = [](std::string_view method) {
    return method == "OpenCheckpoint" ? absl::InvalidArgumentError("no state") : absl::OkStatus();
  };
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(RescueTest, TheStoreWinsOverASurvivorThatIsBehindIt) {
  Begin();
  Pass(3);
  const Records archived = cluster_.Served();
  const int64_t archived_ms = Now();
  with_store_ = true;
  Lose(2);
  EXPECT_EQ(PlanRescue(Parts(), {{2}})->groups(0).copy().kind(), catalog::Copy::MEMBER);
  edit_ = [](const std::string&, rescuepb::ServerState& state) {
    state.set_last_index(state.last_index() - 1);
    state.set_whole_until_ms(0);
    return absl::OkStatus();
  };
  const catalog::Rescue report = Rescue(2).value();
  EXPECT_EQ(report.groups(0).copy().kind(), catalog::Copy::STORE);
  EXPECT_EQ(rescue::WholeUntil(report), archived_ms - rescue::kClockMarginMs);
  EXPECT_TRUE(Live() == archived);
}

TEST_F(RescueTest, TheTimeIsWallTimeWhileLogTimeIsAhead) {
  constexpr int64_t kAheadMs = 600'000;
  cluster_.group(2).lag_ms = -kAheadMs;
  const kv::BatchStamp stamp{.right_from_ms = exec::LogCalendar(Now(), kAheadMs).right_from_ms()};
  cluster_.Log(2, kv::EntryKind::kStampedBatch, kv::EncodeBatchStamp(stamp));
  cluster_.group(2).cut = End(2) - 2;
  const int64_t lost_ms = Now();
  for (int i = 0; i < 300; ++i) {  // entries that the survivor has not applied
    raftpb::Entry& entry = cluster_.group(2).log.emplace_back();
    entry.set_index(End(2));
    entry.set_term(cluster_.group(2).term);
  }
  Lose(2);
  EXPECT_NEAR(static_cast<double>(lost_ms - rescue::WholeUntil(PlanRescue(Parts(), {{2}}).value())),
              rescue::kClockMarginMs, 5);
}

TEST_F(RescueTest, TheFillIgnoresACalendarThatHasEnded) {
  for (const exec::LogCalendar calendar :
       {exec::LogCalendar(Now(), 86'400'000), exec::LogCalendar()}) {
    cluster_.Log(2, kv::EntryKind::kTick,
                 kv::EncodeBatchStamp({.right_from_ms = calendar.right_from_ms()}));
  }
  Lose(2);
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  EXPECT_EQ(sent_clock_.right_from_ms, 0);
}

TEST_F(RescueTest, TheTimeIsUnknownIfTheSurvivorDoesNotSendItsCalendar) {
  Lose(2);
  cluster_.before = [](std::string_view method) {
    return method == "ReadLog" ? absl::UnavailableError("restarting") : absl::OkStatus();
  };
  EXPECT_EQ(PlanRescue(Parts(), {{2}})->groups(0).copy().time_ms(), 0);
  Revive();
  cluster_.group(2).cut = End(2);  // as after a snapshot
  EXPECT_EQ(PlanRescue(Parts(), {{2}})->groups(0).copy().time_ms(), 0);
}

TEST_F(RescueTest, ABetterCopyCountsUntilSlotsArePlanned) {
  Begin();
  const Records before = cluster_.Served();
  Lose(2);
  edit_ = [](const std::string&, rescuepb::ServerState& state) {
    state.set_last_index(1);
    return absl::OkStatus();
  };
  KillOnceTheCopyIsChosen();
  ASSERT_FALSE(Rescue(2).ok());
  EXPECT_EQ(cluster_.catalog.rescue().groups(0).copy().kind(), catalog::Copy::MEMBER);
  Revive();
  with_store_ = true;
  EXPECT_EQ(Rescue(2).value().groups(0).copy().kind(), catalog::Copy::STORE);
  EXPECT_TRUE(Live() == before);
}

TEST_F(RescueTest, ARunStartsOverIfAnotherReplacesItsCopy) {
  const Records before = cluster_.Served();
  Lose(2);
  bool replaced = false;
  cluster_.before = [&](std::string_view method) {
    const bool chosen = method == "Mark" && !fenced_.empty();
    if (chosen && !std::exchange(replaced, true)) {
      replace_copy_ = [](catalog::Copy& copy) { copy.Clear(); };
    }
    return absl::OkStatus();
  };
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  EXPECT_TRUE(replaced && Live() == before);
}

TEST_F(RescueTest, NewServersMayTakeTheLostOnesAddresses) {
  Lose(2);
  cluster_.down.erase("2.0");
  edit_ = [](const std::string& address, rescuepb::ServerState& state) {
    if (address == "2.0") state.clear_cluster_id();
    return absl::OkStatus();
  };
  cluster_.before = [this](std::string_view method) {
    if (method != "Join") return absl::OkStatus();
    EXPECT_TRUE(shard::IsAbandoned(cluster_.catalog, 2));
    return absl::UnavailableError("no leader");
  };
  EXPECT_THAT(std::string(Rescue({{2}, {{4, {"2.0"}}}}).status().message()),
              HasSubstr("the lost groups are abandoned"));
}

TEST_F(RescueTest, ACopyThatHoldsExpiryGetsAWarning) {
  wire::CommandArgs hold{"kdb.sethold", "for", "1000"};
  RoundsTest::SendLoanOp(2, hold);
  Lose(2);
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  EXPECT_THAT(log_.str(), HasSubstr("group 3 will pause expiry"));
}

TEST_F(RescueTest, ASurvivorAtANewAddressCountsOnceItIsNamed) {
  const Records before = cluster_.Served();
  Lose(2, /*all=*/true);
  RescueOptions options = two_to_three_;
  EXPECT_THAT(RefusalOf(options), HasSubstr("no copy has slots"));
  EXPECT_THAT(log_.str(), HasSubstr("group 2 lacks members 1,2,3"));
  EXPECT_THAT(log_.str(), HasSubstr("NO member of this group was found"));
  options.moved_members = {"1.1"};
  EXPECT_THAT(RefusalOf(options), HasSubstr("1.1 is not a member of a lost group"));
  options.moved_members = {"2.2-moved"};
  EXPECT_EQ(Rescue(options).value().groups(0).copy().member().address(), "2.2-moved");
  EXPECT_TRUE(Live() == before);
}

TEST_F(RescueTest, AQuarantinedServerThatGivesNoFilesIsNamedAndNotUsed) {
  Lose(2);
  cluster_.before = [](std::string_view method) {
    return method == "OpenCheckpoint" ? absl::UnavailableError("no member runs") : absl::OkStatus();
  };
  edit_ = [](const std::string& address, rescuepb::ServerState& state) {
    state.set_quarantined(address == "2.2");
    return absl::OkStatus();
  };
  EXPECT_THAT(RefusalOf(two_to_three_), HasSubstr("no copy has slots"));
  EXPECT_THAT(log_.str(), HasSubstr("member 3 of group 2 at 2.2 cannot be read now"));
}

TEST_F(RescueTest, ASecondRescueLiftsAboveTheFirstWithoutACopy) {
  cluster_.AddGroup();
  Lose(2);
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  Lose(3, /*all=*/true);
  ASSERT_TRUE(Rescue({.lost = {3}, .targets = {{4, {}}}, .accept_empty = true}).ok());
  EXPECT_GT(cluster_.group(4).state->stats().rev,
            cluster_.group(3).state->stats().rev + (uint64_t{1} << 39));
}

TEST_F(RescueTest, SlotsThatNobodyHasNeedConsent) {
  Lose(2, /*all=*/true);
  EXPECT_THAT(RefusalOf(two_to_three_), HasSubstr("no copy has slots 512-1023"));
  const catalog::Rescue report =
      Rescue({.lost = {2}, .targets = {{3, {}}}, .accept_empty = true}).value();
  EXPECT_THAT(rescue::FormatRescue(report), HasSubstr("slots 512-1023: to group 3, EMPTY"));
  EXPECT_EQ(rescue::WholeUntil(report), 0);
  EXPECT_FALSE(Live().empty());
  EXPECT_EQ(cluster_.group(3).state->stats().keys, 0);
}

TEST_F(RescueTest, RefusalsNameTheirCauseAndChangeNothing) {
  EXPECT_THAT(RefusalOf(two_to_three_), HasSubstr("could elect a leader"));
  Lose(2);
  EXPECT_THAT(RefusalOf({{7}, {{3, {}}}}), HasSubstr("there is no group 7"));
  EXPECT_THAT(RefusalOf({{0}, {{3, {}}}}), HasSubstr("kdbctl recover"));
  EXPECT_THAT(RefusalOf({{2}}), HasSubstr("--to"));
  EXPECT_THAT(RefusalOf({{2}, {{1, {}}}}), HasSubstr("group 1 has data"));
  EXPECT_THAT(RefusalOf({{2}, {{4, {"1.2"}}}}), HasSubstr("1.2 is member 3 of group 1"));
  EXPECT_THAT(RefusalOf({{2}, {{4, {"2.2"}}}}), HasSubstr("2.2 has data of group 2"));
  EXPECT_THAT(RefusalOf({{2}, {{4, {"2.0"}}}}), HasSubstr("2.0 does not answer"));

  cluster_.down.insert("1.0");
  EXPECT_THAT(RefusalOf(two_to_three_), HasSubstr("group 1 has no leader either"));
  cluster_.down.erase("1.0");

  edit_ = [](const std::string&, rescuepb::ServerState& state) {
    state.set_room_bytes(10);
    return absl::OkStatus();
  };
  EXPECT_THAT(RefusalOf(two_to_three_), HasSubstr("has room for 0 MiB"));
  edit_ = [](const std::string& address, rescuepb::ServerState& state) {
    state.set_bytes(uint64_t{1} << 60);
    state.set_room_bytes(UINT64_MAX);
    return address == "3.1" ? absl::UnimplementedError("") : absl::OkStatus();
  };
  EXPECT_THAT(RefusalOf(two_to_three_), HasSubstr("3.1 is not a kv server"));
  cluster_.down.insert("3.1");
  EXPECT_THAT(RefusalOf(two_to_three_), HasSubstr("choose another --scratch"));

  Repository other(store_, "00000000-0000-4000-8000-000000000002");
  EXPECT_THAT(
      std::string(
          RunRescue({cluster_, *this, &other, clock_, replay_}, two_to_three_).status().message()),
      HasSubstr("the store belongs to cluster"));
}

TEST_F(RescueTest, NoSlotIsFilledWhileAProxyHasAnOldCatalog) {
  Lose(2);
  proxy_.set_catalog_version(1);
  proxy_.set_host("proxy-a");
  EXPECT_THAT(std::string(Rescue(2).status().message()), HasSubstr("proxy-a"));
  EXPECT_TRUE(cluster_.group(3).state->owned().none());
  proxy_.set_catalog_version(cluster_.catalog.rescue().abandoned_at());
  EXPECT_EQ(Rescue(2).status(), absl::OkStatus());
}

TEST_F(RescueTest, ARunThatIsKilledAgainAndAgainStillEnds) {
  const Records before = cluster_.Served();
  Lose(2);
  int kills = 0;
  for (; kills < 500 && cluster_.catalog.rescues().empty(); ++kills) {
    KillAfter(kills);
    const absl::Status status = Rescue(2).status();
    ASSERT_TRUE(status.ok() || absl::IsCancelled(status)) << status;
  }
  EXPECT_GT(kills, 20);
  EXPECT_TRUE(Live() == before);
}

TEST_F(RescueTest, AResumedRunKeepsItsCopyUnlessItMayChooseAgain) {
  Begin();
  const Records before = cluster_.Served();
  with_store_ = true;
  Lose(2);
  KillOnceTheCopyIsChosen();
  ASSERT_FALSE(Rescue(2).ok());
  Revive();
  Lose(2, /*all=*/true);
  EXPECT_THAT(std::string(Rescue({{2}}).status().message()), HasSubstr("--choose-again"));
  const catalog::Rescue report = Rescue({.lost = {2}, .choose_again = true}).value();
  EXPECT_EQ(report.groups(0).copy().kind(), catalog::Copy::STORE);
  EXPECT_TRUE(Live() == before);
}

TEST_F(RescueTest, ChoosingAgainTakesTheSameCopyWhateverTimeItShows) {
  Begin();
  const Records before = cluster_.Served();
  Lose(2);
  KillOnceTheCopyIsChosen();
  ASSERT_FALSE(Rescue(2).ok());
  Revive();
  RescueOptions options{.lost = {2}, .choose_again = true};
  options.whole_until_ms[2] = cluster_.catalog.rescue().groups(0).copy().time_ms();
  edit_ = [](const std::string&, rescuepb::ServerState& state) {
    state.set_whole_until_ms(state.whole_until_ms() - 5000);
    return absl::OkStatus();
  };
  EXPECT_EQ(Rescue(options).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(RescueTest, ChoosingAgainObeysAStricterLimit) {
  Begin();
  Lose(2);
  KillOnceTheCopyIsChosen();
  ASSERT_FALSE(Rescue(2).ok());
  Revive();
  const catalog::Copy chosen = cluster_.catalog.rescue().groups(0).copy();
  RescueOptions options{.lost = {2}, .choose_again = true};
  options.whole_until_ms[2] = chosen.time_ms() + 60'000;
  EXPECT_THAT(Rescue(options).status().ToString(), HasSubstr("--whole-until asks for"));
  options.whole_until_ms.clear();
  options.log_until[2] = {chosen.term(), chosen.index() + 100};
  EXPECT_THAT(Rescue(options).status().ToString(), HasSubstr("--whole-until asks for"));
}

TEST_F(RescueTest, ConsentCoversALossAndNoLargerOne) {
  Begin();
  with_store_ = true;
  const int64_t stored_ms = Now();
  clock_.Advance(std::chrono::minutes(1));
  Write(2, "new");
  Lose(2);
  RescueOptions options = two_to_three_;
  const catalog::Rescue plan = PlanRescue(Parts(), options).value();
  options.whole_until_ms[2] = rescue::WholeUntil(plan, plan.groups(0));
  ASSERT_GT(options.whole_until_ms[2], stored_ms);
  EXPECT_EQ(PlanRescue(Parts(), options).status(), absl::OkStatus());
  Lose(2, /*all=*/true);
  EXPECT_THAT(std::string(Rescue(options).status().message()), HasSubstr("--whole-until asks for"));
  EXPECT_FALSE(cluster_.catalog.has_rescue());
  options.whole_until_ms[2] = 1;
  EXPECT_EQ(Rescue(options).value().groups(0).copy().kind(), catalog::Copy::STORE);
}

TEST_F(RescueTest, ConsentCanNameTheEndOfTheLog) {
  Begin();
  with_store_ = true;
  Write(2, "new");
  Lose(2);
  RescueOptions options = two_to_three_;
  const catalog::Copy copy = PlanRescue(Parts(), options).value().groups(0).copy();
  options.log_until[2] = {copy.term(), copy.index()};
  options.whole_until_ms[2] = copy.time_ms() + 600'000;  // as a clock that was ahead has shown it
  EXPECT_EQ(PlanRescue(Parts(), options).status(), absl::OkStatus());
  Lose(2, /*all=*/true);
  EXPECT_THAT(std::string(Rescue(options).status().message()), HasSubstr("only until entry"));
  EXPECT_FALSE(cluster_.catalog.has_rescue());
}

// The second run begins the first one's slots between its seal and its `own`, and is then killed.
TEST_F(RescueTest, ARunNeverMakesAGroupOwnWhatAnotherHasOnlyBegun) {
  for (int i = 0; i < 200; ++i) cluster_.Run(fmt::format("SET more{} v", i));
  const Records before = cluster_.Served();
  Lose(2);
  int sends = 0;
  bool nested = false;
  cluster_.before = [&](std::string_view method) {
    if (method != "Send") return absl::OkStatus();
    ++sends;
    if (nested) return sends > 5 ? absl::CancelledError("killed") : absl::OkStatus();
    if (sends != 4) return absl::OkStatus();
    nested = true;
    ReplayOptions replay = replay_;
    replay.dir = "/second";
    EXPECT_TRUE(absl::IsCancelled(
        RunRescue({cluster_, *this, nullptr, clock_, replay}, two_to_three_).status()));
    nested = false;
    return absl::OkStatus();
  };
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(RescueTest, ARunGivesUpAtOnceWhenItsTargetHasNoLeader) {
  Lose(2);
  int unanswered = 0;
  cluster_.before = [&](std::string_view method) {
    if (method != "Send" || cluster_.group(3).state->owned().none()) return absl::OkStatus();
    cluster_.down.insert("3.0");
    ++unanswered;
    return absl::UnavailableError("UNKNOWN no answer");
  };
  EXPECT_THAT(std::string(Rescue(2).status().message()),
              HasSubstr("cannot fill group 3: the group has no leader"));
  EXPECT_EQ(unanswered, 1);
}

TEST_F(RescueTest, AFillOutlastsASlowTargetButNotOneWithoutALeader) {
  for (const auto& [error, expected] : {std::pair(absl::UnavailableError("UNKNOWN"), 10),
                                        std::pair(routing::LeaderlessError("any text"), 2)}) {
    int tries = 0;
    cluster_.before = [&tries, status = error](std::string_view) {
      ++tries;
      return status;
    };
    FillPlan plan;
    const std::vector<shard::Slot> slots{1};
    EXPECT_FALSE(FillFrom(*cluster_.group(1).engine, 1, slots, NoProgress, cluster_, plan).ok());
    EXPECT_EQ(tries, expected);
  }
}

TEST_F(RescueTest, ATargetThatIsLostMidwayJoinsTheRescue) {
  cluster_.AddGroup();
  const Records before = cluster_.Served();
  Lose(2);
  cluster_.before = [this](std::string_view) {
    const bool midway = cluster_.group(3).state->owned().count() > 100;
    return midway ? absl::CancelledError("killed") : absl::OkStatus();
  };
  ASSERT_FALSE(Rescue(2).ok());
  Revive();
  EXPECT_THAT(std::string(Rescue({{2}, {{4, {}}}}).status().message()),
              HasSubstr("began with group 3"));
  Lose(3);
  ASSERT_EQ(Rescue({{2, 3}, {{4, {}}}}).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
  EXPECT_THAT(cluster_.catalog.retired(), ElementsAre(2, 3));
}

}  // namespace
}  // namespace kdb::backup
