// Compares the commands of streams with Redis 7.4.
#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

// $d is an id, $e the end of an interval, $n the id of a new entry, $g a group and $u a consumer.
// Idle times are 0 or longer than the test. Redis's "~" depends on its nodes, and "*" on its clock.
constexpr std::string_view kStreamForms[] = {
    "xadd $T $n $m $v",
    "xadd $T $n $m $v",
    "xadd $T $n $m $v",
    "xadd $T $n $m $v",
    "xadd $T $n $m $v ?$m,$v ?$m",
    "xadd $T ?nomkstream maxlen ?= 0|5|50|500|500 $n $m $v",
    "xadd $T minid $d ?limit,$c $n $m $v",
    "xadd $T 0-0|0-*|1-1-*|-*|-|a|18446744073709551616 f v",
    "xtrim $T maxlen|minid 0|3|30|300|-1 ?limit,$c",
    "xtrim $T minid $d",
    "xtrim $T maxlen ~ 100000 ?limit,$c ?minid,1",
    "xdel $T +$d",
    "xlen $T",
    "xrange $T $e $e ?count,$c",
    "xrevrange $T $e $e ?count,$c",
    "xsetid $T $d ?entriesadded,1000|3|-1 ?maxdeletedid,$d",
    "xread ?count,$c ?block,0|5|-1|1.5 streams $T $d|$d|$|+|>",
    "xread ?count,$c streams $T $T $d $d|$",
    "xgroup create $T $g $d|0|$ ?mkstream",
    "xgroup create $T $g $d|0|$ entriesread 0|-1|-2",
    "xgroup setid $T $g $d|0|$|- ?entriesread,0|-1",
    "xgroup createconsumer $T $g $u",
    "xgroup delconsumer $T $g $u",
    "xgroup destroy $T g2",
    "xreadgroup group $g $u ?count,$c streams $T >",
    "xreadgroup group $g $u count $c streams $T >",
    "xreadgroup group $g $u ?count,$c ?block,0 ?noack streams $T >|0|$d|$|+",
    "xreadgroup group $g $u ?count,$c streams T1 T2 >|0 >|$d",
    "xack $T $g +$d",
    "xpending $T $g",
    "xpending $T $g ?idle,0|99999999999999 $e $e $c ?$u",
    "xclaim $T $g $u 0|99999999999999 +$d ?force ?justid ?retrycount,$i ?lastid,$d",
    "xclaim $T $g $u 0 +$d ?idle,$i ?time,$i",
    "xautoclaim $T $g $u 0|0|99999999999999 $e ?count,$c ?justid",
    "xinfo stream $T",
    "xinfo stream $T full ?count,$c",
    "xinfo groups $T",
    "xinfo consumers $T $g",
    "type $T",
    "object encoding $T",
    "copy $T T3 replace",
    "rename T3 T4",
    "del T3 T4",
    "sadd S1 a",
};

class StreamDifferentialTest : public RedisComparison {
 protected:
  // Times differ, and so do the numbers about Redis's radix tree.
  static void Blank(resp::Reply& reply, bool has_pending) {
    using Type = resp::Reply::Type;
    std::vector<resp::Reply>& parts = reply.elements;
    const bool is_pending = has_pending && parts.size() >= 3 && parts.size() <= 4 &&
                            parts.back().type == Type::kInteger;
    if (is_pending) parts[parts.size() - 2].integer = 0;
    for (size_t i = 0; i < parts.size(); ++i) {
      const std::string_view name = i > 0 ? parts[i - 1].text : "";
      const bool varies = name.starts_with("radix") || name.ends_with("-time") || name == "idle" ||
                          name == "inactive";
      if (varies && parts[i].integer != -1) parts[i].integer = 0;
      Blank(parts[i], has_pending);
    }
  }

  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    resp::Reply blanked = reply;
    Blank(blanked, args[0] == "xpending" || args[0] == "xinfo");
    return Describe(blanked);
  }
};

TEST_F(StreamDifferentialTest, RepliesAndEventsAreThoseOfRedis) { PlayAll(kStreamForms, 4000); }

TEST_F(StreamDifferentialTest, RowsAreAsCommandInfoSays) {
  for (const redis::Command* container : redis::AllCommands()) {
    if (container->group != "stream" || container->level != kStreamLevel) continue;
    EXPECT_TRUE(Makes(kStreamForms, container->name)) << container->name;
    if (container->subcommands.empty()) CompareRow(container->name);
    for (const redis::Command& command : container->subcommands) CompareRow(command.name);
  }
}

}  // namespace
}  // namespace kdb::exec
