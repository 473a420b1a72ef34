// For tests: shard groups of one replica each in simulated time, with a mover at each.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/base/coding.h"
#include "pkg/base/lifetime.h"
#include "pkg/kv/growth.h"
#include "pkg/server/moves/mover.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::server {

// An entry is applied after a millisecond. As in a real replica, the engine gets it later.
class FakeGroup final : public MoveSource {
 public:
  static constexpr std::chrono::milliseconds kCommitTime{1};

  FakeGroup(testing::SimLoop& loop, uint64_t gid) : clock(loop, 1'700'000'000'000), loop_(loop) {
    catalog::BirthCertificate birth;
    birth.set_gid(gid);
    birth.add_hash_seed(1);
    birth.add_hash_seed(2);
    birth.add_members()->set_id(1);
    state_ = kv::ShardState::Open({}, birth, *engine, metrics).value();
    Apply(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(kv::kApplyLevel));
    session_ = LoadLittle<uint64_t>(Apply(kv::EntryKind::kOpenSession, {}).view().data());
  }

  Payload Apply(kv::EntryKind kind, std::string_view body) {
    raftnode::CommittedEntry committed;
    committed.entry = {.index = state_->applied().index + 1,
                       .term = 1,
                       .data = Payload(kv::EncodeEntry(kind, LogNowMs(), body))};
    std::vector<Payload> results;
    EXPECT_TRUE(state_->Apply({&committed, 1}, &results).ok());
    loop_.After(kCommitTime, [this] { EXPECT_TRUE(state_->Commit().ok()); });
    return results.at(0);
  }
  Payload ApplyBatch(const std::string& batch) {
    if (calendar.right()) return Apply(kv::EntryKind::kBatch, batch);
    return Apply(kv::EntryKind::kStampedBatch,
                 kv::EncodeBatchStamp({.right_from_ms = calendar.right_from_ms()}) + batch);
  }
  // The reply to a command of one key, which is its first argument unless given. Empty: the group
  // does not serve its slot, or throttles it.
  std::string Run(const wire::CommandArgs& args, std::string_view key = {}) {
    wire::Op op;
    op.resume = true;
    op.slots = {shard::SlotOf(key.empty() ? args.at(1) : key)};
    op.commands.push_back(args);
    return RunOp(op);
  }
  // Returns the answer to an op of a loan.
  std::string RunInternal(const wire::CommandArgs& args) {
    wire::Op op;
    op.commands.push_back(args);
    return RunOp(op);
  }
  kv::SlotState StateOf(shard::Slot slot) const {
    return state_->ReadSlots()->ownership->records[slot].state;
  }

  kv::ShardState& state() override { return *state_; }
  raft::Term SettledTerm() const override { return term; }
  void ProposeStep(const kv::MoveStep& step, raftnode::ProposeDone done) override {
    loop_.After(kCommitTime, [this, step, done = std::move(done)]() mutable {
      before_step(step);
      steps.push_back(step.kind);
      Payload result = Apply(kv::EntryKind::kMoveStep, kv::EncodeMoveStep(step));
      if (step.kind == loses_result_of) return done(absl::AbortedError("the result is lost"));
      done(std::move(result));
    });
  }
  int64_t LogNowMs() override { return calendar.LogOf(clock.WallMillis()); }
  exec::LogCalendar Calendar() override { return calendar; }
  bool DiskIsShort() const override { return disk_short; }
  SlotThrottle& throttle() override { return throttle_; }
  void OnUnreadable(const absl::Status& why) override { on_unreadable(why); }

  testing::FakeClock clock;
  exec::LogCalendar calendar;
  obs::Registry metrics;
  const std::unique_ptr<storage::MemoryEngine> engine = storage::NewMemoryEngine();
  raft::Term term = 1;
  bool disk_short = false;
  bool down = false;                                     // other groups' batches wait
  std::function<bool()> has_room = [] { return true; };  // asked for each of those batches
  std::function<void(const kv::MoveStep&)> before_step = [](const kv::MoveStep&) {};
  std::optional<kv::MoveStep::Kind> loses_result_of;  // such a step is applied all the same
  std::function<void(const absl::Status&)> on_unreadable = [](const absl::Status& why) {
    ADD_FAILURE() << why;
  };
  std::vector<kv::MoveStep::Kind> steps;
  std::vector<metapb::MoveReport> reports;

 private:
  std::string RunOp(const wire::Op& op) {
    wire::BatchBuilder batch;
    batch.AddOp(op);
    ++seq_;
    const std::string bytes = batch.Finish({session_, seq_, seq_, true, true, true});
    wire::BatchDraft draft(bytes);
    EXPECT_TRUE(throttle_.Admit(draft));
    const Payload reply = Apply(kv::EntryKind::kBatch, draft.Encoded());
    return std::string(wire::DecodeBatchReply(reply.view())->results.at(0).reply);
  }

  testing::SimLoop& loop_;
  std::unique_ptr<kv::ShardState> state_;
  SlotThrottle throttle_;
  uint64_t session_ = 0;
  uint64_t seq_ = 0;
};

class FakeLink final : public routing::ShardLink {
 public:
  FakeLink(testing::SimLoop& loop, FakeGroup& group, routing::ShardLinkHandler& handler)
      : loop_(loop), group_(group), handler_(handler) {}

  void OpenSession(uint64_t request_id) override {
    Deliver([this, request_id] {
      const auto opened =
          *kv::DecodeOpenedSession(group_.Apply(kv::EntryKind::kOpenSession, {}).view());
      handler_.OnApplyLevel(group_.state().stats().apply_level);
      handler_.OnSessionOpened(request_id, opened.session, opened.log_time_ms);
    });
  }
  void CloseSession(uint64_t session) override {
    group_.Apply(kv::EntryKind::kCloseSession, kv::EncodeSessions({session}));
  }
  void SendWrite(std::string batch) override {
    Deliver([this, batch = std::move(batch)] {
      wire::BatchDraft draft(batch);
      if (!group_.has_room()) kv::RefuseGrowth(draft, *group_.engine);
      handler_.OnWriteReply(group_.ApplyBatch(std::string(draft.Encoded())).view());
    });
  }
  void SendRead(uint64_t, std::string) override { ADD_FAILURE() << "a mover does not read"; }

 private:
  void Deliver(Task task) {
    waiting_.push_back(std::move(task));
    DeliverOldest();
  }
  void DeliverOldest() {
    loop_.After(2 * FakeGroup::kCommitTime, lifetime_.Guard([this] {
      if (group_.down) return DeliverOldest();
      Task task = std::move(waiting_.front());
      waiting_.pop_front();
      task();
    }));
  }

  testing::SimLoop& loop_;
  FakeGroup& group_;
  routing::ShardLinkHandler& handler_;
  std::deque<Task> waiting_;
  Lifetime lifetime_;
};

// Three groups; group 1 owns all slots. The fixture plays meta.
class MoverTest : public ::testing::Test, private routing::ShardLinkFactory {
 protected:
  explicit MoverTest(const MoverOptions& options = {
                         .portion_slots = 2, .op_bytes = 300, .freeze_records = 3}) {
    for (uint64_t gid : {1, 2, 3}) {
      groups_[gid] = std::make_unique<FakeGroup>(loop_, gid);
      catalog::Group& listed = *catalog_.add_groups();
      listed.set_gid(gid);
      listed.set_state(catalog::Group::JOINED);
      listed.add_members()->set_address("kv:" + std::to_string(gid));
      movers_[gid] = std::make_unique<Mover>(
          options, Mover::Parts{.gid = gid,
                                .source = group(gid),
                                .links = *this,
                                .executor = *executor_,
                                .clock = group(gid).clock,
                                .metrics = group(gid).metrics,
                                .logger = obs::NullLogger(),
                                .on_report = [this, gid](auto reports, bool) {
                                  group(gid).reports = std::move(reports);
                                  loop_.After(FakeGroup::kCommitTime,
                                              [this, gid] { TakeReports(gid); });
                                }});
    }
    kv::OwnSlots all{.slots = {}, .epoch = 1, .assignment = 1};
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) all.slots.push_back(slot);
    group(1).Apply(kv::EntryKind::kOwnSlots, kv::EncodeOwnSlots(all));
    owners_.fill({.gid = 1, .epoch = 1});
    catalog_.set_version(1);
    Publish();
  }

  FakeGroup& group(uint64_t gid) { return *groups_.at(gid); }
  double Counted(const std::string& name) { return group(1).metrics.AddCounter(name, "").Value(); }
  bool RunUntil(const std::function<bool()>& done) {
    return loop_.RunUntil(done, std::chrono::seconds(60));
  }
  bool RunToTheEnd() {
    const bool ended = RunUntil([this] { return catalog_.moves().empty(); });
    loop_.RunFor(std::chrono::milliseconds(300));
    return ended;
  }
  bool RunUntilItWaitsFor(metapb::MoveProgress::Wait wait) {
    const auto& reports = group(1).reports;
    return RunUntil([&] { return !reports.empty() && reports[0].progress().wait() == wait; });
  }

  // Moves the slots of these keys.
  void Plan(uint64_t to, const std::vector<std::string_view>& keys, uint64_t from = 1) {
    catalog::Move& move = *catalog_.add_moves();
    move.set_index(catalog_.version() + 1);
    move.set_from(from);
    move.set_to(to);
    for (std::string_view key : keys) move.add_slots(shard::SlotOf(key));
    std::sort(move.mutable_slots()->begin(), move.mutable_slots()->end());
    Publish();
  }
  void Cancel() {
    for (catalog::Move& move : *catalog_.mutable_moves()) move.set_cancelled(true);
    Publish();
  }
  // Begins a rescue of the group, whose members fence themselves.
  void Abandon(uint64_t gid) {
    group(gid).term = 0;
    catalog_.add_abandoned(gid);
    catalog_.mutable_rescue()->set_abandoned_at(catalog_.version() + 1);
    for (catalog::Move& move : *catalog_.mutable_moves()) {
      if (move.from() == gid || move.to() == gid) move.set_cancelled(true);
    }
    Publish();
  }
  void Publish() {
    catalog_.set_version(catalog_.version() + 1);
    const std::vector<catalog::SlotRange> ranges = shard::ToRanges(owners_);
    catalog_.mutable_slots()->Assign(ranges.begin(), ranges.end());
    executor_->Post([this] {
      for (const auto& [_, mover] : movers_) mover->SetCatalog(catalog_);
    });
  }

  testing::SimLoop loop_{1};
  bool meta_down_ = false;
  catalog::Catalog catalog_;
  std::array<shard::SlotOwner, shard::kSlots> owners_;

 private:
  std::unique_ptr<routing::ShardLink> Connect(uint64_t gid, const std::string&,
                                              routing::ShardLinkHandler& handler) override {
    return std::make_unique<FakeLink>(loop_, group(gid), handler);
  }
  void TakeReports(uint64_t gid) {
    if (meta_down_) return;
    const std::string before = catalog_.SerializeAsString();
    auto& moves = *catalog_.mutable_moves();
    for (const metapb::MoveReport& report : group(gid).reports) {
      auto move = std::find_if(moves.begin(), moves.end(),
                               [&](const catalog::Move& m) { return m.index() == report.index(); });
      if (move == moves.end()) continue;
      auto& slots = *move->mutable_slots();
      for (uint32_t slot : report.moved()) {
        owners_[slot] = {.gid = report.to(), .epoch = report.index()};
        slots.erase(std::remove(slots.begin(), slots.end(), slot), slots.end());
      }
      if (slots.empty() || report.ended()) moves.erase(move);
    }
    if (catalog_.SerializeAsString() != before) Publish();
  }

  const std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("movers");
  std::map<uint64_t, std::unique_ptr<FakeGroup>> groups_;
  std::map<uint64_t, std::unique_ptr<Mover>> movers_;
};

}  // namespace kdb::server
