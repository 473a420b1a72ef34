// Compares HyperLogLogs with those of Redis 7.4, and tests damaged values.
#include "pkg/exec/types/hyperloglog.h"

#include <gmock/gmock.h>

#include "pkg/base/random.h"
#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

constexpr std::string_view kSketchForms[] = {
    "pfadd $P +$m",      "pfadd $P +$v",       "pfadd $P",  "pfcount $P",
    "pfcount $P $P ?$P", "pfmerge $P ?$P ?$P", "del $P",    "hset H1 a 1",
    "set other1 HYLL",   "expire $P 100000",   "persist $P"};

// Has no cached count.
std::string SketchHeader(char form) {
  std::string header = "HYLL";
  header += form;
  header.resize(15);
  return header + '\x80';
}

class HyperLogLogDifferentialTest : public RedisComparison {
 protected:
  void AddNumbers(const std::string& key, int first, int count) {
    Args args = {"pfadd", key};
    for (int i = first; i < first + count; ++i) args.push_back("element:" + std::to_string(i));
    Compare(args);
  }
};

TEST_F(HyperLogLogDifferentialTest, RepliesAndEventsAreThoseOfRedis) { PlayAll(kSketchForms, 500); }

TEST_F(HyperLogLogDifferentialTest, RowsAreAsCommandInfoSays) {
  for (const char* name : {"pfadd", "pfcount", "pfmerge"}) CompareRow(name);
}

TEST_F(HyperLogLogDifferentialTest, SparseAndDenseValuesHaveTheSameBytes) {
  int added = 0;
  for (const int more : {0, 1, 10, 100, 1000, 1000, 10'000, 100'000}) {
    AddNumbers("k", std::exchange(added, added + more), more);
    Compare({"getrange", "k", "0", "7"});
    Compare({"getrange", "k", "16", "-1"});
    Compare({"pfcount", "k"});
  }
}

TEST_F(HyperLogLogDifferentialTest, ValuesWorkInTheOtherServer) {
  for (const int count : {50, 5000}) {
    AddNumbers("k", 0, count);
    Compare({"pfcount", "k"});
    const std::string ours = shard_("GET k"), theirs = Theirs({"get", "k"});
    EXPECT_NE(ours, theirs) << "only Redis has cached the count";
    for (const std::string& reply : {ours, theirs}) {
      Compare({"set", "copy", std::string(resp::ReadReply(reply)->text)});
      Compare({"pfcount", "copy"});
      AddNumbers("copy", 9000, 20);
      Compare({"pfcount", "copy"});
      Compare({"pfmerge", "union", "copy", "k"});
      Compare({"getrange", "union", "16", "-1"});
    }
  }
}

TEST_F(HyperLogLogDifferentialTest, DamagedValuesGiveTheErrorsOfRedis) {
  const std::string sparse = SketchHeader(1);
  for (const std::string& value :
       {std::string(), sparse.substr(0, 15), sparse, SketchHeader(0) + "short",
        SketchHeader(2) + "\x7f\xff", sparse + "\x7f\xfe", sparse + "\x7f\xff\x80",
        sparse + "\x7f\xfe\x83", sparse + std::string(70'000, '\x7f')}) {
    Compare({"set", "k", value});
    Compare({"pfcount", "k"});
    Compare({"pfcount", "k", "other"});
    Compare({"pfmerge", "other", "k"});
    EXPECT_EQ(shard_("PFADD k a"), shard_("PFCOUNT k"));
  }
}

TEST(HyperLogLogTest, CountingWritesNothing) {
  TestShard shard(storage::NewMemoryEngine());
  shard("PFADD k a b c");
  const uint64_t rev = shard.rev();
  EXPECT_EQ(shard.Read({"PFCOUNT", "k"}), ":3\r\n");
  EXPECT_EQ(shard("PFCOUNT k"), ":3\r\n");
  EXPECT_EQ(shard("PFADD k a"), ":0\r\n");
  EXPECT_EQ(shard.rev(), rev);
}

TEST(HyperLogLogTest, RegistersBeyondAnyHashGiveTheLargestCount) {
  HyperLogLog sketch;
  ASSERT_TRUE(sketch.Merge(SketchHeader(0) + std::string(12'288, '\xff')));
  EXPECT_EQ(sketch.Count(), INT64_MAX);
}

TEST(HyperLogLogTest, ChangedBytesAreRefusedOrSurviveEncoding) {
  HyperLogLog original;
  for (int i = 0; i < 200; ++i) original.Add(std::to_string(i));
  const std::string bytes = original.Encode();
  Random random(1);
  int accepted = 0;
  for (int i = 0; i < 2000; ++i) {
    std::string changed = bytes.substr(0, bytes.size() - (random.OneIn(10) ? 1 : 0));
    changed[random.Uniform(changed.size())] = static_cast<char>(random.Next());
    HyperLogLog sketch, again;
    if (!HyperLogLog::IsOne(changed) || !sketch.Merge(changed)) continue;
    ++accepted;
    ASSERT_TRUE(again.Merge(sketch.Encode()));
    EXPECT_EQ(again.Count(), sketch.Count());
  }
  EXPECT_THAT(accepted, ::testing::AllOf(::testing::Gt(0), ::testing::Lt(500)));
}

TEST(HyperLogLogTest, AMergeOfManyKeysRunsOutOfSteps) {
  TestShard shard(storage::NewMemoryEngine());
  shard.set_max_work(5000);
  EXPECT_THAT(shard("PFMERGE k a b c d e"), ::testing::HasSubstr("steps"));
  EXPECT_EQ(shard("EXISTS k"), ":0\r\n");
}

TEST(HyperLogLogTest, TheShortcutsForDenseValuesGiveTheSameResults) {
  Random random(1);
  for (const int mask : {0x00, 0x41, 0xff}) {
    std::string bytes = SketchHeader(0);
    bytes[5] = bytes[9] = 'x';
    while (bytes.size() < HyperLogLog::kHeaderBytes + 12'288) {
      bytes += static_cast<char>(random.Next() & mask);
    }
    HyperLogLog sketch;
    ASSERT_TRUE(sketch.Merge(bytes));
    EXPECT_EQ(HyperLogLog::CountDense(bytes), sketch.Count());
    for (int i = 0; i < 50'000; ++i) {
      ASSERT_EQ(HyperLogLog::AddToDense(bytes, std::to_string(i)), sketch.Add(std::to_string(i)));
    }
    EXPECT_EQ(bytes, sketch.Encode());
    EXPECT_EQ(HyperLogLog::CountDense(bytes), sketch.Count());
  }
}

}  // namespace
}  // namespace kdb::exec
