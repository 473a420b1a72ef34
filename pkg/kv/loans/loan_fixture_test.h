// For tests: three groups, between which a test drives loans by hand.
#pragma once

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/apply_levels.h"
#include "pkg/kv/loans/test_round_test.h"
#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {

// One replica with its log and an open session. All views that it returns live as long as it does.
class LoanGroup {
 public:
  LoanGroup(uint64_t gid, const ShardOptions& options, const SlotOwners& owner,
            uint32_t level = kApplyLevel);

  // Returns the result of the newest entry.
  std::string_view Apply();
  // Opens a new session, and uses it from now on.
  void OpenSession();
  wire::BatchReply Send(const std::vector<wire::Op>& ops);
  wire::Result Read(const wire::Op& op);
  // These return Text of the result. The ops resume, as the first op after a refusal does.
  std::string Run(wire::Op op);
  std::string Run(std::string_view line) { return Run(CommandOp(line)); }
  std::string Read(std::string_view line) { return Text(Read(CommandOp(line))); }
  // Returns the reply, or "frozen", "lent SLOT", "locked", "needs", "late", or the code's number.
  static std::string Text(const wire::Result& result);

  // Returns the reply to an op of a loan. kdb.fetch is a read.
  std::string_view Reply(const wire::Op& op);
  wire::LoanAnswer Loan(const wire::LoanOp& op);
  // Logs an expiry step, `ms` later.
  void Expire(int64_t ms = 0);
  // Its clocks were this far ahead, and are right again.
  void PutAhead(int64_t ms) {
    calendar = {log.now_ms, ms};
    log.now_ms = calendar.LogOf(log.now_ms);
  }
  // Exports and freezes the slot.
  void Freeze(shard::Slot slot);

  ShardStats stats() { return replica.state().stats(); }
  LoanBook Book() { return *replica.state().ReadSlots().value().loans; }
  // Returns all records under the slot's prefix.
  std::map<std::string, std::string> Records(shard::Slot slot);
  // Checks the slot's records against each other and against its counts.
  absl::Status Audit(shard::Slot slot);

  LogBuilder log;
  Replica replica;
  wire::BatchHeader header{.may_step = true, .may_borrow = true};  // of the last batch
  uint64_t op_memory = 64 << 20;
  exec::LogCalendar calendar;

 private:
  std::deque<std::string> kept_;
};

// Two more groups for a test whose own has kTestGid. One lends the keys with the tag {p}. The other
// owns {q}, and is the home of rounds that borrow from the test's group.
class LoanPeers {
 public:
  static constexpr uint64_t kLender = kTestGid - 1;
  static constexpr uint64_t kHome = kTestGid + 1;

  LoanPeers(const ShardOptions& options, uint32_t level)
      : lender_(kLender, options, Owner, level), home_(kHome, options, Owner, level) {}

  static uint64_t Owner(shard::Slot slot) {
    if (slot == shard::SlotOf("{p}")) return kLender;
    return slot == shard::SlotOf("{q}") ? kHome : kTestGid;
  }
  std::string Reply(uint64_t gid, const wire::Op& op, int64_t now_ms) {
    LoanGroup& peer = gid == kHome ? home_ : lender_;
    peer.log.now_ms = LogTimeOf(gid, now_ms);
    return std::string(peer.Reply(op));
  }
  // From now on both have kClockLevel, and a log time that is this far ahead.
  void PutAhead(int64_t now_ms, int64_t ahead_ms) {
    for (LoanGroup* peer : {&lender_, &home_}) {
      peer->log.RaiseLevel(kClockLevel);
      peer->calendar = {now_ms, ahead_ms};
    }
  }
  int64_t LogTimeOf(uint64_t gid, int64_t now_ms) const {
    return gid == kTestGid ? now_ms : home_.calendar.LogOf(now_ms + skew_ms);
  }

  int64_t skew_ms = 0;  // the clocks of both are this far ahead

 private:
  LoanGroup lender_;
  LoanGroup home_;
};

// Groups 1 and 2 lend, and group 3 is the home. They own the keys with the tags {a}, {b} and {h}.
// Group 1 also owns {c} and database 1.
class LoanTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kHome = 3;
  static constexpr ShardOptions kSmallPages{
      .rules = {.limits = {.max_head_value_bytes = 200, .chunk_bytes = 64, .page_bytes = 96}}};

  explicit LoanTest(const ShardOptions& options = kSmallPages)
      : a_(1, options, Owner), b_(2, options, Owner), home_(kHome, options, Owner) {}

  static uint64_t Owner(shard::Slot slot);
  LoanGroup& Group(uint64_t gid) { return gid == 1 ? a_ : gid == 2 ? b_ : home_; }

  // Its deadline is a second away.
  wire::LoanId NewId() { return {kHome, home_.log.now_ms + 1000, 0, ++attempts_}; }
  TestRound Round(const std::vector<wire::Op>& ops);
  TestRound Round(std::string_view line) { return Round({CommandOp(line)}); }
  // Returns the text of each result of a committed run.
  static std::vector<std::string> Results(const TestRound& round);
  // Takes the op through a whole round, and returns the text of its result.
  std::string Across(const wire::Op& op);
  std::string Across(std::string_view line) { return Across(CommandOp(line)); }
  // Lends the key's slot, with its head, at group 1.
  wire::LoanAnswer Lend(const wire::LoanId& id, std::string_view key,
                        const wire::Claimant& claimant = {});
  // Ends that loan without an outcome.
  void Abort(const wire::LoanId& id);
  // Expects that no loan or decision is left, and that the slots of the four tags are sound.
  void ExpectSettled();

  static wire::Op Eval(std::string_view text, const std::vector<std::string_view>& keys = {});
  // Adds the elements 1 to `count` by a command such as "RPUSH key".
  static void Fill(LoanGroup& group, std::string line, int count);

  const shard::Slot slot_a_ = shard::SlotOf("{a}");
  const shard::Slot slot_c_ = shard::SlotOf("{c}");
  const shard::Slot slot_h_ = shard::SlotOf("{h}");
  LoanGroup a_;
  LoanGroup b_;
  LoanGroup home_;
  uint64_t attempts_ = 0;
};

}  // namespace kdb::kv
