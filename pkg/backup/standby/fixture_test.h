// For tests: a standby of three groups, whose store is a replica of the primary's.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pkg/backup/rounds_test.h"
#include "pkg/backup/standby/replayer.h"
#include "pkg/testing/disk/fault_file_system.h"
#include "pkg/testing/standby/memory_standby.h"

namespace kdb::backup {

// It has real shard states, and meta's real rules for roles.
class FakeStandby final : public testing::MemoryStandby {
 public:
  FakeStandby(SteppedClock& clock, const std::string& primary)
      : MemoryStandby(primary, 3), groups(clock, 3, /*serving=*/false) {}

  absl::Status Serve(const Point& point, const shard::SlotGroups& owners) override {
    *groups.catalog.mutable_users() = point.catalog.users();
    return MemoryStandby::Serve(point, owners);
  }

  absl::Status Send(uint64_t gid, const wire::Import& import) override {
    if (import.kind == wire::ImportKind::kBegin) begun += import.slots.size();
    const std::string argument = wire::EncodeImport(import);
    if (import.kind == wire::ImportKind::kPut && std::exchange(delays_next_put, false)) {
      delayed = {gid, argument};
      return absl::AbortedError("killed");
    }
    KDB_RETURN_IF_ERROR(groups.before("Send"));
    const std::string reply = Execute(gid, import.kind, argument).second;
    if (!reply.starts_with("+OK ")) return absl::FailedPreconditionError(reply);
    last_answer_ms_ = std::stoll(reply.substr(4));
    return Acknowledge();
  }
  int64_t LastAnswerMs() override { return last_answer_ms_; }

  // Logs an import as a leader with `calendar` does. Returns whether it was late, and its reply.
  std::pair<bool, std::string> Execute(uint64_t gid, wire::ImportKind kind,
                                       const std::string& argument, int64_t not_after_ms = 0) {
    wire::Op op;
    op.not_after_ms = not_after_ms;
    op.commands.push_back({kind == wire::ImportKind::kOwn ? "kdb.own" : "kdb.import", argument});
    wire::BatchBuilder batch;
    batch.AddOp(op);
    const uint64_t seq = ++groups.group(gid).seq;
    std::string body = kv::EncodeBatchStamp({.right_from_ms = calendar.right_from_ms()});
    body += batch.Finish({groups.group(gid).session, seq, seq});
    const std::string reply = groups.Log(gid, kv::EntryKind::kStampedBatch, body);
    const wire::Result result = wire::DecodeBatchReply(reply).value().results.at(0);
    return {result.code == wire::ResultCode::kLate, std::string(result.reply)};
  }

  // Its `before` also runs with "Answer" after a call has taken effect.
  FakeCluster groups;
  size_t begun = 0;                          // slots
  exec::LogCalendar calendar;                // of all leaders
  bool delays_next_put = false;              // its call fails, and the op goes to `delayed`
  std::pair<uint64_t, std::string> delayed;  // its group and its argument

 private:
  exec::SlotSet OwnedBy(uint64_t gid) override { return groups.group(gid).state->owned(); }
  absl::Status Acknowledge() override { return groups.before("Answer"); }

  int64_t last_answer_ms_ = 0;
};

class StandbyTest : public RoundsTest {
 protected:
  using Outcome = Replayer::Outcome;
  using OwnedEngine = std::unique_ptr<storage::Engine>;

  StandbyTest() { StartReplayer(); }

  // A killed process cleans nothing up.
  void StartReplayer() {
    faults_.StopAfter(0);
    replayer_.reset();
    volume_.reset();
    faults_.Clear();
    clock_.Advance(std::chrono::seconds(1));
    volume_ = StandbyVolume::Open(*disk_, "/standby").value();
    ReplayOptions options{.fs = *disk_, .dir = {}, .open_engine = {}, .logger = replay_.logger};
    options.open_engine =
        [this](const std::string& dir) -> absl::StatusOr<std::unique_ptr<storage::Engine>> {
      opened_.insert(dir);
      KDB_ASSIGN_OR_RETURN(auto engine, storage::OpenMemoryEngine(*disk_, dir));
      return wrap_engine_(std::move(engine));
    };
    replayer_ = std::make_unique<Replayer>(
        Replayer::Parts{replicated_, repository_, standby_, *volume_, clock_}, options);
  }
  void LoseVolume() {
    replayer_.reset();
    volume_.reset();
    ASSERT_TRUE(RemoveTree(files_, "/standby").ok());
    StartReplayer();
  }

  // Copies the new objects whose names `arrives` accepts.
  void Replicate(const std::function<bool(const std::string&)>& arrives = nullptr) {
    for (const store::Object& object : store_.Objects()) {
      if (copied_.contains(object.name) || (arrives && !arrives(object.name))) continue;
      if (replica_.Put(object.name, store_.Get(object.name, SIZE_MAX).value()).ok()) {
        copied_.insert(object.name);
      }
    }
  }
  Outcome StepUntilIdle() {
    Outcome outcome = Outcome::kAdvanced;
    for (int i = 0; i < 100 && outcome == Outcome::kAdvanced; ++i) outcome = replayer_->Step();
    return outcome;
  }
  void CatchUp() {
    Replicate();
    ASSERT_EQ(StepUntilIdle(), Outcome::kWaits);
    ASSERT_EQ(Reached(), Now()) << Problem();
  }
  void BeginStandby() {
    Begin();
    Pass(2);
    CatchUp();
  }
  int64_t Reached() const { return replayer_->progress().time_ms(); }
  std::string Problem() const { return replayer_->progress().problem(); }
  std::string ProblemAfterWait() {
    clock_.Advance(Replayer::kUsualWait);
    StepUntilIdle();
    return Problem();
  }

  absl::Status Request(catalog::Standby::Promotion promotion, bool allow_stale = false) {
    catalog::RoleStep step;
    step.mutable_promote()->set_promotion(promotion);
    step.mutable_promote()->set_allow_stale(allow_stale);
    return standby_.ChangeRole(step);
  }
  ::testing::AssertionResult PromotesTo(const Records& wanted) {
    Outcome outcome = StepUntilIdle();
    if (outcome != Outcome::kPromoted) {
      clock_.Advance(Replayer::kForcedPatience);  // also outlasts the wait for a killed run's ops
      outcome = StepUntilIdle();
    }
    if (outcome != Outcome::kPromoted) return ::testing::AssertionFailure() << Problem();
    if (standby_.groups.Served() != wanted) return ::testing::AssertionFailure() << "other data";
    return ::testing::AssertionSuccess();
  }
  ::testing::AssertionResult ForcedGives(const Records& wanted) {
    EXPECT_EQ(Request(catalog::Standby::FORCED), absl::OkStatus());
    return PromotesTo(wanted);
  }

  testing::MemoryStore replica_{clock_};
  Repository replicated_{replica_, repository_.cluster_id()};
  std::set<std::string> copied_;
  FakeStandby standby_{clock_, repository_.cluster_id()};
  MemoryFileSystem files_;
  FaultPlan faults_;
  const std::unique_ptr<FileSystem> disk_ = NewFaultFileSystem(files_, faults_);
  std::multiset<std::string> opened_;  // has an engine's directory once for each opening
  std::function<OwnedEngine(OwnedEngine)> wrap_engine_ = [](OwnedEngine same) { return same; };
  std::unique_ptr<StandbyVolume> volume_;
  std::unique_ptr<Replayer> replayer_;
};

}  // namespace kdb::backup
