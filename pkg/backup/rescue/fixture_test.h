// For tests: a rescue on the fake cluster, with meta's real rules. Groups 1 and 2 serve, and group
// 3 is empty.
#pragma once

#include <set>
#include <string>

#include "pkg/backup/rescue/rescue.h"
#include "pkg/backup/rounds_test.h"
#include "pkg/base/architecture.h"
#include "pkg/base/coding.h"
#include "pkg/base/status.h"
#include "pkg/meta/apply_levels.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/slot_owners.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {

class RescueFixture : public RoundsTest, public RescueCluster {
 protected:
  RescueFixture() {
    cluster_.AddGroup();
    cluster_.catalog.set_apply_level(meta::kRescueLevel);
    for (catalog::SlotRange& range : *cluster_.catalog.mutable_slots()) range.set_epoch(1);
    proxy_.set_catalog_version(UINT64_MAX);
  }

  // The last member survives, unless `all` is set.
  void Lose(uint64_t gid, bool all = false) {
    for (int i = 0; i < (all ? 3 : 2); ++i) cluster_.down.insert(fmt::format("{}.{}", gid, i));
    lost_.insert(gid);
  }
  // Takes the first `steps` of a move, as FakeCluster::Move does, and lists it in the catalog.
  void BeginMove(shard::Slot slot, uint64_t from, uint64_t to, int steps) {
    cluster_.Move(slot, from, to, steps);
    catalog::Move& move = *cluster_.catalog.add_moves();
    move.set_index(cluster_.group(from).state->ReadSlots()->ownership->records[slot].move);
    move.set_from(from);
    move.set_to(to);
    move.add_slots(slot);
  }

  RescueParts Parts() {
    return {cluster_,      *this,     with_store_ ? &repository_ : nullptr, clock_, replay_,
            open_damaged_, &findings_};
  }
  absl::StatusOr<catalog::Rescue> Rescue(const RescueOptions& options) {
    return RunRescue(Parts(), options);
  }
  absl::StatusOr<catalog::Rescue> Rescue(uint64_t gid) { return Rescue({{gid}, {{3, {}}}}); }

  // Returns the records of the groups that are not lost, and checks that each slot has one owner,
  // which the catalog knows.
  Records Live() {
    Records records;
    const meta::Owners owners = meta::OwnersOf(cluster_.catalog);
    std::vector<int> holders(shard::kSlots);
    for (const catalog::Group& group : cluster_.catalog.groups()) {
      if (lost_.contains(group.gid())) continue;
      const exec::SlotSet owned = cluster_.group(group.gid()).state->owned();
      for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
        holders[slot] += owned[slot] ? 1 : 0;
        EXPECT_EQ(owned[slot], owners[slot].gid == group.gid()) << "slot " << slot;
      }
      const auto it = cluster_.group(group.gid()).engine->NewIterator({}, "\xff\xff");
      for (it->SeekToFirst(); it->Valid(); it->Next()) {
        if (owned[LoadBig<uint16_t>(it->key().data())]) records.emplace(it->key(), it->value());
      }
    }
    EXPECT_EQ(std::ranges::count(holders, 1), shard::kSlots);
    return records;
  }

  absl::StatusOr<rescuepb::SurveyReply> Survey() override {
    KDB_RETURN_IF_ERROR(cluster_.before("Survey"));
    rescuepb::SurveyReply reply;
    *reply.mutable_catalog() = cluster_.catalog;
    *reply.add_proxies() = proxy_;
    reply.set_heard_all_proxies(true);
    return reply;
  }
  absl::StatusOr<rescuepb::StepReply> Step(const catalog::RescueStep& step) override {
    KDB_RETURN_IF_ERROR(cluster_.before("Step"));
    if (const auto replace = std::exchange(replace_copy_, nullptr)) {
      replace(*cluster_.catalog.mutable_rescue()->mutable_groups(0)->mutable_copy());
    }
    metalog::State state;
    *state.mutable_catalog() = cluster_.catalog;
    state.mutable_catalog()->set_version(meta_index_);
    metalog::Command command;
    *command.mutable_rescue() = step;
    const metalog::Result result = meta::ApplyCommand(command, ++meta_index_, &state);
    const absl::Status status(static_cast<absl::StatusCode>(result.code()), result.message());
    if (!absl::IsAlreadyExists(status)) KDB_RETURN_IF_ERROR(status);
    rescuepb::StepReply reply;
    *reply.mutable_catalog() = cluster_.catalog = state.catalog();
    reply.set_version(status.ok() ? result.version() : 0);
    return reply;
  }
  absl::Status Join(uint64_t, const std::vector<std::string>&) override {
    return cluster_.before("Join");
  }
  Servers::Replies<rescuepb::ServerState> Inspect(
      const std::vector<std::string>& addresses) override {
    Servers::Replies<rescuepb::ServerState> replies;
    for (const std::string& address : addresses) replies.push_back(StateOf(address));
    return replies;
  }
  Servers::Replies<rescuepb::ServerState> Fence(
      const Servers::Calls<rescuepb::FenceRequest>& calls) override {
    Servers::Replies<rescuepb::ServerState> replies;
    for (const auto& call : calls) {
      fenced_.insert(call.address);
      replies.push_back(StateOf(call.address));
    }
    return replies;
  }
  absl::StatusOr<std::string> SendLoanOp(uint64_t gid, const wire::LoanOp& op) override {
    KDB_RETURN_IF_ERROR(cluster_.before("SendLoanOp"));
    return RoundsTest::SendLoanOp(gid, {wire::kLoanCommand, wire::EncodeLoanMessage(op)});
  }
  absl::Status Send(uint64_t gid, const wire::Import& import) override {
    if (import.kind == wire::ImportKind::kBegin)
      sent_clock_ = import.clock.value_or(wire::SourceClock());
    return cluster_.Send(gid, import);
  }
  absl::Status Drain() override { return absl::OkStatus(); }
  int64_t LastAnswerMs() override { return cluster_.LastAnswerMs(); }

  bool with_store_ = false;
  storage::EngineFactory open_damaged_;
  rescue::Findings findings_;
  wire::SourceClock sent_clock_{.right_from_ms = -1};  // of the last fill
  std::set<uint64_t> lost_;
  std::set<std::string> fenced_;
  rescuepb::ProxyState proxy_;
  // Runs once before the next step, as another run's choice would.
  std::function<void(catalog::Copy&)> replace_copy_;
  // Changes what a server says of itself.
  std::function<absl::Status(const std::string&, rescuepb::ServerState&)> edit_ =
      [](const std::string&, rescuepb::ServerState&) { return absl::OkStatus(); };

 private:
  absl::StatusOr<rescuepb::ServerState> StateOf(const std::string& address) {
    KDB_RETURN_IF_ERROR(cluster_.before("Inspect"));
    if (cluster_.down.contains(address)) return absl::UnavailableError(address + " is down");
    const FakeCluster::Group& group = cluster_.group(address[0] - '0');
    rescuepb::ServerState state;
    state.set_uuid("uuid-" + address);
    state.set_cluster_id(cluster_.catalog.cluster_id());
    state.set_gid(address[0] - '0');
    state.set_member_id(address[2] - '0' + 1);
    state.set_fenced(fenced_.contains(address));
    state.set_room_bytes(1 << 30);
    state.set_running(true);
    state.set_last_term(group.log.back().term());
    state.set_last_index(group.log.size());
    state.set_applied_index(group.state->applied_index());
    state.set_whole_until_ms(group.state->stats().log_time_ms);
    state.set_bytes(1000);
    state.set_architecture(Architecture());
    for (const uint64_t id : {1, 2, 3}) state.add_voters(id);
    KDB_RETURN_IF_ERROR(edit_(address, state));
    return state;
  }

  uint64_t meta_index_ = 100;  // above the fake cluster's moves
};

}  // namespace kdb::backup
