// The generated log's large keys, which are copied and shortened in steps.
#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_split.h"
#include "pkg/exec/keyspace/open_copies.h"
#include "pkg/shard/database.h"
#include "pkg/testing/determinism/log_generator_test.h"

namespace kdb::determinism {
namespace {

constexpr size_t kStepMemory = 1 << 20;
constexpr size_t kMostUnfinished = 3;
constexpr int kMostRoundsOfLargeKey = 25;

struct LargeKeyCase {
  std::string_view fill;  // `;` separates commands
  std::string_view command;
  std::string_view write;  // it changes a page of the key
};
constexpr std::string_view kFillSortedSet = "zadd {a}large $SOME";
constexpr LargeKeyCase kLargeKeyCases[] = {
    {"sadd {a}large $SOME", "rename {a}large {b}large", "spop {a}large"},
    {"rpush {a}large $SOME", "copy {a}large {a}copy replace", "lset {a}large 0 x"},
    {"hset {a}large f v $SOME;hpexpire {a}large 40 fields 1 f", "move {a}large 1",
     "hincrby {a}large n 1"},
    {kFillSortedSet, "renamenx {a}large {b}large", "eval redis.call('zpopmin',KEYS[1]) 1 {a}large"},
    {kFillSortedSet, "copy {a}large {b}large db 1", "zremrangebyrank {a}large 1 8"},
    {kFillSortedSet, "zremrangebyrank {a}large 2 -3", "zadd {a}large 100000000031 x"},
    {kFillSortedSet, "zremrangebyscore {a}large 100000000010 +inf", "zpopmax {a}large"},
    {"xgroup create {a}large g 0 mkstream;xadd {a}large * $SOME;xadd {a}large * f v;"
     "xadd {a}large * f v;xadd {a}large * f v;xadd {a}large * f v;xadd {a}large * f v;"
     "xreadgroup group g c streams {a}large >",
     "xgroup delconsumer {a}large g c", "xadd {a}large * f v"},
};

// These commands replace, delete or copy a key while it may be in the middle of a copy.
constexpr std::string_view kDisturbances[] = {
    "del {a}large",   "pexpire {a}large 100",           "rename {a}large {a}copy",
    "set {b}large x", "copy {a}large {b}large replace", "flushdb"};

}  // namespace

void LogGenerator::AddLargeKeyCase() {
  const LargeKeyCase& large = kLargeKeyCases[large_key_cases_++ % std::size(kLargeKeyCases)];
  const std::vector<std::string> remove = {"del", "{a}large", "{b}large"};
  std::vector<wire::Op> fill = {OpOf(remove, 0), OpOf(remove, 1)};
  const std::vector<std::string> lines = absl::StrSplit(std::string(large.fill), ';');
  for (const std::string& line : lines) fill.push_back(OpOf(line));
  Send(std::move(fill), kStepMemory);
  SendStep(OpOf(large.command));
  for (int round = 0; round < kMostRoundsOfLargeKey && !unfinished_.empty(); ++round) {
    log_.now_ms += static_cast<int64_t>(random_.Uniform(20));
    if (random_.OneIn(3)) DisturbSteps(large.write);
    if (!unfinished_.empty()) SendStep(TakeUnfinished());
  }
}

void LogGenerator::DisturbSteps(std::string_view write) {
  const uint64_t draw = random_.Uniform(16);
  if (draw < 6) log_.now_ms += kTinyRules.limits.copy_lease_ms;
  if (draw < 4 || draw >= 12) return SendStep(OpOf(write));
  if (draw < 8) return AddExpiryStep();
  if (draw < 10) return SendStep(OpOf(kDisturbances[random_.Uniform(std::size(kDisturbances))]));
  if (draw < 11) return AddMove(DrawDatabase());
  unfinished_.pop_back();  // its proxy has died
}

void LogGenerator::SendStep(wire::Op op) {
  op.may_defer = true;
  Send({std::move(op)}, random_.OneIn(4) ? DrawOpMemory() : kStepMemory);
}

wire::Op LogGenerator::TakeUnfinished() {
  const auto chosen = unfinished_.begin() + static_cast<int>(random_.Uniform(unfinished_.size()));
  Unfinished taken = std::move(*chosen);
  unfinished_.erase(chosen);
  if (random_.OneIn(20)) DamageCursor(taken.cursor);
  wire::Op op = OpOf(std::move(taken.args), taken.database);
  op.cursor = texts_.emplace_back(1, taken.cursor).front();
  op.may_defer = true;
  return op;
}

void LogGenerator::DamageCursor(std::string& cursor) {
  const auto byte = static_cast<char>(random_.Uniform(256));
  switch (random_.Uniform(4)) {
    case 0:
      cursor.resize(1 + random_.Uniform(cursor.size()));
      break;
    case 1:
      cursor.push_back(byte);
      break;
    case 2:
      cursor[random_.Uniform(cursor.size())] = byte;
      break;
    default:
      cursor = unfinished_.empty() ? "\x01\x08" : unfinished_.front().cursor;
  }
}

void LogGenerator::KeepUnfinished(const std::vector<wire::Op>& ops, const wire::BatchReply& reply) {
  for (size_t i = 0; i < std::min(ops.size(), reply.results.size()); ++i) {
    const wire::Result& result = reply.results[i];
    const bool refused =
        wire::HoldsSession(result.code) || result.code == wire::ResultCode::kFrozen;
    const std::string_view cursor =
        result.code == wire::ResultCode::kUnfinished ? result.reply : ops[i].cursor;
    if (!refused || cursor.empty()) continue;
    const wire::CommandArgs& args = ops[i].commands.front();
    unfinished_.push_back({{args.begin(), args.end()}, ops[i].database(0), std::string(cursor)});
    if (unfinished_.size() > kMostUnfinished) unfinished_.erase(unfinished_.begin());
  }
}

size_t LogGenerator::OpenCopiesIn(shard::Slot slot) const {
  size_t copies = 0;
  for (const exec::Partition partition : exec::PartitionsOf(slot)) {
    copies += exec::ReadOpenCopies(cold_.engine(), partition).value().size();
  }
  return copies;
}

}  // namespace kdb::determinism
