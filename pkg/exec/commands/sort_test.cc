// Compares SORT with Redis 7.4, and tests its limits and the keys that it derives.
#include <gmock/gmock.h>

#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

// Redis leaves the order open for equal weights with ALPHA and BY, and for a set that is not
// sorted.
// No weight overflows: after one, Redis refuses all weights until its errno changes.
constexpr std::string_view kSortForms[] = {
    "rpush $L +$m",
    "rpush N1|N2 +1|2|3|4|-1|1.5|01|1e1",
    "sadd N3 +1|2|3|4|10",
    "sadd $S +$m",
    "zadd $Z +$i,1|2|3|4",
    "mset w1|w2|w3|w4 $i|0.5|-2.25|inf|nan| 1|0x10|a|",
    "hset w1|h1|h2|h3|h4 f $i",
    "del w1|w2|w3|w4|N1|$L",
    "sort $K ?alpha ?asc|desc ?limit,$i,$i ?get,#|w*|h*->f|w|h*->",
    "sort N1|N2|N3|$Z ?by,w*|h*->f|none* ?desc ?limit,$i,$i ?get,w*|# ?get,h*->f|h*->g",
    "sort_ro N1|N2|N3|$Z ?by,w*|h*->f ?desc ?get,w* ?store,out",
    "sort_ro $L|$Z by nosort|# ?desc ?limit,$i,$i ?by,w*",
    "sort $K by nosort ?desc ?limit,$i,$i store out",
    "sort N1|N3|$Z ?get,w* ?get,# ?limit,$c,$c store out|N2",
    "lrange out 0 -1",
    "set other1 1"};

class SortDifferentialTest : public RedisComparison {
 protected:
  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    return Describe(reply, false, !Sorts(args) && Theirs({"type", args[1]}) == "+set\r\n");
  }

  static bool Sorts(const Args& args) {
    for (size_t i = 2; i + 1 < args.size(); ++i) {
      if (args[i] == "by" && args[i + 1].find('*') == std::string::npos) return false;
    }
    return true;
  }
};

TEST_F(SortDifferentialTest, RepliesAndEventsAreThoseOfRedis) { PlayAll(kSortForms, 1500); }

TEST_F(SortDifferentialTest, RowsAreAsCommandInfoSays) {
  CompareRow("sort");
  CompareRow("sort_ro");
}

TEST_F(SortDifferentialTest, TextWeightsAndScriptsGiveTheSameOrder) {
  Compare({"sadd", "s", "c", "a", "d", "b"});
  Compare({"mset", "wa", "z", "wb", "", "wc", "y"});
  Compare({"sort", "s", "by", "w*", "alpha"});
  Compare({"sort", "s", "by", "w*", "alpha", "desc"});
  Compare({"eval", "return redis.call('sort', 's', 'by', 'nosort')", "0"});
}

class SortTest : public ::testing::Test {
 protected:
  SortTest() { shard_("RPUSH l c a b"); }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(SortTest, ElementsBreakTies) {
  shard_("MSET wa x wb x wc x");
  EXPECT_EQ(shard_("SORT l BY w* ALPHA"), "*3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n");
}

TEST_F(SortTest, ExpiredKeysAndFieldsAreMissing) {
  shard_("SET wa 1 PX 5");
  shard_("HSET ha f 1 g 2");
  shard_("HPEXPIRE ha 5 FIELDS 1 f");
  shard_.set_now_ms(shard_.now_ms() + 5);
  EXPECT_EQ(shard_.Read({"SORT_RO", "l", "ALPHA", "LIMIT", "0", "1", "GET", "w*", "GET", "h*->f"}),
            "*2\r\n$-1\r\n$-1\r\n");
}

TEST_F(SortTest, AKeyOfAnotherGroupIsAnError) {
  shard_.owned().reset(shard::SlotOf("wb"));
  for (const char* line : {"SORT l BY w* STORE out", "SORT_RO l ALPHA GET w*",
                           "EVAL redis.pcall('sort','l','by','w*')return(1) 0"}) {
    EXPECT_THAT(shard_(line), ::testing::HasSubstr("another shard group")) << line;
  }
  EXPECT_EQ(shard_("EXISTS out"), ":0\r\n");
  EXPECT_EQ(shard_("SORT l BY {l}w* STORE out"), ":3\r\n");
}

TEST_F(SortTest, LimitsStopItButAnUnsortedRangeIsCheap) {
  std::vector<std::string> args(5000, "1");
  args[0] = "RPUSH";
  shard_.Run(args);
  shard_.set_max_work(100'000);
  EXPECT_THAT(shard_("SORT 1 STORE out"), ::testing::HasSubstr("steps"));
  shard_.max_op_bytes() = 100'000;
  EXPECT_THAT(shard_("SORT 1 STORE out"), ::testing::HasSubstr("op-memory"));
  EXPECT_EQ(shard_("EXISTS out"), ":0\r\n");
  EXPECT_EQ(shard_("SORT 1 BY nosort LIMIT 4000 1"), "*1\r\n$1\r\n1\r\n");
  shard_.limits().max_reply_bytes = 100;
  EXPECT_THAT(shard_("SORT 1 BY nosort LIMIT 0 50"), ::testing::HasSubstr("too large"));
}

}  // namespace
}  // namespace kdb::exec
