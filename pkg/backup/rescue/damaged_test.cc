// A rescue from copies that are damaged or stopped, and what it says about half transactions.
#include "pkg/backup/rescue/fixture_test.h"
#include "pkg/datadir/identity.h"
#include "pkg/kv/system_records.h"
#include "pkg/rescue/report.h"
#include "pkg/rescue/survivors.h"
#include "pkg/storage/failed_iterator.h"
#include "pkg/storage/table_damage.h"
#include "pkg/wal/wal.h"

namespace kdb::backup {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Every read that touches the range `bad` fails.
class RottenEngine final : public storage::Engine {
 public:
  RottenEngine(std::unique_ptr<storage::Engine> engine, kv::KeyRange bad)
      : engine_(std::move(engine)), bad_(std::move(bad)) {}

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    if (key >= bad_.lower && key < bad_.upper) return storage::TableDamageError("a bad block");
    return engine_->Get(key, value);
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override {
    if (lower >= bad_.upper || upper <= bad_.lower) return engine_->NewIterator(lower, upper);
    return std::make_unique<storage::FailedIterator>(storage::TableDamageError("a bad block"));
  }
  std::unique_ptr<storage::WriteBatch> NewBatch() override { return engine_->NewBatch(); }
  absl::Status Write(storage::WriteBatch& batch) override { return engine_->Write(batch); }
  std::unique_ptr<storage::Snapshot> NewSnapshot() const override { return engine_->NewSnapshot(); }
  absl::StatusOr<bool> GetPersisted(std::string_view key, std::string* value) const override {
    return Get(key, value);
  }
  absl::Status Flush() override { return engine_->Flush(); }
  absl::Status Checkpoint(const std::string& dir) override { return engine_->Checkpoint(dir); }
  absl::StatusOr<std::unique_ptr<storage::Copy>> OpenCopy(const std::string& dir) const override {
    return engine_->OpenCopy(dir);
  }
  uint64_t ApproximateBytes() const override { return engine_->ApproximateBytes(); }
  uint64_t UnflushedRangeDeletes() const override { return 0; }

 private:
  const std::unique_ptr<storage::Engine> engine_;
  const kv::KeyRange bad_;
};

class DamagedCopyTest : public RescueFixture {
 protected:
  // From now on, group 2's checkpoint is its present state with this range damaged, and its log
  // begins after that state. `only` limits the damage to the copy of that name.
  void Rot(const kv::KeyRange& bad, const std::string& only = "") {
    Records records;
    const auto it = cluster_.group(2).engine->NewIterator({}, {});
    for (it->SeekToFirst(); it->Valid(); it->Next()) records.emplace(it->key(), it->value());
    cluster_.group(2).cut = End(2) - 1;
    cluster_.before = [](std::string_view method) {
      return method == "ReadCheckpoint" ? absl::DataLossError("flip") : absl::OkStatus();
    };
    open_damaged_ = [this, records, bad, only](const std::string& dir) {
      std::unique_ptr<storage::Engine> engine = storage::NewMemoryEngine();
      if (scratch_.List(dir)->empty()) return engine;  // a stopped member
      const auto batch = engine->NewBatch();
      for (const auto& [key, value] : records) batch->Put(key, value);
      EXPECT_TRUE(engine->Write(*batch).ok());
      if (dir.find(only) == dir.npos) return engine;
      return std::unique_ptr<storage::Engine>(
          std::make_unique<RottenEngine>(std::move(engine), bad));
    };
  }
  // Makes the directory of group 2's first member, with the log so far and without a state.
  void StopFirstMember() {
    ASSERT_TRUE(CreateDirs(scratch_, "/stopped/log").ok());
    auto identity = *datadir::LoadIdentity(scratch_, "/stopped", datadir::ServerKind::kKv, random_);
    catalog::BirthCertificate birth;
    birth.set_cluster_id(cluster_.catalog.cluster_id());
    birth.set_gid(2);
    *birth.mutable_members() = cluster_.catalog.groups(1).members();
    birth.mutable_members(0)->set_uuid(identity.uuid);
    ASSERT_EQ(datadir::AcceptBirth(scratch_, "/stopped", birth, &identity), absl::OkStatus());
    wal::Recovered recovered;
    const auto log =
        *wal::Wal::Open(scratch_, "/stopped/log", {.segment_bytes = 64 << 10}, &recovered);
    for (const raftpb::Entry& logged : cluster_.group(2).log) {
      const raft::Entry entry{
          .index = logged.index(), .term = logged.term(), .data = Payload(logged.data())};
      const raft::HardState hard_state{.term = entry.term, .commit = entry.index};
      ASSERT_TRUE(log->Append({&entry, 1}, hard_state).ok());
    }
  }
  // Returns a key of group 2 outside `slot_`.
  std::string OtherKey() const {
    for (int i = 0; i < 100; ++i) {
      std::string key = fmt::format("other{}", i);
      if (shard::SlotOf(key) >= shard::kSlots / 2 && shard::SlotOf(key) != slot_) return key;
    }
    return "";
  }
  std::string Refused() { return std::string(Rescue(options_).status().message()); }

  const shard::Slot slot_ = shard::SlotOf(home_);
  RescueOptions options_{{2}, {{3, {}}}};
};

TEST_F(DamagedCopyTest, ThePlanNamesDamagedSlotsAndOnlyTheyAreLost) {
  Records whole = cluster_.Served();
  Rot(kv::RecordsOfSlot(slot_));
  Lose(2);
  EXPECT_THAT(rescue::FormatRescue(PlanRescue(Parts(), options_).value()),
              HasSubstr(fmt::format("slots {}: to group 3, EMPTY", slot_)));
  EXPECT_THAT(findings_.damaged["member 3 of group 2 at 2.2"].slots, ElementsAre(slot_));
  EXPECT_THAT(Refused(), HasSubstr(fmt::format("no copy has slots {}:", slot_)));
  EXPECT_TRUE(cluster_.catalog.abandoned().empty());
  options_.accept_empty = true;
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  std::erase_if(whole, [&](const auto& r) { return LoadBig<uint16_t>(r.first.data()) == slot_; });
  EXPECT_TRUE(Live() == whole);
}

TEST_F(DamagedCopyTest, LockedKeysOutsideTheDamagedSlotGetTheirOutcome) {
  ASSERT_EQ(KeyRound(1, {"DEL " + home_, "SET " + OtherKey() + " new"}).Commit(),
            wire::LoanCode::kDone);
  Rot(kv::RecordsOfSlot(slot_));
  Lose(2);
  options_.accept_empty = true;
  EXPECT_EQ(Rescue(options_).value().completed_loans(), 1);
  EXPECT_EQ(cluster_.Run("GET " + OtherKey()), "$3\r\nnew\r\n");
}

TEST_F(DamagedCopyTest, ALogThatWasNeverCutMakesUpForDamagedTables) {
  const Records before = cluster_.Served();
  Rot(kv::RecordsOfSlot(slot_));
  cluster_.group(2).cut = 0;
  Lose(2);
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, TheStoreSuppliesDamagedSlots) {
  Begin();
  with_store_ = true;
  cluster_.Run("SET " + OtherKey() + " newer");
  const Records before = cluster_.Served();
  Rot(kv::RecordsOfSlot(slot_));
  Lose(2);
  EXPECT_THAT(rescue::FormatRescue(Rescue(options_).value()),
              HasSubstr(fmt::format("slots {}: to group 3, from group 2 in the backup", slot_)));
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, AStoppedMemberSuppliesDamagedSlotsWithItsOwnTime) {
  Write(2, "older");
  const int64_t stopped_ms = Now();
  StopFirstMember();
  clock_.Advance(std::chrono::seconds(9));
  cluster_.Run("SET " + OtherKey() + " newer");
  const Records before = cluster_.Served();
  Rot(kv::RecordsOfSlot(slot_));
  Lose(2);
  options_.directories = {"/stopped"};
  const catalog::Rescue report = Rescue(options_).value();
  EXPECT_EQ(report.groups(0).copy().member().address(), "2.2");
  EXPECT_EQ(rescue::WholeUntil(report), stopped_ms - rescue::kClockMarginMs);
  EXPECT_THAT(findings_.stand_ins["member 1 of group 2 at /stopped"], ElementsAre(slot_));
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, ConsentHoldsForAMemberThatSuppliesDamagedSlots) {
  Write(2, "older");
  StopFirstMember();
  clock_.Advance(std::chrono::seconds(9));
  Write(2, "newer");
  Rot(kv::RecordsOfSlot(slot_));
  Lose(2);
  options_.directories = {"/stopped"};
  const catalog::Rescue plan = PlanRescue(Parts(), options_).value();
  options_.whole_until_ms[2] = plan.groups(0).copy().time_ms();
  EXPECT_THAT(Refused(), HasSubstr(fmt::format("slots {} of group 2 have all writes", slot_)));
  EXPECT_FALSE(cluster_.catalog.has_rescue());
  options_.whole_until_ms[2] = rescue::WholeUntil(plan, plan.groups(0));
  EXPECT_EQ(Rescue(options_).status(), absl::OkStatus());
}

TEST_F(DamagedCopyTest, AStandInKeepsItsTimeWhenTheFenceRestartsIt) {
  const Records before = cluster_.Served();
  Rot(kv::RecordsOfSlot(slot_), "member-2-2");
  Lose(2);
  cluster_.down.erase("2.1");
  edit_ = [](const std::string&, rescuepb::ServerState& state) {
    for (const uint64_t id : {4, 5}) state.add_voters(id);
    if (state.fenced()) state.set_whole_until_ms(state.whole_until_ms() - 5000);
    return absl::OkStatus();
  };
  const catalog::Rescue plan = PlanRescue(Parts(), options_).value();
  ASSERT_THAT(findings_.stand_ins["member 3 of group 2 at 2.2"], ElementsAre(slot_));
  options_.whole_until_ms[2] = rescue::WholeUntil(plan, plan.groups(0));
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, ConsentHoldsWhenAResumedRunWouldTakeSlotsFromTheStore) {
  Begin();
  with_store_ = true;
  clock_.Advance(std::chrono::minutes(1));
  Write(2, "newer");
  StopFirstMember();
  cluster_.Run("SET " + OtherKey() + " newest");
  const Records before = cluster_.Served();
  Rot(kv::RecordsOfSlot(slot_));
  Lose(2);
  options_.directories = {"/stopped"};
  const catalog::Rescue plan = PlanRescue(Parts(), options_).value();
  options_.whole_until_ms[2] = rescue::WholeUntil(plan, plan.groups(0));
  const auto rot = cluster_.before;
  cluster_.before = [&](std::string_view method) {
    return cluster_.catalog.rescue().move() != 0 ? absl::CancelledError("killed") : rot(method);
  };
  ASSERT_THAT(Refused(), HasSubstr("killed"));
  cluster_.before = rot;
  options_.directories.clear();
  EXPECT_THAT(Refused(), HasSubstr("--whole-until asks for"));
  options_.directories = {"/stopped"};
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, TheLogIsAppliedUpToTheFirstEntryThatMeetsTheDamage) {
  Rot(kv::RecordsOfSlot(slot_));
  cluster_.Run("SET " + OtherKey() + " applied");
  const uint64_t applied = End(2);
  cluster_.Run("APPEND " + home_ + " more");
  cluster_.Run("SET " + OtherKey() + " later");
  Lose(2);
  options_.accept_empty = true;
  EXPECT_EQ(Rescue(options_).value().groups(0).copy().index(), applied);
  EXPECT_THAT(log_.str(), HasSubstr("the end of its log cannot be applied"));
  std::string head;
  for (const auto& [key, value] : Live()) {
    if (head.empty() && key.ends_with(OtherKey())) head = value;
  }
  EXPECT_THAT(head, ::testing::EndsWith("applied"));
}

TEST_F(DamagedCopyTest, DamagedSessionsCostNoSlot) {
  const Records before = cluster_.Served();
  Rot(kv::SessionKeys());
  Lose(2);
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, WithoutItsSystemRecordACopyGivesWayToTheNext) {
  StopFirstMember();
  const Records before = cluster_.Served();
  Write(2, "newer");
  Rot({std::string(storage::SystemRecordKey()), kv::GroupKey()});
  Lose(2);
  EXPECT_THAT(Refused(), HasSubstr("no copy has slots 512-1023"));
  options_.directories = {"/stopped"};
  EXPECT_EQ(Rescue(options_).value().groups(0).copy().member().address(), "/stopped");
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, AnOlderDirectoryDoesNotReplaceASurvivorThatDropsOut) {
  StopFirstMember();
  Write(2, "newer");
  Lose(2);
  options_.directories = {"/stopped"};
  cluster_.before = [this, surveys = 0](std::string_view method) mutable {
    if (method == "Survey" && ++surveys == 2) cluster_.down.insert("2.2");
    return absl::OkStatus();
  };
  EXPECT_THAT(Refused(), HasSubstr("a member of group 2 no longer answers: 2.2"));
  EXPECT_TRUE(cluster_.catalog.abandoned().empty());
}

TEST_F(DamagedCopyTest, AnOlderCopyOfTheSurvivorItselfDoesNotReplaceIt) {
  StopFirstMember();
  const std::string uuid =
      datadir::LoadIdentity(scratch_, "/stopped", datadir::ServerKind::kKv, random_)->uuid;
  edit_ = [&](const std::string& address, rescuepb::ServerState& state) {
    if (address == "2.2") state.set_uuid(uuid);
    return absl::OkStatus();
  };
  Write(2, "newer");
  Lose(2);
  options_.directories = {"/stopped"};
  cluster_.before = [this, surveys = 0](std::string_view method) mutable {
    if (method == "Survey" && ++surveys == 2) cluster_.down.insert("2.2");
    return absl::OkStatus();
  };
  EXPECT_THAT(Refused(), HasSubstr("a member of group 2 no longer answers: 2.2"));
  EXPECT_THAT(log_.str(), HasSubstr("/stopped is not used, because the same member runs at 2.2"));
}

TEST_F(DamagedCopyTest, TwoCopiesOfOneMemberAreRefused) {
  StopFirstMember();
  ASSERT_TRUE(CreateDirs(scratch_, "/older").ok());
  for (const std::string name : {"/identity", "/birth"}) {
    ASSERT_TRUE(scratch_.HardLink("/stopped" + name, "/older" + name).ok());
  }
  Lose(2, /*all=*/true);
  options_.directories = {"/older", "/stopped"};
  EXPECT_THAT(Refused(), HasSubstr("/older and /stopped are copies of one member"));
}

TEST_F(DamagedCopyTest, AResumedRescueFindsTheCalendarOfADirectory) {
  cluster_.group(2).lag_ms = -600'000;
  const kv::BatchStamp stamp{.right_from_ms = exec::LogCalendar(Now(), 600'000).right_from_ms()};
  cluster_.Log(2, kv::EntryKind::kTick, kv::EncodeBatchStamp(stamp));
  StopFirstMember();
  Lose(2, /*all=*/true);
  options_.directories = {"/stopped"};
  cluster_.before = [](std::string_view method) {
    return method == "Send" ? absl::CancelledError("killed") : absl::OkStatus();
  };
  ASSERT_TRUE(absl::IsCancelled(Rescue(options_).status()));
  cluster_.before = [](std::string_view) { return absl::OkStatus(); };
  sent_clock_ = {};
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  EXPECT_EQ(sent_clock_.right_from_ms, stamp.right_from_ms);
}

TEST_F(DamagedCopyTest, ADirectoryMayBeOnADiskThatTurnedReadOnly) {
  StopFirstMember();
  const Records before = cluster_.Served();
  Lose(2, /*all=*/true);
  scratch_.faults().Fail(FsOp::kSyncDir, "/stopped", 0, absl::PermissionDeniedError("read-only"),
                         1000);
  options_.directories = {"/stopped"};
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, ThePlanSaysThatADirectoryHasLostItsNewestSegment) {
  StopFirstMember();
  {
    wal::Recovered recovered;
    const auto log =
        *wal::Wal::Open(scratch_, "/stopped/log", {.segment_bytes = 64 << 10}, &recovered);
    const raft::Entry lost{.index = recovered.last_index + 1,
                           .term = recovered.hard_state.term,
                           .data = Payload("lost")};
    ASSERT_TRUE(log->Append({&lost, 1}, {}).ok() && log->Sync().ok() && log->NoteEnd().ok());
  }
  ASSERT_EQ(scratch_.Remove("/stopped/log/0000000000000002.wal"), absl::OkStatus());
  Lose(2, /*all=*/true);
  options_.directories = {"/stopped"};
  ASSERT_EQ(PlanRescue(Parts(), options_).status(), absl::OkStatus());
  EXPECT_TRUE(findings_.damaged["member 1 of group 2 at /stopped"].cut_short);
}

TEST_F(DamagedCopyTest, ADirectoryMustBeOfALostMemberThatDoesNotRun) {
  StopFirstMember();
  Lose(2, /*all=*/true);
  options_.directories = {"/stopped/log"};
  EXPECT_THAT(Refused(), HasSubstr("/stopped/log is not a member's data directory"));
  options_.directories = {"/stopped"};
  ASSERT_TRUE(WriteFileDurably(scratch_, "/stopped/LOCK", "").ok());
  const auto lock = scratch_.Lock("/stopped/LOCK").value();
  EXPECT_THAT(Refused(), HasSubstr("another process uses /stopped"));
}

TEST_F(DamagedCopyTest, ASurvivorWithAFullDiskIsCheckedAfterTheFence) {
  const Records before = cluster_.Served();
  Lose(2);
  cluster_.before = [this](std::string_view method) {
    const bool full = method == "OpenCheckpoint" && fenced_.empty();
    return full ? absl::ResourceExhaustedError("no space") : absl::OkStatus();
  };
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == before);
}

TEST_F(DamagedCopyTest, AWholeCopyIsFetchedOnce) {
  Lose(2);
  int checkpoints = 0;
  cluster_.before = [&](std::string_view method) {
    checkpoints += method == "OpenCheckpoint" ? 1 : 0;
    return absl::OkStatus();
  };
  ASSERT_EQ(Rescue(options_).status(), absl::OkStatus());
  EXPECT_EQ(checkpoints, 1);
}

class HalfTransactionTest : public RescueFixture {
 protected:
  // One transaction is whole. The group then loses the next one.
  void LoseSecondTransaction(uint64_t gid, bool forgotten) {
    Finish(Commit("SET $ whole"));
    const uint64_t end = End(gid);
    const Attempt attempt = Commit();
    Return(attempt);
    if (forgotten) Forget(attempt);
    cluster_.RollBack(gid, end);
    Lose(gid);
    ASSERT_EQ(Rescue(gid).status(), absl::OkStatus());
  }
  const rescue::HalfTransaction in_home_{2, 1, {{0, lent_}, {0, home_}}};
};

TEST_F(HalfTransactionTest, ALiveHomeKnowsAllKeys) {
  LoseSecondTransaction(1, /*forgotten=*/true);
  EXPECT_THAT(findings_.half_transactions, ElementsAre(in_home_));
}

TEST_F(HalfTransactionTest, ADecisionThatIsStillKeptCountsToo) {
  LoseSecondTransaction(1, /*forgotten=*/false);
  EXPECT_THAT(findings_.half_transactions, ElementsAre(in_home_));
}

TEST_F(HalfTransactionTest, ALiveLenderKnowsItsOwnKeys) {
  LoseSecondTransaction(2, /*forgotten=*/true);
  EXPECT_THAT(findings_.half_transactions,
              ElementsAre(rescue::HalfTransaction{1, 2, {{0, lent_}}, false}));
}

TEST_F(HalfTransactionTest, WholeCompletedAndReadingOnesAreNotNamed) {
  Finish(Commit());
  Finish(Commit("GET $"));
  Commit();
  cluster_.group(2).cut = 3;
  Lose(1);
  EXPECT_EQ(Rescue(1).value().completed_loans(), 1);
  EXPECT_THAT(findings_.half_transactions, ::testing::IsEmpty());
  EXPECT_THAT(log_.str(), ::testing::Not(HasSubstr("cannot search")));
}

}  // namespace
}  // namespace kdb::backup
