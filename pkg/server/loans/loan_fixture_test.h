// For tests: plays a proxy that stops in the middle of a round.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pkg/server/moves/mover_fixture_test.h"
#include "pkg/wire/loan.h"

namespace kdb::server {

// Key "b" is at group 2, key "c" at group 3, and all others at group 1.
class AbandonedRoundTest : public MoverTest {
 protected:
  // One attempt, which sets its keys to "new".
  struct Attempt {
    wire::LoanId id;
    std::vector<std::string_view> keys = {};
    std::vector<std::string> parcels = {};
    std::map<uint64_t, std::string> outcomes = {};  // by lender
  };

  void SetUp() override {
    for (std::string_view key : {"a", "b", "c", "d"}) group(1).Run({"SET", key, "old"});
    Plan(2, {"b"});
    Plan(3, {"c"});
    ASSERT_TRUE(RunToTheEnd());
    group(1).steps.clear();
  }

  Attempt Begin(uint64_t home, int64_t patience_ms = 1000) {
    return {{home, group(home).LogNowMs() + patience_ms, ++attempts_, 0}};
  }
  void Lend(Attempt& attempt, std::string_view key) {
    const shard::Slot slot = shard::SlotOf(key);
    const std::string reply = SendLoanOp(OwnerOf(key), {.kind = wire::LoanKind::kLend,
                                                        .id = attempt.id,
                                                        .slots = {slot},
                                                        .wants = {{.slot = slot, .key = key}}});
    const auto answer = wire::DecodeLoanMessage<wire::LoanAnswer>(reply).value();
    EXPECT_EQ(answer.code, wire::LoanCode::kDone);
    attempt.keys.push_back(key);
    attempt.parcels.emplace_back(answer.body);
  }
  // `key` is the home's. A `missing` key was not lent.
  wire::LoanCode RunAtHome(Attempt& attempt, std::string_view key, std::string_view missing = {}) {
    attempt.keys.push_back(key);
    if (!missing.empty()) attempt.keys.push_back(missing);
    wire::BatchBuilder ops;
    for (std::string_view each : attempt.keys) {
      wire::Op set;
      set.slots = {shard::SlotOf(each)};
      set.commands.push_back({"SET", each, "new"});
      ops.AddOp(set);
    }
    const std::string run = wire::EncodeLoanMessage(
        wire::Run{.id = attempt.id,
                  .patience_ms = 60'000,
                  .slots = {shard::SlotOf(key)},
                  .parcels = {attempt.parcels.begin(), attempt.parcels.end()}});
    const std::string batch = ops.Finish({.may_step = true, .may_borrow = true});
    const std::string reply = group(attempt.id.home).RunInternal({wire::kRunCommand, run, batch});
    const auto answer = wire::DecodeLoanMessage<wire::RunAnswer>(reply).value();
    for (const auto& [lender, outcome] : answer.outcomes) attempt.outcomes[lender] = outcome;
    return answer.code;
  }
  // Lends "a", and commits at group 2.
  Attempt Committed() {
    Attempt attempt = Begin(2);
    Lend(attempt, "a");
    EXPECT_EQ(RunAtHome(attempt, "b"), wire::LoanCode::kDone);
    return attempt;
  }
  void Return(Attempt& attempt, uint64_t lender) {
    SendLoanOp(
        lender,
        {.kind = wire::LoanKind::kReturn, .id = attempt.id, .outcome = attempt.outcomes[lender]});
  }
  std::string SendLoanOp(uint64_t gid, const wire::LoanOp& op) {
    return group(gid).RunInternal({wire::kLoanCommand, wire::EncodeLoanMessage(op)});
  }

  uint64_t OwnerOf(std::string_view key) const { return owners_[shard::SlotOf(key)].gid; }
  // Empty while its slot is not served.
  std::string ValueOf(std::string_view key) {
    const std::string reply = group(OwnerOf(key)).Run({"GET", key});
    return reply.empty() ? reply : reply.substr(4, 3);
  }
  kv::LoanBook BookOf(uint64_t gid) { return *group(gid).state().ReadSlots()->loans; }
  void Unlist(uint64_t gid, bool retired) {
    for (shard::SlotOwner& owner : owners_) {
      if (owner.gid == gid) owner = {};
    }
    auto& groups = *catalog_.mutable_groups();
    groups.erase(std::ranges::find(groups, gid, &catalog::Group::gid));
    if (retired) catalog_.add_retired(gid);
    Publish();
  }

 private:
  uint64_t attempts_ = 0;
};

}  // namespace kdb::server
