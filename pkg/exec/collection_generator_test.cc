#include "pkg/exec/collection_generator_test.h"

#include <algorithm>

#include "absl/strings/str_split.h"
#include "pkg/redis/command.h"
#include "pkg/redis/words.h"

namespace kdb::exec {
namespace {

// `$x` is a value (see Value), and `a|b` a choice. Commas join a group of arguments, which `?`
// makes optional and `+` repeats. `$X` is a sorted set whose scores are all 0.
// LSET gets no huge index, because Redis cuts it to 32 bits.
constexpr std::string_view kForms[] = {
    "hset $H +$m,$v",
    "hset $H +$m,$v",
    "hmset $H +$m,$v",
    "hsetnx $H $m $v",
    "hdel $H +$m",
    "hget $H $m",
    "hmget $H +$m",
    "hexists $H $m",
    "hstrlen $H $m",
    "hlen $H",
    "hgetall $H",
    "hkeys $H",
    "hvals $H",
    "hincrby $H $m $i",
    "hincrbyfloat $H $m $s",
    "hrandfield $H",
    "hrandfield $H $r ?withvalues",
    "hscan $H 0 count 10000 ?match,$p ?novalues",

    "lpush $L +$v",
    "rpush $L +$v",
    "rpush $L +$m",
    "lpushx $L +$v",
    "rpushx $L +$v",
    "lpop $L ?$c",
    "rpop $L ?$c",
    "llen $L",
    "lindex $L $i",
    "lset $L 0|1|-1|40|-40|9999 $v",
    "lrange $L $i $i",
    "ltrim $L $c -1|-3|300",
    "ltrim $L $i $i",
    "linsert $L before|after $m $v",
    "lrem $L $i $m",
    "lpos $L $m ?rank,$i ?count,$c ?maxlen,$c",
    "lmove $L $L left|right left|right",
    "rpoplpush $L $L",
    "lmpop 2 $L $L left|right ?count,$c",
    "blpop $L ?$L $t",
    "brpop $L ?$L $t",
    "blmove $L $L left|right left|right $t",
    "brpoplpush $L $L $t",
    "blmpop $t 1 $L left|right ?count,$c",

    "sadd $S +$m",
    "sadd $S +$m",
    "srem $S +$m",
    "scard $S",
    "sismember $S $m",
    "smismember $S +$m",
    "smembers $S",
    "smove $S $S $m",
    "spop $S ?$c",
    "srandmember $S ?$r",
    "sscan $S 0 count 10000 ?match,$p",
    "sinter $S ?$S ?$S",
    "sunion $S ?$S ?$S",
    "sdiff $S ?$S ?$S",
    "sinterstore $S $S ?$S",
    "sunionstore $S $S $S",
    "sdiffstore $S $S ?$S",
    "sintercard 2 $S $S ?limit,$c",

    "zadd $Z +$s,$m",
    "zadd $Z +1,$m",
    "zadd $Z ?nx|xx ?gt|lt ?ch +$s,$m",
    "zadd $Z ?nx|xx ?gt|lt incr $s $m",
    "zincrby $Z $s $m",
    "zrem $Z +$m",
    "zcard $Z",
    "zscore $Z $m",
    "zmscore $Z +$m",
    "zrank $Z $m ?withscore",
    "zrevrank $Z $m ?withscore",
    "zcount $Z $b $b",
    "zrange $Z $i $i ?rev ?withscores",
    "zrange $Z $i $i limit $i $i",
    "zrange $Z $b $b byscore ?rev ?limit,$i,$i ?withscores",
    "zrevrange $Z $i $i ?withscores",
    "zrangebyscore $Z $b $b ?withscores ?limit,$c,$i",
    "zrevrangebyscore $Z $b $b ?withscores ?limit,$c,$i",
    "zrangestore $Z $Z $i $i ?rev",
    "zrangestore $Z $Z $b $b byscore ?rev ?limit,$c,$i",
    "zremrangebyrank $Z $i $i",
    "zremrangebyscore $Z $b $b",
    "zpopmin $Z ?$c",
    "zpopmax $Z ?$c",
    "zmpop 2 $Z $Z min|max ?count,$c",
    "bzpopmin $Z ?$Z $t",
    "bzpopmax $Z ?$Z $t",
    "bzmpop $t 2 $Z $Z min|max ?count,$c",
    "zrandmember $Z",
    "zrandmember $Z $r ?withscores",
    "zscan $Z 0 count 10000 ?match,$p",
    "zunion 2 $Z $Z|$S ?weights,$s,$s ?aggregate,sum|min|max ?withscores",
    "zinter 3 $Z $Z|$S $Z ?weights,$s,$s,$s ?aggregate,sum|min|max ?withscores",
    "zdiff 2 $Z|$S $Z|$S ?withscores",
    "zintercard 2 $Z $Z|$S ?limit,$c",
    "zunionstore $Z 3 $Z $Z|$S $Z ?weights,$s,$s,$s ?aggregate,sum|min|max",
    "zinterstore $Z 2 $Z $Z|$S ?weights,$s,$s ?aggregate,sum|min|max",
    "zdiffstore $Z 2 $Z $Z|$S",

    "zadd $X +0,$m",
    "zlexcount $X $l $l",
    "zrangebylex $X $l $l ?limit,$c,$i",
    "zrevrangebylex $X $l $l ?limit,$c,$i",
    "zrange $X $l $l bylex ?rev ?limit,$i,$i",
    "zremrangebylex $X $l $l",

    "type $K",
    "exists $K $K",
    "del $K",
    "rename $K $K",
    "renamenx $K $K",
    "copy $K $K ?db,$d ?replace",
    "move $K $d",
    "swapdb $d $d",
    "select $d",
    "dbsize",
    "keys *",
    "expire $K 100000",
    "persist $K",
    "set $K $v nx|xx|get",
    "get $K",
    "mget $K $K",
    "append $K a",
    "strlen $K",
    "incr $K",
    "getdel $K",
    "getrange $K 0 1",
    "setrange $K 1 a",
    "getex $K",
    "bitcount $K",
    "bitpos $K 1",
    "bitop or $K $K",
    "lcs $K $K len ?idx"};

}  // namespace

Forms CollectionForms() { return kForms; }

bool Makes(Forms forms, std::string_view name) {
  return std::ranges::any_of(
      forms, [name](std::string_view form) { return redis::Words(form)[0] == name; });
}

std::string CollectionGenerator::Pick(std::string_view choices) {
  const std::vector<std::string> all = absl::StrSplit(std::string(choices), '|');
  return all[random_.Uniform(all.size())];
}

std::string CollectionGenerator::Member() {
  const uint64_t number = random_.Uniform(members_);
  if (number == 3) return "";
  if (number % 17 == 5) return std::string(150, 'm') + std::to_string(number);
  return (number % 3 == 0 ? "m" : "") + std::to_string(number);
}

std::string CollectionGenerator::Value(char kind) {
  auto between = [this](int64_t low, int64_t high) {
    return std::to_string(
        low + static_cast<int64_t>(random_.Uniform(static_cast<uint64_t>(high - low + 1))));
  };
  const bool odd = random_.OneIn(20);
  switch (kind) {
    case 'G':  // geo
    case 'P':  // HyperLogLog
    case 'T':  // stream
    case 'H':
    case 'L':
    case 'S':
    case 'Z':
      return odd ? Value('K') : kind + between(1, 3);
    case 'K':
      return Pick("H|L|S|Z|other") + between(1, 3);
    case 'X':
      return "X" + between(1, 2);
    case 'm':
      return Member();
    case 'v':
      return odd ? Pick("1.5|9223372036854775807|" + std::string(300, 'v')) : Member();
    case 'i':
      if (odd) return Pick("9223372036854775807|-9223372036854775807|-9223372036854775808");
      return random_.OneIn(2) ? between(-4, 4) : between(-100, 100);
    case 'c':
      return odd ? Pick("0|-1|1000|9223372036854775807") : between(1, 5);
    case 'r':
      return odd ? Pick("1000|9223372036854775807|-9223372036854775808") : between(-8, 8);
    case 's':
      if (odd)
        return Pick("inf|-inf|+inf|nan|1e400|1e-400|1e300|0x10| 1|1e22|1e-7|0.1|123456.789|1e17");
      return between(-5, 5) + Pick("||.5|.25");
    case 'b':
      return Pick("|(") + (random_.OneIn(3) ? Pick("-inf|+inf") : Value('s'));
    case 'l':
      return random_.OneIn(3) ? Pick("-|+|-|+|a|+a|") : Pick("[|(") + Member();
    case 'g':
      return Pick("g1|g1|g2");
    case 'u':
      return Pick("ann|bob|");
    case 'n':
      return std::to_string(random_.OneIn(4) ? ++stream_ms_ : stream_ms_) + Pick("-*|-*|-*|-2|");
    case 'd':
      if (odd) return Pick("0|0-0|0-1|1-|-|+|a|1-1-1|1-18446744073709551615");
      return std::to_string(stream_ms_ - random_.Uniform(std::min(stream_ms_, members_))) +
             Pick("|-0|-1|-2");
    case 'e':
      return random_.OneIn(2) ? Pick("-|+") : Pick("|(") + Value('d');
    case 'p':
      return Pick("*|m*|?|*1*");
    case 't':
      return odd ? Pick("-1|a|1e100|") : Pick("0|1|0.5");
    default:
      return odd ? Pick("16|-1|a|15|99999999999") : between(0, 1);
  }
}

void CollectionGenerator::Expand(std::string_view word, std::vector<std::string>* args) {
  uint64_t times = 1;
  if (word[0] == '?') times = random_.Uniform(2);
  if (word[0] == '+') times += random_.Uniform(random_.OneIn(4) ? members_ : 3);
  if (word[0] == '?' || word[0] == '+') word.remove_prefix(1);
  const std::vector<std::string> group = absl::StrSplit(std::string(word), ',');
  for (; times > 0; --times) {
    for (const std::string& choices : group) {
      const std::string choice = Pick(choices);
      args->push_back(choice.size() == 2 && choice[0] == '$' ? Value(choice[1]) : choice);
    }
  }
}

std::vector<std::string> CollectionGenerator::Next() {
  const std::string_view form = forms_[random_.Uniform(forms_.size())];
  std::vector<std::string> args;
  for (const std::string_view word : redis::Words(form)) Expand(word, &args);
  // A spoiled command must not give a score to $X, nor let a scan take several calls.
  // The errors of strings and bitmaps follow Redis 7.0.
  const bool fragile = form.starts_with("zadd $X") || args[0].ends_with("scan") ||
                       redis::FindCommand(args[0])->event_class == redis::kStringEvents;
  if (args.size() < 2 || fragile || !random_.OneIn(12)) return args;
  const auto at = args.begin() + 1 + static_cast<ptrdiff_t>(random_.Uniform(args.size() - 1));
  if (random_.OneIn(3)) {
    args.erase(at);
  } else if (random_.OneIn(2)) {
    *at = Pick("bad|0|-1|");
  } else {
    args.push_back(Pick("bad|1|withscores|limit|count|rev"));
  }
  return args;
}

}  // namespace kdb::exec
