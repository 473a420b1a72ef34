// The same commands to the executors and to redis-server; replies must be the same bytes, but for
// the list below.
//
// KDB_SEED and KDB_COMMANDS in the environment change the run.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <set>
#include <span>

#include "pkg/base/random.h"
#include "pkg/exec/compare/redis_comparison_test.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/redis/dump_payload.h"
#include "pkg/redis/parse.h"
#include "pkg/redis/reference_exceptions_test.h"
#include "pkg/resp/reference_redis_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/commands/odd_drawer.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

using CommandArgs = std::vector<std::string>;

constexpr size_t kBatch = 200;
constexpr int64_t kClockToleranceMs = 60'000;  // of a machine that is busy
constexpr size_t kMaxValueBytes = 1 << 20;

int64_t WallMillis() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::system_clock::now().time_since_epoch())
      .count();
}

std::string Name(const CommandArgs& args) { return redis::ToLower(args[0]); }

bool BothIntegers(const resp::Reply& a, const resp::Reply& b) {
  return a.type == resp::Reply::Type::kInteger && b.type == resp::Reply::Type::kInteger;
}

bool SameElements(const resp::Reply& a, const resp::Reply& b) {
  std::multiset<std::string_view> left, right;
  for (const resp::Reply& e : a.elements) left.insert(e.text);
  for (const resp::Reply& e : b.elements) right.insert(e.text);
  return a.type == b.type && left == right;
}

bool BothBulks(const resp::Reply& a, const resp::Reply& b) {
  return a.type == resp::Reply::Type::kBulk && b.type == resp::Reply::Type::kBulk;
}

constexpr char kLargest[] = "9223372036854775807";

bool RestoresForTheLongestTime(const CommandArgs& args) {
  return Name(args) == "restore" && args.size() > 2 && args[2] == kLargest;
}

bool SaturatesTheLowest(const CommandArgs& args) {
  const auto saturates = [](const std::string& arg) { return redis::EqualsIgnoreCase(arg, "sat"); };
  const auto lowest = [](const std::string& arg) { return arg.starts_with("-92233720368547758"); };
  return Name(args) == "bitfield" && std::any_of(args.begin(), args.end(), saturates) &&
         std::any_of(args.begin(), args.end(), lowest);
}

// Where replies may differ, and why.
struct Difference {
  const char* reason;
  bool (*covers)(const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs);
};

const Difference kDifferences[] = {
    {"the two clocks are not read at the same moment",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       const std::string name = Name(args);
       const bool seconds = name == "ttl" || name == "expiretime";
       if (!seconds && name != "pttl" && name != "pexpiretime") return false;
       if (!BothIntegers(ours, theirs) || ours.integer < 0 || theirs.integer < 0) return false;
       return std::abs(ours.integer - theirs.integer) <=
              (seconds ? kClockToleranceMs / 1000 : kClockToleranceMs);
     }},
    {"Redis overflows when it rounds an expiry within 500 ms of the largest integer",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       return Name(args) == "expiretime" && BothIntegers(ours, theirs) &&
              ours.integer == 9223372036854776 && theirs.integer < 0;
     }},
    {"the order of KEYS is unspecified",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       return Name(args) == "keys" && SameElements(ours, theirs);
     }},
    {"RANDOMKEY is random",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       return Name(args) == "randomkey" && ours.type == resp::Reply::Type::kBulk &&
              theirs.type == ours.type;
     }},
    {"cursors and pages of SCAN are each server's own; ScanTest covers whole walks",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       return Name(args) == "scan" && ours.elements.size() == 2 && theirs.elements.size() == 2 &&
              (ours.elements[0].text != "0" || theirs.elements[0].text != "0" || args[1] != "0" ||
               SameElements(ours.elements[1], theirs.elements[1]));
     }},
    {"Redis compresses what DUMP returns",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       if (Name(args) != "dump" || !BothBulks(ours, theirs)) return false;
       const auto mine = redis::DecodeDump(ours.text, kMaxValueBytes);
       const auto yours = redis::DecodeDump(theirs.text, kMaxValueBytes);
       return mine.ok() && yours.ok() && *mine == *yours;
     }},
    {"Redis adds the longest time to live to the clock, overflows, and deletes the key",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& /*theirs*/) {
       return RestoresForTheLongestTime(args) &&
              ours.text == "ERR invalid expire time in 'restore' command";
     }},
    {"Redis overflows when it saturates the lowest integers, and stores the highest",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       return SaturatesTheLowest(args) && ours.elements.size() == theirs.elements.size();
     }},
    {"an object of Redis remembers which commands made it",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       if (Name(args) != "object") return false;
       return BothIntegers(ours, theirs) ||
              (BothBulks(ours, theirs) && (theirs.text == "raw" || theirs.text == "embstr"));
     }},
    {"each server has its own records",
     [](const CommandArgs& args, const resp::Reply& ours, const resp::Reply& theirs) {
       return Name(args) == "memory" && BothIntegers(ours, theirs);
     }},
};

std::string Printable(std::string_view bytes) {
  std::string out;
  for (char c : bytes.substr(0, 200)) {
    if (c >= ' ' && c <= '~') {
      out += c;
    } else {
      char hex[5];
      std::snprintf(hex, sizeof(hex), "\\x%02x", static_cast<unsigned char>(c));
      out += hex;
    }
  }
  return out;
}

std::string Printable(const CommandArgs& args) {
  std::string out;
  for (const std::string& arg : args) out += "'" + Printable(arg) + "' ";
  return out;
}

bool Agree(const CommandArgs& args, const std::string& ours, const std::string& theirs) {
  if (ours == theirs) return true;
  const auto left = resp::ReadReply(ours), right = resp::ReadReply(theirs);
  if (!left || !right) return false;
  return std::any_of(std::begin(kDifferences), std::end(kDifferences),
                     [&](const Difference& d) { return d.covers(args, *left, *right); });
}

class DifferentialTest : public resp::ReferenceTest {
 protected:
  DifferentialTest()
      : ReferenceTest("redis-7.0", {"--proto-max-bulk-len", std::to_string(kMaxValueBytes),
                                    "--databases", "1"}) {
    // The forms expect one database, as the levels before collections have.
    shard_.set_level(kCollectionLevel - 1);
    shard_.limits() = {.max_value_bytes = kMaxValueBytes,
                       .max_readable_bytes = kMaxValueBytes,
                       .max_head_value_bytes = 32,
                       .chunk_bytes = 64};
  }

  // Redis keeps a key that SET gave a time in the past until somebody looks at it; ours is gone at
  // once. Looking at it makes DBSIZE comparable. Where the two store different values, another one
  // replaces them.
  static void FollowUp(const CommandArgs& args, std::vector<CommandArgs>* commands) {
    if (Name(args) == "set" && args.size() > 2) {
      commands->push_back({"EXISTS", args[1]});
    } else if (RestoresForTheLongestTime(args) || SaturatesTheLowest(args)) {
      commands->push_back({"SET", args[1], "v"});
    }
  }

  void Compare(const std::vector<CommandArgs>& commands) {
    shard_.set_now_ms(WallMillis());
    const std::vector<std::string> theirs = redis_->Pipeline(commands);
    for (size_t i = 0; i < commands.size(); ++i) {
      const std::string ours = shard_.Run(commands[i]);
      if (Agree(commands[i], ours, theirs[i])) continue;
      ++failures_;
      ADD_FAILURE() << Printable(commands[i]) << "\n  ours:  " << Printable(ours)
                    << "\n  Redis: " << Printable(theirs[i]);
    }
    shard_.CheckInvariants();
  }

  void Play(uint64_t seed, uint64_t count) {
    kdb::testing::OddDrawer drawer(seed, "executors");
    for (uint64_t sent = 0; sent < count && failures_ < 20;) {
      std::vector<CommandArgs> commands;
      while (commands.size() < kBatch) {
        commands.push_back(drawer.Next());
        FollowUp(commands.back(), &commands);
      }
      Compare(commands);
      sent += commands.size();
    }
  }

  TestShard shard_{storage::NewMemoryEngine()};
  int failures_ = 0;
};

TEST_F(DifferentialTest, RepliesAreThoseOfRedis) {
  const uint64_t seed = SettingOfRun("KDB_SEED", 1);
  const uint64_t count = SettingOfRun("KDB_COMMANDS", 15000);
  std::printf("KDB_SEED=%llu\n", static_cast<unsigned long long>(seed));
  Play(seed, count);
  redis_->Pipeline({{"HELLO", "3"}});
  shard_.set_version(resp::Version::kResp3);
  Play(seed + 1'000'000, count);
}

// Bytes that repeat earlier ones, near and far, as compression likes them.
std::string Repetitive(Random& random) {
  std::string value = "x";
  for (uint64_t size = random.Uniform(30'000); value.size() < size;) {
    const size_t from = random.Uniform(value.size());
    if (random.OneIn(3)) {
      value.append(value.substr(from, 1 + random.Uniform(300)));
    } else {
      value.push_back(static_cast<char>(random.Next()));
    }
  }
  return value;
}

TEST_F(DifferentialTest, DumpsGoFromRedisToUsAndBack) {
  Random random(SettingOfRun("KDB_SEED", 1));
  for (int i = 0; i < 200; ++i) {
    const std::string value = Repetitive(random);
    const std::vector<std::string> theirs = redis_->Pipeline({{"SET", "k", value}, {"DUMP", "k"}});
    const std::string payload(resp::ReadReply(theirs[1])->text);
    ASSERT_EQ(shard_.Run({"RESTORE", "k", "0", payload, "REPLACE"}), "+OK\r\n");
    const std::string get = shard_("GET k"), dump = shard_("DUMP k");
    ASSERT_EQ(resp::ReadReply(get)->text, value);
    const std::string ours(resp::ReadReply(dump)->text);
    EXPECT_EQ(redis_->Pipeline({{"RESTORE", "k", "0", ours, "REPLACE"}, {"GET", "k"}})[1], get);
  }
}

bool RunsOnShards(const redis::Command& command) {
  return command.route != redis::Route::kProxy && command.route != redis::Route::kCatalog;
}

void ExpectGenerated(std::span<const redis::Command> commands) {
  for (const redis::Command& command : commands) {
    ExpectGenerated(command.subcommands);
    const bool newer = std::any_of(std::begin(redis::kNotInRedis), std::end(redis::kNotInRedis),
                                   [&](const auto& e) { return e.name == command.name; });
    const bool elsewhere = command.group == "scripting";  // script_differential_test.cc
    if (command.level >= kCollectionLevel) continue;      // collection_differential_test.cc
    if (newer || elsewhere || !RunsOnShards(command)) continue;
    std::string start = std::string(command.name) + " ";
    std::ranges::replace(start, '|', ' ');
    const auto draws = [&](std::string_view form) {
      return (std::string(form) + " ").starts_with(start);
    };
    EXPECT_TRUE(!command.subcommands.empty() || std::ranges::any_of(FormsOf("executors"), draws))
        << command.name << " is not tested against Redis";
  }
}

TEST(ExecutorForms, CoverEveryCommandThatRunsOnShards) {
  for (const redis::Command* command : redis::AllCommands()) ExpectGenerated({command, 1});
}

}  // namespace
}  // namespace kdb::exec
