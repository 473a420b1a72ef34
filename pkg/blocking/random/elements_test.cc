// Random blocking commands and pushes at up to three proxies. No element is lost or given twice,
// and no client sleeps beside an element.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "pkg/blocking/random/cluster_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/seeds.h"

namespace kdb::blocking::random_test {
namespace {

constexpr uint64_t kClients = 9;
constexpr int kPhases = 4;
constexpr int kWritesPerPhase = 40;
constexpr milliseconds kQuiet{1500};
constexpr milliseconds kLongestSleep{500};
// Elements begin with these marks. A stream keeps the entry of a client that left as pending.
constexpr char kElementMark = '#';
constexpr char kEntryMark = '%';

class ElementsRun {
 public:
  explicit ElementsRun(uint64_t seed)
      : random_(seed),
        cluster_(seed, DrawProxies(), random_.OneIn(4) ? milliseconds(15) : milliseconds(1)) {
    cluster_.Inspect({"xgroup", "create", stream_, "g", "$", "mkstream"});
  }

  void Play() {
    for (uint64_t id = 1; id <= kClients; ++id) Wait(id);
    for (int phase = 0; phase < kPhases; ++phase) {
      const milliseconds pause(random_.OneIn(2) ? 2 : 30);
      for (int i = 0; i < kWritesPerPhase; ++i) {
        random_.OneIn(5) ? Disturb() : Write();
        cluster_.loop.RunFor(cluster_.UpTo(pause));
      }
      cluster_.loop.RunFor(kQuiet);
      ExpectNoSleeper();
    }
    ended_ = true;
    for (uint64_t id = 1; id <= kClients; ++id) ProxyOf(id).Leave(id);
    cluster_.loop.RunFor(kQuiet);
    for (const std::string& key : lists_) Take(cluster_.Inspect({"lrange", key, "0", "-1"}));
    for (const std::string& key : sets_) Take(cluster_.Inspect({"zrange", key, "0", "-1"}));
    for (const std::string& element : pushed_) EXPECT_TRUE(taken_.contains(element)) << element;
    EXPECT_GT(served_, 0);
  }

 private:
  struct Waiting {
    Words keys;
    Duration since{};
  };

  std::vector<ProxyShape> DrawProxies() {
    std::vector<ProxyShape> shapes(1 + random_.Uniform(3));
    for (ProxyShape& shape : shapes) shape.distance = random_.OneIn(3) ? milliseconds(5) : kNear;
    return shapes;
  }
  Proxy& ProxyOf(uint64_t id) { return cluster_.proxies[id % cluster_.proxies.size()]; }
  const std::string& OneOf(const Words& words) { return words[random_.Uniform(words.size())]; }
  Words SomeOf(const Words& keys) {
    Words some(1 + random_.Uniform(keys.size()));
    for (std::string& key : some) key = OneOf(keys);
    return some;
  }
  static Words Joined(Words head, const Words& keys, const Words& tail) {
    head.insert(head.end(), keys.begin(), keys.end());
    head.insert(head.end(), tail.begin(), tail.end());
    return head;
  }

  // Returns a blocking command, and sets the keys that it waits for.
  Words DrawPop(Words& keys) {
    const std::string timeout = OneOf({"0", "0", "0.005", "0.9"});
    keys = SomeOf(lists_);
    switch (random_.Uniform(7)) {
      case 0:
        return Joined({"blmpop", timeout, std::to_string(keys.size())}, keys,
                      {"left", "count", "2"});
      case 1:
        keys = {lists_[0]};
        return {"blmove", lists_[0], lists_[1], "left", "right", timeout};
      case 2:
        keys = SomeOf(sets_);
        return Joined({"bzpopmin"}, keys, {timeout});
      case 3:
        keys = {stream_};
        return {"xreadgroup", "group",           "g",     OneOf({"ann", "bob"}),
                "count",      OneOf({"1", "9"}), "block", "0",
                "streams",    stream_,           ">"};
      default:
        return Joined({OneOf({"blpop", "brpop"})}, keys, {timeout});
    }
  }

  void Wait(uint64_t id) {
    if (ended_) return;
    Waiting& waiting = waiting_[id] = {{}, cluster_.loop.Now()};
    const Words command = DrawPop(waiting.keys);
    ProxyOf(id).Block(id, command, [this, id, moves = command[0] == "blmove"](const auto& reply) {
      waiting_.erase(id);
      if (!moves) served_ += Take(reply);
      cluster_.loop.After(cluster_.UpTo(milliseconds(random_.OneIn(2) ? 1 : 20)),
                          [this, id] { Wait(id); });
    });
  }

  void Disturb() {
    const uint64_t id = 1 + random_.Uniform(kClients);
    if (random_.OneIn(5)) return cluster_.groups[random_.Uniform(kGroups)].LoseSignals();
    if (!waiting_.contains(id)) return;
    if (random_.OneIn(3)) {
      ProxyOf(id).waiters().Unblock(id, /*with_error=*/false);
      return;
    }
    ProxyOf(id).Leave(id);
    Wait(id);
  }

  void Write() {
    Proxy& proxy = ProxyOf(random_.Next());
    const std::string& list = OneOf(lists_);
    const std::string element = fmt::format("{}{}", kElementMark, ++last_element_);
    auto push = [&](const Words& command) {
      proxy.Run(command, [this, command](const std::string& reply) {
        EXPECT_THAT(reply, ::testing::StartsWith(":"));
        for (const std::string& word : command) {
          if (word[0] == kElementMark && reply != ":0\r\n") pushed_.insert(word);
        }
      });
    };
    switch (random_.Uniform(8)) {
      case 0:
        return push({"lpush", list, element + "a", element + "b", element + "c"});
      case 1:
        return push({"lpushx", list, element});
      case 2:
        return push({"eval", "return redis.call('rpush', KEYS[1], ARGV[1])", "1", list, element});
      case 3:
        return push({"zadd", OneOf(sets_), "1", element});
      case 4:
        return proxy.Run({"xadd", stream_, "*", "field", kEntryMark + element});
      case 5:
        return proxy.Run({"lpop", list}, [this](const std::string& reply) { Take(reply); });
      default:
        return push({"rpush", list, element});
    }
  }

  // Notes the elements in a reply, and returns their number.
  int Take(const std::string& bytes) {
    EXPECT_FALSE(bytes.starts_with('-')) << bytes;
    return Take(resp::ReadReply(bytes).value());
  }
  int Take(const resp::Reply& reply) {
    if (reply.text.starts_with(kElementMark) || reply.text.starts_with(kEntryMark)) {
      EXPECT_TRUE(taken_.emplace(reply.text).second) << reply.text << " was given twice";
      return 1;
    }
    int elements = 0;
    for (const resp::Reply& part : reply.elements) elements += Take(part);
    return elements;
  }

  bool IsEmpty(const std::string& key) {
    if (key != stream_) return cluster_.Inspect({"exists", key}) == ":0\r\n";
    return FoundNothing(cluster_.Inspect({"xreadgroup", "group", "g", "cy", "streams", key, ">"}));
  }
  void ExpectNoSleeper() {
    for (const auto& [id, waiting] : waiting_) {
      if (cluster_.loop.Now() - waiting.since < kLongestSleep) continue;
      for (const std::string& key : waiting.keys)
        EXPECT_TRUE(IsEmpty(key)) << "client " << id << " sleeps beside an element of " << key;
    }
  }

  Random random_;
  Cluster cluster_;
  const Words lists_ = {KeyAt(1, "source"), KeyAt(1, "target"), KeyAt(2, "list")};
  const Words sets_ = {KeyAt(1, "set"), KeyAt(2, "set")};
  const std::string stream_ = KeyAt(2, "stream");
  std::map<uint64_t, Waiting> waiting_;
  std::set<std::string> pushed_;
  std::set<std::string> taken_;
  uint64_t last_element_ = 0;
  int served_ = 0;
  bool ended_ = false;
};

TEST(RandomPops, NoElementIsLostOrGivenTwiceAndNoClientSleepsBesideOne) {
  const testing::Seeds seeds = testing::SeedsToRun(20);
  for (uint64_t seed = seeds.first; seed <= seeds.last && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("KDB_SEED={}", seed));
    ElementsRun(seed).Play();
  }
}

}  // namespace
}  // namespace kdb::blocking::random_test
