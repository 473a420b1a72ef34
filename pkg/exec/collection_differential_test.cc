// Sends the same commands of collections to the executors and to Redis 7.4. Replies and key events
// must be the same. KDB_SEED and KDB_COMMANDS in the environment change the run.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>

#include "pkg/exec/call.h"
#include "pkg/exec/collection_generator_test.h"
#include "pkg/exec/outbox.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/redis/command_info.h"
#include "pkg/redis/scores.h"
#include "pkg/resp/reference_redis_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

using Args = std::vector<std::string>;

// `make test-deps` installs it. Tests run in their package's folder.
constexpr char kRedis74[] = "../../build/tools/redis-7.4/bin/redis-server";

uint64_t FromEnvironment(const char* name, uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

bool IsOneOf(const std::string& name, std::initializer_list<std::string_view> names) {
  return std::ranges::find(names, name) != names.end();
}

// Redis shows the score -0 as 0 in small sorted sets only, and some scores with more digits than
// they need.
std::string Normal(std::string_view text) {
  constexpr size_t kManyDigits = 17;
  const std::optional<double> score =
      text.size() >= kManyDigits ? redis::ParseScore(text) : std::nullopt;
  return score ? redis::FormatScore(*score) : std::string(text == "-0" ? "0" : text);
}

// `sorted`: the order of elements is open. `blank`: so are the elements.
std::string Describe(const resp::Reply& reply, bool sorted, bool blank) {
  std::vector<std::string> elements;
  elements.reserve(reply.elements.size());
  for (const resp::Reply& element : reply.elements)
    elements.push_back(Describe(element, sorted, blank));
  if (sorted) std::ranges::sort(elements);
  std::string text =
      std::to_string(static_cast<int>(reply.type)) + ":" + std::to_string(reply.integer);
  if (!blank || reply.type == resp::Reply::Type::kError) text += Normal(reply.text);
  for (const std::string& element : elements) text += "[" + element + "]";
  return text;
}

class CollectionDifferentialTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (!std::filesystem::exists(kRedis74))
      GTEST_SKIP() << "Redis 7.4 is missing: run make test-deps";
    // With these, Redis keeps the order of insertion for as long as we do.
    server_.emplace(Args{"--hash-max-listpack-entries", "512", "--hash-max-listpack-value", "1000",
                         "--zset-max-listpack-entries", "512", "--zset-max-listpack-value", "1000",
                         "--notify-keyspace-events", "EAn"},
                    std::filesystem::absolute(kRedis74));
    redis_.emplace(server_->socket_path());
    events_.emplace(server_->socket_path());
    events_->Pipeline({{"PSUBSCRIBE", "*"}});
    shard_.set_outbox(&outbox_);
    outbox_.SetOpen(true);
    shard_("kdb.setevents EAn");
  }

  // In a transaction, blocking commands do not wait.
  std::string Theirs(const Args& args) {
    const redis::Command* command = redis::FindCommand(args[0]);
    if (command->timeout_at == 0 || !redis::ArityMatches(*command, args.size())) {
      return redis_->Pipeline({args})[0];
    }
    return redis_->Pipeline({{"MULTI"}, args, {"EXEC"}})[2].substr(
        std::string_view("*1\r\n").size());
  }

  Args TheirEvents() {
    Args events;
    for (std::string bytes = events_->Pipeline({{"PING"}})[0];; bytes = events_->Command("")) {
      const resp::Reply message = *resp::ReadReply(bytes);
      if (message.elements.size() != 4) return events;
      events.push_back(std::string(message.elements[2].text) + " " +
                       std::string(message.elements[3].text));
    }
  }

  Args OurEvents() {
    Args events;
    for (const Outbox::Message& message : outbox_.Take()) {
      if (!message.signal) events.push_back(message.channel + " " + message.payload);
    }
    return events;
  }

  // Redis removes the members that we have popped, after it has drawn as many.
  void FollowPop(Args args, const resp::Reply& ours) {
    Args removal = {"SREM", args[1]};
    if (ours.type == resp::Reply::Type::kBulk) removal.emplace_back(ours.text);
    for (const resp::Reply& member : ours.elements) removal.emplace_back(member.text);
    args[0] = "srandmember";
    const std::string drawn = Theirs(args);
    EXPECT_EQ(resp::ReadReply(drawn)->elements.size(), ours.elements.size());
    EXPECT_EQ(drawn.starts_with("$-1") || drawn.starts_with('_'),
              ours.type == resp::Reply::Type::kNull);
    if (removal.size() == 2) return;
    EXPECT_EQ(Theirs(removal), ":" + std::to_string(removal.size() - 2) + "\r\n");
    EXPECT_EQ(TheirEvents().size(), OurEvents().size());
  }

  void Compare(const Args& args) {
    SCOPED_TRACE(::testing::PrintToString(args).substr(0, 300));
    const std::string& name = args[0];
    const std::string ours = shard_.Run(args);
    ASSERT_EQ(resp::ReplyLength(ours), ours.size()) << ours;
    if (name == "spop" && ours[0] != '-') return FollowPop(args, *resp::ReadReply(ours));
    const std::string theirs = Theirs(args);
    const bool sorted = IsOneOf(name, {"smembers", "sinter", "sunion", "sdiff", "sscan", "keys"});
    const bool blank = IsOneOf(name, {"hrandfield", "srandmember", "zrandmember"});
    if (ours != theirs) {
      EXPECT_EQ(ours.substr(0, 3) == "*-1", theirs.substr(0, 3) == "*-1");
      EXPECT_EQ(Describe(*resp::ReadReply(ours), sorted, blank),
                Describe(*resp::ReadReply(theirs), sorted, blank));
    }
    EXPECT_EQ(OurEvents(), TheirEvents());
  }

  void Play(uint64_t seed, uint64_t members, size_t page_bytes) {
    SCOPED_TRACE("KDB_SEED=" + std::to_string(seed));
    Compare({"flushall"});
    shard_.limits().page_bytes = page_bytes;
    CollectionGenerator generator(seed, members);
    for (uint64_t left = FromEnvironment("KDB_COMMANDS", 6000); left > 0 && !HasFailure(); --left) {
      Compare(generator.Next());
      if (left % 50 == 0) shard_.CollectGarbage(30);
      if (left % 500 == 1) shard_.CheckInvariants();
    }
  }

  std::optional<resp::ReferenceRedis> server_;
  std::optional<resp::ReferenceConnection> redis_;
  std::optional<resp::ReferenceConnection> events_;
  Outbox outbox_;
  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(CollectionDifferentialTest, RepliesAndEventsAreThoseOfRedis) {
  const uint64_t seed = FromEnvironment("KDB_SEED", 1);
  Play(seed, 12, 64);
  Play(seed + 1000, 400, 1024);
  redis_->Pipeline({{"HELLO", "3"}});
  shard_.set_version(resp::Version::kResp3);
  Play(seed + 2000, 60, 48);
}

TEST_F(CollectionDifferentialTest, RowsAreAsCommandInfoSays) {
  for (const redis::Command* command : redis::AllCommands()) {
    if (command->level != redis::kCollectionLevel) continue;
    const std::vector<std::string_view> args = {"COMMAND", "INFO", command->name};
    std::string ours;
    resp::ReplyWriter writer(resp::Version::kResp2, ours);
    redis::AppendCommandReply(*redis::FindByFullName("command|info"), args, writer);
    EXPECT_EQ(ours, redis_->Pipeline({Args(args.begin(), args.end())})[0]);
    EXPECT_TRUE(CollectionGenerator::Makes(command->name)) << command->name;
  }
}

TEST_F(CollectionDifferentialTest, ScoresArePrintedAsInRedis) {
  for (const std::string digits : {"1", "-1.5", "1.234", "9.87654321012"}) {
    for (int exponent = -25; exponent <= 22; ++exponent) {
      Compare({"zadd", "z", digits + "e" + std::to_string(exponent), "m"});
      Compare({"zscore", "z", "m"});
    }
  }
}

TEST(CommandTable, EveryCommandOfShardsHasAnExecutor) {
  for (const redis::Command* container : redis::AllCommands()) {
    for (const redis::Command& command :
         container->subcommands.empty() ? std::span(container, 1) : container->subcommands) {
      const bool local =
          command.route == redis::Route::kProxy || command.route == redis::Route::kCatalog;
      EXPECT_NE(FindExecutor(command.name) == nullptr, !local) << command.name;
    }
  }
}

}  // namespace
}  // namespace kdb::exec
