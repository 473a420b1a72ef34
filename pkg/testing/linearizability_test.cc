#include "pkg/testing/linearizability.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "pkg/base/random.h"
#include "pkg/testing/register_model.h"

namespace kdb::testing {
namespace {

CheckReport Check(std::string_view text, const CheckOptions& options = {}) {
  absl::StatusOr<std::vector<Operation>> history = ParseHistory(text);
  EXPECT_TRUE(history.ok()) << history.status();
  return history.ok() ? CheckLinearizable(*history, options) : CheckReport{};
}

void ExpectYes(std::string_view text) {
  CheckReport report = Check(text);
  EXPECT_EQ(report.verdict, Verdict::kLinearizable) << report.problems.front();
}

// `blamed`: the operation that the report must name.
void ExpectNo(std::string_view text, std::string_view blamed) {
  CheckReport report = Check(text);
  ASSERT_EQ(report.verdict, Verdict::kNotLinearizable) << text;
  ASSERT_EQ(report.problems.size(), 1u);
  EXPECT_NE(report.problems[0].find(blamed), std::string::npos) << report.problems[0];
}

TEST(Linearizability, ADeletionNeedNotSayWhatItFound) {
  ExpectYes(
      "1 2 a DEL x -> (nil)\n3 4 a SET x 1 -> OK\n5 6 b DEL x -> (nil)\n7 8 a GET x -> (nil)");
  ExpectNo("1 2 a SET x 1 -> OK\n3 4 b DEL x -> (nil)\n5 6 a GET x -> 1", "GET x");
}

TEST(Linearizability, SequentialHistories) {
  ExpectYes("");
  ExpectYes(R"(
      1 2 a GET x -> (nil)
      3 4 a SET x 1 -> OK
      5 6 b GET x -> 1
      7 8 b INCR x 41 -> 42
      9 10 a APPEND x 0 -> 3
      11 12 a GET x -> 420
      13 14 b DEL x -> 1
      15 16 b DEL x -> 0
      17 18 a INCR x -1 -> -1)");
  ExpectNo("1 2 a SET x 1 -> OK\n3 4 b GET x -> (nil)", "3 4 b GET x");
  ExpectNo("1 2 a SET x 1 -> OK\n3 4 b GET x -> 2", "GET x -> 2");
}

TEST(Linearizability, ConcurrentReadsSeeTheWriteOrNot) {
  ExpectYes("1 10 a SET x 1 -> OK\n2 3 b GET x -> (nil)\n4 5 b GET x -> 1");
  ExpectYes("1 10 a SET x 1 -> OK\n2 5 b GET x -> 1\n4 7 c GET x -> (nil)");
}

TEST(Linearizability, AReadThatSawTheWriteBindsLaterReads) {
  ExpectNo("1 10 a SET x 1 -> OK\n2 3 b GET x -> 1\n4 5 c GET x -> (nil)", "4 5 c GET x -> (nil)");
}

TEST(Linearizability, AValueThatMayExpire) {
  const std::string set = "1 2 a SET x 1 -> OK\n5 ? a EXPIRE x 1\n";
  ExpectYes(set + "6 7 b GET x -> 1\n8 9 b GET x -> (nil)");
  ExpectNo(set + "3 4 b GET x -> (nil)", "3 4 b GET x");
  ExpectNo(set + "6 7 b GET x -> (nil)\n8 9 b GET x -> 1", "8 9 b GET x");
  ExpectNo(set + "6 7 a SET x 2 -> OK\n8 9 b GET x -> (nil)", "8 9 b GET x");
  // Nobody saw it: it was there, and expired.
  ExpectYes("1 2 a SET x 1 -> OK\n3 ? a SET x 2\n3 ? a EXPIRE x 2\n6 7 b GET x -> (nil)");
}

TEST(Linearizability, AStaleReadAfterAnAcknowledgedWrite) {
  ExpectNo(R"(
      1 2 a SET x old -> OK
      3 4 a SET x new -> OK
      5 6 b GET x -> old)",
           "GET x -> old");
}

TEST(Linearizability, TwoReadersSeeTwoConcurrentWritesInOneOrder) {
  constexpr char kWrites[] = "1 20 a SET x 1 -> OK\n1 20 b SET x 2 -> OK\n";
  ExpectYes(std::string(kWrites) + "2 3 c GET x -> 1\n4 5 d GET x -> 2\n6 7 c GET x -> 2");
  ExpectNo(std::string(kWrites) + "2 3 c GET x -> 1\n4 5 d GET x -> 2\n6 7 c GET x -> 1",
           "6 7 c GET x -> 1");
}

TEST(Linearizability, TouchingOperationsOverlap) {
  ExpectYes("1 5 a SET x 1 -> OK\n5 6 b GET x -> (nil)");
}

TEST(Linearizability, CountersGiveEveryNumberOnce) {
  ExpectYes("1 9 a INCR n 1 -> 2\n1 9 b INCR n 1 -> 1\n1 9 c INCR n 1 -> 3");
  ExpectNo("1 9 a INCR n 1 -> 1\n1 9 b INCR n 1 -> 1", "INCR n 1 -> 1");
  ExpectNo("1 2 a INCR n 1 -> 1\n3 4 b GET n -> 2", "GET n -> 2");
}

TEST(Linearizability, AppendsAreThereOnceAndInOrder) {
  ExpectYes("1 5 a APPEND l x -> 2\n1 5 b APPEND l y -> 1\n6 7 c GET l -> yx");
  ExpectNo("1 5 a APPEND l x -> 1\n6 7 c GET l -> xx", "GET l -> xx");
  ExpectNo("1 5 a APPEND l x -> 1\n2 7 b APPEND l y -> 2\n8 9 c GET l -> yx", "GET l -> yx");
}

TEST(Linearizability, AnUnknownWriteMayHappenLateOrNever) {
  ExpectYes("1 ? a SET x 1\n5 6 b GET x -> (nil)\n7 8 b GET x -> (nil)");
  ExpectYes("1 ? a SET x 1\n5 6 b GET x -> (nil)\n7 8 b GET x -> 1");
  ExpectNo("1 ? a SET x 1\n5 6 b GET x -> 1\n7 8 b GET x -> (nil)", "7 8 b GET x");
  ExpectNo("5 ? a SET x 1\n1 2 b GET x -> 1", "GET x -> 1");
}

TEST(Linearizability, AnUnknownWriteHappensAtMostOnce) {
  ExpectYes("1 ? a INCR n 1\n2 3 b INCR n 1 -> 2\n4 5 b GET n -> 2");
  ExpectNo("1 ? a INCR n 1\n2 3 b INCR n 1 -> 1\n4 5 b GET n -> 3", "GET n -> 3");
  ExpectNo("1 ? a SET x 1\n2 3 b GET x -> 1\n4 5 b SET x 2 -> OK\n6 7 b GET x -> 1", "6 7 b");
}

TEST(Linearizability, AnUnknownWriteThatIsBuriedAtOnceIsLeftOut) {
  ExpectYes("1 ? a SET x 1\n1 ? b SET x 2\n5 6 c GET x -> 2\n7 8 c GET x -> 1");
  // The unknown one explains that DEL found a key.
  ExpectYes("1 ? a SET x 1\n5 6 c DEL x -> 1\n7 8 c SET x 3 -> OK\n9 10 c GET x -> 3");
  ExpectYes("1 ? a DEL x\n2 3 b SET x 1 -> OK\n4 5 b DEL x -> 0");
}

TEST(Linearizability, PipelinedCommandsOfOneClientKeepTheirOrder) {
  ExpectYes("1 9 a SET x 1 -> OK\n1 9 a SET x 2 -> OK\n10 11 b GET x -> 2");
  ExpectNo("1 9 a SET x 1 -> OK\n1 9 a SET x 2 -> OK\n10 11 b GET x -> 1", "GET x -> 1");
  ExpectNo("1 9 a SET x 1 -> OK\n1 8 a GET x -> (nil)", "GET x -> (nil)");
  // An unknown command of the pipeline still cannot come before one that was acknowledged.
  ExpectNo("1 9 a SET x 1 -> OK\n1 ? a SET x 2\n10 11 b GET x -> 2\n12 13 b GET x -> 1", "12 13 b");
}

TEST(Linearizability, KeysAreJudgedOneByOne) {
  CheckReport report = Check(R"(
      1 2 a SET x 1 -> OK
      3 4 a GET y -> 1
      5 6 a GET z -> (nil)
      5 6 b INCR w 1 -> 2)");
  EXPECT_EQ(report.keys, 4u);
  ASSERT_EQ(report.problems.size(), 2u);
  EXPECT_NE(report.problems[0].find("key w: not linearizable"), std::string::npos);
  EXPECT_NE(report.problems[1].find("key y: not linearizable"), std::string::npos);
}

TEST(Linearizability, AnIntegerErrorIsNoExplanation) {
  ExpectNo("1 2 a SET x word -> OK\n3 4 a INCR x 1 -> 1", "INCR x 1 -> 1");
  ExpectNo("1 2 a SET x 9223372036854775807 -> OK\n3 4 a INCR x 1 -> 1", "INCR x 1 -> 1");
}

TEST(Linearizability, GivesUpAtTheLimit) {
  std::string text = "2 3 r DEL l -> 0\n5 6 r GET l -> 0123456789!\n";
  for (int i = 0; i < 20; ++i) text += fmt::format("1 ? c{} APPEND l {}\n", i, i);
  CheckReport report = Check(text, {.max_configurations = 1000});
  EXPECT_EQ(report.verdict, Verdict::kGaveUp);
  ASSERT_EQ(report.problems.size(), 1u);
  EXPECT_NE(report.problems[0].find("gave up"), std::string::npos);
}

TEST(Linearizability, OneBadKeyOutweighsOneGivenUp) {
  std::string text = "1 2 a GET bad -> 1\n2 3 r DEL l -> 0\n5 6 r GET l -> 0123456789!\n";
  for (int i = 0; i < 20; ++i) text += fmt::format("1 ? c{} APPEND l {}\n", i, i);
  EXPECT_EQ(Check(text, {.max_configurations = 1000}).verdict, Verdict::kNotLinearizable);
}

// Histories made by executing operations at a point between call and return: linearizable by
// construction.
class RandomHistory {
 public:
  explicit RandomHistory(uint64_t seed) : random_(seed) {}

  std::vector<Operation> Make(int operations, int keys, int clients) {
    std::vector<int64_t> free(clients, 0);
    for (int64_t now = 0; static_cast<int>(ops_.size()) < operations; now += 10) {
      int client = static_cast<int>(random_.Uniform(clients));
      if (free[client] >= now) continue;
      Operation op = Choose(fmt::format("k{}", random_.Uniform(keys)));
      op.client = fmt::format("c{}", client);
      // It takes effect now: calls lie before, returns behind.
      op.call =
          std::max<int64_t>(free[client] + 1, now - static_cast<int64_t>(random_.Uniform(60)));
      op.ret = now + static_cast<int64_t>(random_.Uniform(60));
      free[client] = op.ret;
      Finish(std::move(op));
    }
    return std::move(ops_);
  }

 private:
  Operation Choose(std::string key) {
    Operation op{.key = std::move(key)};
    op.kind = static_cast<OpKind>(random_.Uniform(5));
    // Counters and strings are different keys, so that INCR is never an error.
    if (op.kind == OpKind::kIncr) op.key += "n";
    if (op.kind == OpKind::kGet && random_.OneIn(2)) op.key += "n";
    if (op.kind == OpKind::kSet || op.kind == OpKind::kAppend)
      op.argument = fmt::format("v{},", ops_.size());
    if (op.kind == OpKind::kIncr) op.argument = "1";
    return op;
  }

  void Finish(Operation op) {
    bool unknown = op.kind != OpKind::kGet && random_.OneIn(200);
    if (!unknown || random_.OneIn(2)) op.result = Execute(op);
    if (unknown) op.ret = Operation::kOpen;
    ops_.push_back(std::move(op));
  }

  std::optional<std::string> Execute(const Operation& op) {
    auto at = state_.find(op.key);
    bool exists = at != state_.end();
    if (op.kind == OpKind::kGet) return exists ? std::optional(at->second) : std::nullopt;
    if (op.kind == OpKind::kDel) return state_.erase(op.key) == 1 ? "1" : "0";
    std::string& value = state_[op.key];
    if (op.kind == OpKind::kSet) return value = op.argument, "OK";
    if (op.kind == OpKind::kAppend) return std::to_string((value += op.argument).size());
    return value = std::to_string(std::atoi(value.c_str()) + 1);
  }

  Random random_;
  std::map<std::string, std::string> state_;
  std::vector<Operation> ops_;
};

TEST(Linearizability, AcceptsWhatIsLinearizableByConstruction) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    CheckReport report = CheckLinearizable(RandomHistory(seed).Make(300, 2, 6));
    ASSERT_EQ(report.verdict, Verdict::kLinearizable) << "seed " << seed << "\n"
                                                      << report.problems[0];
  }
}

// One result changed to what no order gives. (A changed value of SET may go unread, so reads are
// changed.)
TEST(Linearizability, RejectsOneWrongRead) {
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    std::vector<Operation> history = RandomHistory(seed).Make(300, 2, 6);
    Random random(seed);
    size_t at = random.Uniform(history.size());
    while (history[at].kind != OpKind::kGet) at = (at + 1) % history.size();
    history[at].result = "never written";
    ASSERT_EQ(CheckLinearizable(history).verdict, Verdict::kNotLinearizable) << "seed " << seed;
  }
}

// The definition, by trying every order: whether one explains what is not in `taken`, from `state`.
bool IsExplained(const std::vector<Operation>& ops, std::set<size_t> taken,
                 RegisterModel::State state, RegisterModel& model) {
  auto must_wait = [&](size_t id) {
    for (size_t other = 0; other < ops.size(); ++other) {
      if (taken.contains(other) || ops[other].open()) continue;
      if (ops[other].ret < ops[id].call) return true;
      if (other < id && ops[other].client == ops[id].client) return true;
    }
    return false;
  };
  bool all = true;
  for (size_t id = 0; id < ops.size(); ++id) {
    if (taken.contains(id)) continue;
    all = all && ops[id].open();
    std::optional<RegisterModel::State> next = model.Step(ops[id], state);
    if (!next.has_value() || must_wait(id)) continue;
    std::set<size_t> with = taken;
    with.insert(id);
    if (IsExplained(ops, with, *next, model)) return true;
  }
  return all;
}

// Small histories with many unknown outcomes, half of them with a result from elsewhere.
TEST(Linearizability, AgreesWithTryingEveryOrder) {
  constexpr std::string_view kResults[] = {"OK", "0", "1", "2", "3"};
  int explained = 0;
  constexpr int kHistories = 20'000;
  for (uint64_t seed = 0; seed < kHistories; ++seed) {
    Random random(seed);
    // Only what may meet on one key without errors; every third seed: a log that is appended to.
    std::vector<OpKind> kinds = {OpKind::kGet, OpKind::kAppend};
    if (seed % 3 != 0)
      kinds = {OpKind::kGet, OpKind::kSet, OpKind::kDel, OpKind::kIncr, OpKind::kAppend};
    std::vector<Operation> ops;
    for (int64_t i = 0; i < 6; ++i) {
      Operation op{.key = "k", .kind = kinds[random.Uniform(kinds.size())]};
      op.argument = std::to_string(1 + random.Uniform(2));
      op.client = std::to_string(random.Uniform(4));
      op.call = 10 * i;
      if (!random.OneIn(3)) op.ret = op.call + 1 + static_cast<int64_t>(random.Uniform(40));
      if (op.kind != OpKind::kGet || !random.OneIn(3)) op.result = kResults[random.Uniform(5)];
      if (op.kind == OpKind::kSet) op.result = "OK";
      ops.push_back(std::move(op));
    }
    RegisterModel model;
    bool expected = IsExplained(ops, {}, RegisterModel::kAbsent, model);
    explained += expected ? 1 : 0;
    std::string text;
    for (const Operation& op : ops) text += FormatOperation(op) + "\n";
    ASSERT_EQ(CheckLinearizable(ops).verdict == Verdict::kLinearizable, expected) << text;
  }
  EXPECT_GT(explained, kHistories / 20);
  EXPECT_LT(explained, kHistories / 2);
}

// Proxies that die leave many outcomes unknown: which of them happened, and in which order, is
// found without trying all.
TEST(Linearizability, ManyUnknownOutcomesAreNoSearch) {
  std::string counter;
  std::string log;
  for (int i = 0; i < 40; ++i) {
    counter += fmt::format("{} ? a{} INCR n 1\n", i, i);
    log += fmt::format("{} ? a{} APPEND l [{}]\n", i, i, i + 10);
  }
  counter += "100 101 b INCR n 1 -> 21\n102 103 b GET n -> 21\n104 105 b GET n -> 20\n";
  log += "100 101 b GET l -> [45][12][30][31]\n102 103 b APPEND l x -> 25\n";
  log += "104 105 b GET l -> [45][12][30][31][20][21]x\n106 107 b GET l -> y\n";
  for (const std::string& text : {counter, log}) {
    CheckReport report = Check(text);
    EXPECT_EQ(report.verdict, Verdict::kNotLinearizable);
    EXPECT_LT(report.configurations, 1000u);
  }
}

TEST(Linearizability, RejectsALostAcknowledgedIncrement) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    std::vector<Operation> history = RandomHistory(seed).Make(300, 1, 6);
    int64_t end = history.back().ret == Operation::kOpen ? 1 << 30 : history.back().ret + 1000;
    for (Operation& op : history) {
      if (op.kind == OpKind::kIncr && !op.open()) end = std::max(end, op.ret + 1);
    }
    int64_t total = 0;
    int64_t unknown = 0;
    for (const Operation& op : history) {
      if (op.kind != OpKind::kIncr) continue;
      (op.open() ? unknown : total) += 1;
    }
    Operation read{.key = "k0n", .call = end, .ret = end + 1, .client = "reader"};
    std::vector<Operation> lost = history;
    // DEL never touches the counter's key, so it holds at least what was acknowledged.
    read.result = std::to_string(total - 1);
    lost.push_back(read);
    EXPECT_EQ(CheckLinearizable(lost).verdict, Verdict::kNotLinearizable) << "seed " << seed;
    read.result = std::to_string(total + unknown + 1);
    lost.back() = read;
    EXPECT_EQ(CheckLinearizable(lost).verdict, Verdict::kNotLinearizable) << "seed " << seed;
  }
}

TEST(Linearizability, ALongHistoryIsCheckedWithoutSearching) {
  std::vector<Operation> history = RandomHistory(7).Make(100'000, 60, 10);
  CheckReport report = CheckLinearizable(history);
  EXPECT_EQ(report.verdict, Verdict::kLinearizable);
  EXPECT_LT(report.configurations, 4 * history.size());
}

}  // namespace
}  // namespace kdb::testing
