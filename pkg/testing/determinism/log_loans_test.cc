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
constexpr std::string_view kUndeclaredRead = "eval return(redis.call('get','{0}other')) 0";
constexpr std::string_view kQueueCommands[] = {"lindex {0}queue 75",
                                               "lmove {0}queue {1}queue left left",
                                               "rpush {0}queue $SOME", "ltrim {0}queue -150 -1"};
// These change the counts, the garbage and the generations of a slot with locked keys.
constexpr std::string_view kCommandsOnKeys[] = {"copy {0}queue {0}copied replace", "del {0}copied",
                                                "rpush {0}copied $SOME", "pexpire {0}copied 30"};
constexpr std::string_view kCommandsBesideKeys[] = {"rpush {a}beside $SOME", "del {a}beside",
                                                    "pexpire {a}beside 30"};

}  // namespace

void LogGenerator::AddRound() {
  ++rounds_;
  UpdatePeers();
  const bool is_home = rounds_ % 2 == 0 && !owned_[shard::SlotOf("{p}")];
  const bool by_keys = peers_lock_keys_ && !random_.OneIn(3);
  uint64_t home = is_home ? kv::kTestGid : kv::LoanPeers::kHome;
  if (by_keys && !is_home && random_.OneIn(2)) home = kv::LoanPeers::kLender;
  const wire::LoanId id{home, peers_->LogTimeOf(home, log_.now_ms + kRoundMs), random_.Next(),
                        rounds_};
  const size_t op_memory = random_.OneIn(8) ? DrawOpMemory() : kRoundMemory;
  kv::TestRound round(
      id, DrawRoundOps(home, by_keys), kv::LoanPeers::Owner,
      [&](uint64_t gid, const wire::Op& op) { return SendInRound(gid, op, op_memory); });
  if (by_keys) round.LockKeys(/*waits=*/random_.OneIn(2));
  round.run.claimant = {random_.Next(), id.deadline_ms};
  if (peers_ahead_) round.home_level = kClockLevel;
  round.run.no_room = random_.OneIn(20);
  const wire::LoanOp ask{.kind = wire::LoanKind::kAsk,
                         .id = id,
                         .lender = is_home ? kv::LoanPeers::kLender : kv::kTestGid};
  const bool needs =
      round.Borrow() == wire::LoanCode::kDone && round.Run() == wire::LoanCode::kNeeds;
  if (by_keys) AddKeyRivals(round);
  if (needs) {
    AddRivals(round);
    round.Send(id.home, ask);
    if (rounds_ % 3 == 0) log_.now_ms += 2 * kRoundMs;
    round.Commit();
  }
  round.Send(id.home, ask);
  round.Finish();
}

// New peers replace the old ones when the group can lock keys.
void LogGenerator::UpdatePeers() {
  if (!peers_ || (level() >= kKeyLockLevel && !peers_lock_keys_)) {
    peers_.emplace(kv::ShardOptions{.rules = kTinyRules}, level());
    peers_lock_keys_ = level() >= kKeyLockLevel;
    peers_ahead_ = false;
  }
  if (level() >= kClockLevel && !peers_ahead_ && rounds_ % kRoundsBeforeJump == 0) {
    peers_->PutAhead(log_.now_ms, kPeersAheadMs);
    peers_ahead_ = true;
  }
}

std::vector<wire::Op> LogGenerator::DrawRoundOps(uint64_t home, bool by_keys) {
  const std::string_view borrowed = home == kv::kTestGid ? "{p}" : "{a}";
  const std::string_view own = home == kv::kTestGid           ? "{a}"
                               : home == kv::LoanPeers::kHome ? "{q}"
                                                              : "{p}";
  std::vector<wire::Op> ops;
  auto add = [&](std::string_view command) {
    ops.push_back(OpOf(fmt::format(fmt::runtime(command), borrowed, own)));
  };
  add(by_keys ? kCommandsOnKeys[random_.Uniform(std::size(kCommandsOnKeys))] : kUndeclaredRead);
  for (const std::string_view command : kQueueCommands) add(command);
  for (uint64_t count = random_.Uniform(8); count > 0; --count) {
    drawer_.KeepPrefix(random_.OneIn(2) ? "{p}" : "");
    wire::Op op = DrawOp();
    const bool needs_slots = std::ranges::any_of(op.databases, [](uint8_t n) { return n != 0; });
    if (!by_keys || !needs_slots) ops.push_back(std::move(op));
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

void LogGenerator::AddKeyRivals(kv::TestRound& round) {
  const std::string_view beside =
      kCommandsBesideKeys[random_.Uniform(std::size(kCommandsBesideKeys))];
  Send({OpOf(beside), OpOf("rpush {a}queue late")}, kRoundMemory);
  const shard::KeySet keys({shard::KeyIdOf("{a}queue"), shard::KeyIdOf("{a}beside")});
  wire::LoanOp rival{.kind = wire::LoanKind::kLend,
                     .id = {kv::LoanPeers::kLender, log_.now_ms, 1, rounds_},
                     .claimant = {random_.Next(), log_.now_ms},
                     .keys = wire::KeyRequest{keys.ids(), /*waits=*/random_.OneIn(2)}};
  round.Send(kv::kTestGid, rival);
  AddExpiryStep();
  for (const wire::LoanKind kind : {wire::LoanKind::kReturn, wire::LoanKind::kClaim}) {
    rival.kind = kind;
    round.Send(kv::kTestGid, rival);
  }
  rival.kind = wire::LoanKind::kRelease;
  if (!random_.OneIn(4)) round.Send(kv::kTestGid, rival);
}

}  // namespace kdb::determinism
