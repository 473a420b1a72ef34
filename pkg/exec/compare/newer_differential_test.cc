// Compares the commands and options of kHoldLevel with Redis 8 and Valkey 9. No time passes here,
// and the clocks differ. So relative times are 0 or invalid, and absolute ones past or far ahead.
#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/random.h"
#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

constexpr std::string_view kRedis8HashForms[] = {
    "hset $H +$m,$v",
    "hsetex $H ?fnx|fxx ?keepttl fields 2 $m $v $m $v",
    "hsetex $H ?fnx|fxx pxat 1|4000000000000|4000000000001|70368744177664 fields 2 $m $v $m $v",
    "hsetex $H fields 1 $m $v ?fxx exat 0|4000000000|4000000001|-1",
    "hsetex $H ?fnx ex|px 0|-1|x|9223372036854775807 ?keepttl ?fxx fields 1|2 $m $v ?exat|fields",
    "hgetex $H ?persist fields 3 $m $m $m",
    "hgetex $H pxat 1|4000000000000|4000000000002|4000000000003 fields 2 $m $m",
    "hgetex $H fields 1|2 $m ?exat,4000000002|0|-1 ?persist|keepttl|fields",
    "hgetex $H fields 1 $m pxat",
    "hgetdel $H fields 1|2|2|2 $m $m",
    "hpexpireat $H 4000000000000|4000000000001 fields 2 $m $m nx|xx|gt|lt",
    "hexpireat $H 4000000000|4000000002 ?gt ?gt fields 1 $m ?gt|lt",
    "hpexpiretime $H fields 3 $m $m $m",
    "hgetall $H",
    "zadd $Z +$i,$m",
    "sadd $S +$m",
    "zunion|zinter 3 $Z $Z|$S $Z ?weights,$i,0.5,inf|-inf|2 aggregate count withscores",
    "zunionstore|zinterstore $Z 2 $Z $Z|$S aggregate count",
    "set other1 1"};

// The long digest is that of "v".
constexpr std::string_view kRedis8StringForms[] = {
    "set a|b|c v|v|$v",
    "set a|b|H1 v|$v ifdeq|ifdne f7042be43fb80714|F7042BE43FB80714|0 ?nx|xx ?pxat,4000000000000",
    "set a|b|H1 v|$v ?nx ifdeq|ifdne f7042be43fb80714|zzzzzzzzzzzzzzzz ?get ?keepttl",
    "set a|b|H1 v|$v ifeq|ifne v|$v ?nx|xx ?get ?ifeq|ifdeq,f7042be43fb80714",
    "delex a|b|H1 ?ifeq|ifne|ifdeq|ifdne|nx|bad,v|f7042be43fb80714",
    "delex a|b|H1 ifeq ?v,v",
    "digest a|b|c|d|H1",
    "msetex 2 a|b|c $v a|b|H1 v ?nx|xx ?keepttl",
    "msetex 0|1|2|x|-1|2147483648 a v ?nx ?xx|nx|get|ex|ifeq ?px,0|x ?keepttl",
    "bitop diff|diff1|andor|one|and|xor|not c|d a|b|c|d ?a|b|c|d|H1 ?a|b|c|d",
    "setbit c|d 0|7|100|3000 1",
    "get a|b|c|d",
    "pexpiretime a|b|c",
    "hset H1 f v",
    "del a|b|c"};

// stream_differential_test.cc explains the placeholders. "~" trims exactly with DELREF and ACKED.
constexpr std::string_view kRedis8StreamForms[] = {
    "xadd $T $n $m $v",
    "xadd $T $n $m $v",
    "xadd $T $n $m $v",
    "xadd $T $n $m $v",
    "xadd $T $n $m $v",
    "xadd $T ?nomkstream keepref|delref|acked maxlen ?= 5|50|500 $n $m $v",
    "xadd $T minid $d keepref|delref|acked|acked ?acked $n $m $v",
    "xtrim $T maxlen 0|3|30|300 keepref|delref|acked|acked ?delref",
    "xtrim $T delref|acked|acked minid ?~ $d",
    "xtrim $T acked maxlen ~ 0|3|30",
    "xdel $T $d",
    "xdelex $T ?keepref|delref|acked ids 3 $d $d $d",
    "xdelex $T ids 1|2 $d ?acked|delref ?acked|ids ?ids,1,$d",
    "xackdel $T $g ?keepref|delref|acked ids 4 $d $d $d $d",
    "xackdel $T $g ids 2 $d $d acked",
    "xgroup create $T $g 0|$ mkstream",
    "xgroup setid $T $g $d|$",
    "xgroup destroy $T g2",
    "xreadgroup group $g $u ?count,$c ?noack streams $T >",
    "xreadgroup group $g $u streams $T >",
    "xack $T $g +$d",
    "xpending $T $g",
    "xrange $T - +",
    "xinfo stream $T",
    "sadd S1 a"};

// Valkey has other events for times that are past.
constexpr std::string_view kValkey9Forms[] = {
    "set a|b|c v|$v ?ifeq,v",
    "delifeq a|b|c|H1 v|$v",
    "msetex 2 a|b|c $v a|b|H1 v ?nx|xx ?keepttl",
    "msetex 2 a|b|c v b|c v ?nx|xx ?pxat,4000000000000 pxat|exat 4000000000000|4000000000001|0",
    "pexpiretime a|b|c",
    "get a|b|c",
    "hsetex $H ?nx|xx ?xx ?fnx|fxx ?fxx ?keepttl ?keepttl fields 2 $m $v $m $v",
    "hsetex $H ?nx|xx ?fnx|fxx ?pxat,4000000000002 pxat 4000000000000|4000000000001 fields 1 $m $v",
    "hgetex $H ?persist ?persist fields 2 $m $m",
    "hgetex $H exat 4000000000|4000000001 fields 2 $m $m",
    "hgetdel $H fields 2 $m $m",
    "hpexpiretime $H fields 3 $m $m $m",
    "hgetall $H",
    "del $H"};

bool IsErrorReply(const resp::Reply& reply) { return reply.type == resp::Reply::Type::kError; }

class Redis8DifferentialTest : public RedisComparison {
 protected:
  Redis8DifferentialTest() : RedisComparison("redis-8.8") {}

  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    // These keep the errors of Redis 7.4.
    if (IsErrorReply(reply) && args[0].find("expire") != args[0].npos) return "an error";
    if (args[0] != "xinfo" || IsErrorReply(reply)) return Describe(reply, args[0] == "hgetall");
    std::string counters;
    for (size_t i = 0; i + 1 < reply.elements.size(); i += 2) {
      const std::string_view name = reply.elements[i].text;
      if (name.ends_with("-id") || name == "length" || name == "entries-added") {
        counters += Describe(reply.elements[i + 1]);
      }
    }
    return counters;
  }
};

TEST_F(Redis8DifferentialTest, HashesAndSortedSets) { PlayAll(kRedis8HashForms, 2000); }
TEST_F(Redis8DifferentialTest, Strings) { PlayAll(kRedis8StringForms, 1500); }

// With MAXLEN and ACKED, Redis stops at the end of one of its nodes. So a stream gets only one.
TEST_F(Redis8DifferentialTest, Streams) {
  ASSERT_EQ(Theirs({"config", "set", "stream-node-max-entries", "0", "stream-node-max-bytes", "0"}),
            "+OK\r\n");
  PlayAll(kRedis8StreamForms, 3000);
}

TEST_F(Redis8DifferentialTest, RowsAreAsCommandInfoSays) {
  for (const redis::Command* command : redis::AllCommands()) {
    if (command->level != kHoldLevel || command->name == "delifeq") continue;
    CompareRow(command->name);
    EXPECT_TRUE(Makes(kRedis8HashForms, command->name) ||
                Makes(kRedis8StringForms, command->name) ||
                Makes(kRedis8StreamForms, command->name))
        << command->name;
  }
}

TEST_F(Redis8DifferentialTest, DigestsOfEveryLengthClass) {
  Random random(1);
  for (const size_t length : {0, 1, 3, 4, 8, 9, 16, 17, 128, 129, 240, 241, 1025, 200'000}) {
    std::string value(length, '\0');
    std::ranges::generate(value, [&random] { return static_cast<char>(random.Next()); });
    Compare({"set", "k", value});
    Compare({"digest", "k"});
  }
}

class Valkey9DifferentialTest : public RedisComparison {
 protected:
  Valkey9DifferentialTest() : RedisComparison("valkey-9.1") {}

  // Where Redis has the command too, we give its errors.
  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    const bool only_valkey = args[0] == "delifeq" || args[0].starts_with("geo");
    if (IsErrorReply(reply) && !only_valkey) return "an error";
    return Describe(reply, args[0] == "hgetall");
  }
};

TEST_F(Valkey9DifferentialTest, RepliesAndEventsAreThoseOfValkey) {
  CompareRow("delifeq");
  PlayAll(kValkey9Forms, 1500, /*spoils=*/false);
}

TEST_F(Valkey9DifferentialTest, Polygons) {
  Random random(1);
  auto degrees = [&random](double limit) {
    return fmt::format("{:.4f}", (random.Fraction() * 2 - 1) * limit);
  };
  for (int i = 0; i < 300; ++i)
    Compare({"geoadd", "g", degrees(20), degrees(20), std::to_string(i)});
  for (int i = 0; i < 60; ++i) {
    const int vertices = 3 + i % 4;
    Args search = {"geosearch", "g", "bypolygon", std::to_string(vertices)};
    for (int coordinate = 0; coordinate < 2 * vertices; ++coordinate) search.push_back(degrees(25));
    search.insert(search.end(), {"asc", "withdist"});
    Compare(search);
  }
  Compare({"geosearchstore", "out", "g", "bypolygon", "3", "0", "0", "9", "0", "0", "9"});
  Compare({"zrange", "out", "0", "-1"});
  for (const char* count : {"2", "4", "x"}) {
    Compare({"geosearch", "g", "bypolygon", count, "0", "0", "9", "0", "0", "9"});
  }
  Compare({"geosearch", "g", "bypolygon", "3", "0", "0", "9", "0", "0", "99"});
  Compare({"geosearch", "g", "bypolygon", "3", "0", "0", "9", "0", "0", "9", "frommember", "1"});
  Compare({"geosearch", "g", "frommember", "1", "bypolygon", "3", "0", "0", "9", "0", "0", "9"});
}

}  // namespace
}  // namespace kdb::exec
