// The generated log's rounds. Clients and expiry steps go on between all of their ops.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "pkg/kv/loans/lender.h"
#include "pkg/testing/determinism/log_generator_test.h"

namespace kdb::determinism {
namespace {

constexpr size_t kRoundMemory = 1 << 20;
constexpr int64_t kRoundMs = 500;
// From kClockLevel on, the peers' log time soon jumps, and all later rounds convert times.
constexpr uint64_t kRoundsBeforeJump = 16;
constexpr int64_t kPeersAheadMs = 3'600'000;

// With the tag of a borrowed slot, and that of the home. The first run lacks the script's key, and
// mostly the page of LINDEX.
constexpr std::string_view kQueueCommands[] = {
    "eval return(redis.call('get','{0}other')) 0", "lindex {0}queue 75",
    "lmove {0}queue {1}queue left left", "rpush {0}queue $SOME", "ltrim {0}queue -150 -1"};

}  // namespace

void LogGenerator::AddRound() {
  if (!peers_) peers_.emplace(kv::ShardOptions{.rules = kTinyRules}, level());
  const bool is_home = ++rounds_ % 2 == 0 && !owned_[shard::SlotOf("{p}")];
  if (level() >= kClockLevel && !peers_ahead_ && rounds_ % kRoundsBeforeJump == 0) {
    peers_->PutAhead(log_.now_ms, kPeersAheadMs);
    peers_ahead_ = true;
  }
  const uint64_t home = is_home ? kv::kTestGid : kv::LoanPeers::kHome;
  const wire::LoanId id{home, peers_->LogTimeOf(home, log_.now_ms + kRoundMs), random_.Next(),
                        rounds_};
  const size_t op_memory = random_.OneIn(8) ? DrawOpMemory() : kRoundMemory;
  kv::TestRound round(
      id, DrawRoundOps(is_home), kv::LoanPeers::Owner,
      [&](uint64_t gid, const wire::Op& op) { return SendInRound(gid, op, op_memory); });
  round.run.claimant = {random_.Next(), id.deadline_ms};
  if (peers_ahead_) round.home_level = kClockLevel;
  round.run.no_room = random_.OneIn(20);
  const wire::LoanOp ask{.kind = wire::LoanKind::kAsk,
                         .id = id,
                         .lender = is_home ? kv::LoanPeers::kLender : kv::kTestGid};
  if (round.Borrow() == wire::LoanCode::kDone && round.Run() == wire::LoanCode::kNeeds) {
    AddRivals(round);
    round.Send(id.home, ask);
    if (rounds_ % 3 == 0) log_.now_ms += 2 * kRoundMs;
    round.Commit();
  }
  round.Send(id.home, ask);
  round.Finish();
}

std::vector<wire::Op> LogGenerator::DrawRoundOps(bool is_home) {
  const std::string_view borrowed = is_home ? "{p}" : "{a}", own = is_home ? "{a}" : "{q}";
  std::vector<wire::Op> ops;
  for (const std::string_view command : kQueueCommands) {
    ops.push_back(OpOf(fmt::format(fmt::runtime(command), borrowed, own)));
  }
  for (uint64_t count = random_.Uniform(8); count > 0; --count) {
    drawer_.KeepPrefix(random_.OneIn(2) ? "{p}" : "");
    ops.push_back(DrawOp());
  }
  drawer_.KeepPrefix("");
  wire::Op here;
  for (const wire::Op& op : ops) {
    std::ranges::copy_if(op.slots, std::back_inserter(here.slots), [](shard::Slot slot) {
      return kv::LoanPeers::Owner(slot) == kv::kTestGid;
    });
  }
  OwnSlotsOf({here});
  return ops;
}

std::string LogGenerator::SendInRound(uint64_t gid, const wire::Op& op, size_t op_memory) {
  if (gid != kv::kTestGid) return peers_->Reply(gid, op, log_.now_ms);
  if (wire::IsLoanOp(op, wire::kFetchCommand)) {
    return kv::Fetch(gid, cold_.engine(), op.commands[0][1]).value();
  }
  if (random_.OneIn(3)) {
    log_.now_ms += static_cast<int64_t>(random_.Uniform(20));
    random_.OneIn(2) ? AddExpiryStep() : AddClientBatch();
  }
  return std::string(Send({op}, op_memory).results.at(0).reply);
}

// The reader's claim sometimes outlives the round, and then stops the next one until it lapses.
void LogGenerator::AddRivals(kv::TestRound& round) {
  Send({OpOf("eval return(redis.call('get','{q}k')) 0")}, kRoundMemory);
  Send({OpOf("llen {a}queue")}, kRoundMemory);
  wire::LoanOp rival{.kind = wire::LoanKind::kLend,
                     .id = {kv::LoanPeers::kHome, log_.now_ms, 0, rounds_},
                     .claimant = {random_.Next(), log_.now_ms},
                     .slots = {shard::SlotOf("{a}")}};
  for (const wire::LoanKind kind :
       {wire::LoanKind::kLend, wire::LoanKind::kReturn, wire::LoanKind::kClaim}) {
    rival.kind = kind;
    round.Send(kv::kTestGid, rival);
  }
  rival.kind = wire::LoanKind::kRelease;
  if (!random_.OneIn(4)) round.Send(kv::kTestGid, rival);
}

}  // namespace kdb::determinism
