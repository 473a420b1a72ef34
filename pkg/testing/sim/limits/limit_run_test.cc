// A cache overflows beside a database that refuses, while faults go on, slots move and backups are
// taken. KDB_SEED=n runs one seed, and KDB_SEEDS=n the first n.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>
#include <set>

#include "pkg/base/status.h"
#include "pkg/hashcheck/state_hasher.h"
#include "pkg/kv/limits/limit_entries.h"
#include "pkg/shard/database.h"
#include "pkg/testing/seeds.h"
#include "pkg/testing/sim/backups.h"
#include "pkg/testing/sim/faults.h"
#include "pkg/testing/sim/hold/insistent_client_test.h"
#include "pkg/testing/sim/kv_member.h"
#include "pkg/testing/sim/scaler.h"

namespace kdb::sim {
namespace {

constexpr std::string_view kLimitSettings =
    "moves=1 rounds=1 backups=1 log-hold=1073741824 shards=3 empty-shards=1 move-gap=200ms "
    "upgrades=0 quiet=0 flushes=0 queues=0 drawn=0 lulls=0 copies=0 bank=0 deadline=3s gap=700ms "
    "time=6s faults=power-off,kill,partition,weather,break-links,transfer,proxy";

class LimitRun {
 public:
  explicit LimitRun(const Scenario& scenario) : world_(scenario, /*print_trace=*/false) {
    for (const auto& group : cluster_.groups()) {
      members_.push_back(std::make_unique<MemberChanges>(world_, *group));
    }
  }

  std::vector<std::string> Run() {
    if (!cluster_.Boot()) return {"the groups were not born"};
    for (const auto& members : members_) members->Start();
    for (const auto& proxy : cluster_.proxies()) proxy->Start();
    client_.Expect({"set", "source", value_}, "+OK\r\n");
    for (const uint8_t database : {kCache, kQueue}) SetLimit(database);
    for (int i = 0; i < kKeysThatFit; ++i) Write();
    Backups backups(world_, bank_, cluster_.proxies().front()->endpoint());
    backups.on_restored = [](RestoredCluster& restored, const Call&) { return Judge(restored); };
    scaler_.Prefer({shard::SlotOfDatabase(kCache), shard::SlotOfDatabase(kQueue)});
    scaler_.Start();
    faults_.Start();
    const auto end = world_.loop.Now() + world_.scenario.fault_time;
    while ((turns_ < 2 * kKeysThatFit || world_.loop.Now() < end) && world_.problems.empty()) {
      Write();
      if (turns_ % 3 == 0) Consume();
      world_.loop.RunFor(std::chrono::milliseconds(20));
    }
    scaler_.Stop();
    faults_.Heal(nullptr);
    world_.loop.RunUntil([this] { return scaler_.NoMoveIsLeft(); }, std::chrono::minutes(1));
    if (!backups.Finish()) world_.Problem("no backup of a healthy cluster");
    CheckKeys();
    CompareReplicas();
    backups.CheckRestores();
    return world_.problems;
  }
  bool cache_moved() const { return owners_.size() > 1; }

 private:
  static constexpr uint8_t kCache = 2, kQueue = 9, kUnlimited = 3;
  static constexpr int kKeysThatFit = 20;
  static constexpr int kMostKeys = kKeysThatFit * 6 / 5;
  static constexpr uint64_t kLimit = uint64_t{kKeysThatFit} * 200;

  static std::string Key(int turn) { return fmt::format("k{:04}", turn); }
  static std::string LimitReply(uint8_t database) {
    return fmt::format("*4\r\n:{}\r\n:{:d}\r\n", kLimit, database == kCache ? 2 : 0);
  }
  static bool IsNearLimit(const std::string& dbsize, int least) {
    const int keys = dbsize.starts_with(':') ? std::stoi(dbsize.substr(1)) : -1;
    return keys >= least && keys <= kMostKeys;
  }

  // Only the owner's entry has an effect.
  void SetLimit(uint8_t database) {
    const std::string body = kv::EncodeLimitChange({.database = database,
                                                    .max_bytes = kLimit,
                                                    .evicts = database == kCache,
                                                    .eviction = shard::Eviction::kAny});
    for (int tries = 0; tries < 100; ++tries) {
      if (client_.Ask({"kdb.limit"}, database).starts_with(LimitReply(database))) return;
      for (const auto& group : cluster_.groups()) {
        if (group->gid() == 0 || group->leader() == nullptr) continue;
        group->leader()->kv()->replica().proposer().Propose(kv::EntryKind::kSetLimit, body,
                                                            [](const auto& /*result*/) {});
      }
      world_.loop.RunFor(std::chrono::milliseconds(100));
    }
    world_.Problem("a limit was not set");
  }

  // A COPY from database 0 is often a round.
  std::string Store(uint8_t database) {
    const std::string key = Key(turns_);
    if (turns_ % 4 == 0) {
      return client_.Ask({"copy", "source", key, "db", std::to_string(database), "replace"});
    }
    if (turns_ % 4 == 1) return client_.Ask({"set", key, value_, "ex", "9000"}, database);
    return client_.Ask({"set", key, value_}, database);
  }

  void Write() {
    ++turns_;
    for (const uint8_t database : {kCache, kQueue, kUnlimited}) {
      const std::string reply = Store(database);
      if (database == kQueue && reply.starts_with("-OOM database")) {
        ++refusals_;
      } else if (reply != "+OK\r\n" && reply != ":1\r\n") {
        world_.Problem(fmt::format("a write to database {} got {}", database, reply));
      } else if (database == kQueue) {
        jobs_.push_back(Key(turns_));
      }
    }
    const std::string keys = client_.Ask({"dbsize"}, kCache);
    if (!IsNearLimit(keys, std::min(turns_, kKeysThatFit))) world_.Problem("the cache has " + keys);
    for (const catalog::SlotRange& range : world_.catalog.slots()) {
      const shard::Slot slot = shard::SlotOfDatabase(kCache);
      if (range.first() <= slot && slot <= range.last()) owners_.insert(range.gid());
    }
  }

  void Consume() {
    if (jobs_.empty()) return;
    client_.Expect({"exists", jobs_.front()}, ":1\r\n", kQueue);
    // Like a worker's script, it also writes.
    const std::string reply = client_.Ask(
        {"eval", "redis.call('set', 'last', 1) return redis.call('del', KEYS[1], 'last')", "1",
         jobs_.front()},
        kQueue);
    if (!reply.starts_with(':')) world_.Problem("a deletion got " + reply);
    jobs_.pop_front();
  }

  void CheckKeys() {
    if (refusals_ == 0) world_.Problem("the queue was never full");
    while (!jobs_.empty()) Consume();
    world_.loop.RunFor(2 * world_.scenario.router.deadline);
    client_.Expect({"set", "job", "v"}, "+OK\r\n", kQueue);
    client_.Expect({"dbsize"}, fmt::format(":{}\r\n", kKeysThatFit), kCache);
    client_.Expect({"dbsize"}, fmt::format(":{}\r\n", turns_), kUnlimited);
  }

  void CompareReplicas() {
    for (size_t gid = 1; gid < members_.size(); ++gid) {
      if (world_.IsRetired(gid)) continue;
      const ServerGroup& group = *cluster_.groups()[gid];
      const raftnode::Membership& members = members_[gid]->members();
      world_.loop.RunUntil([&] { return group.Settled(members); }, std::chrono::seconds(30));
      std::set<uint64_t> digests;
      for (SimMember* member : group.Running(members)) {
        digests.insert(hashcheck::StateDigest(member->engine()).value());
      }
      if (digests.size() != 1) world_.Problem("the replicas' states differ");
    }
  }

  static absl::Status Judge(const RestoredCluster& restored) {
    for (const uint8_t database : {kCache, kQueue}) {
      KDB_ASSIGN_OR_RETURN(const std::string limit, restored.Read({"kdb.limit"}, database));
      KDB_ASSIGN_OR_RETURN(const std::string keys, restored.Read({"dbsize"}, database));
      const int least = database == kCache ? kKeysThatFit : 1;
      if (limit.starts_with(LimitReply(database)) && IsNearLimit(keys, least)) continue;
      return absl::DataLossError(fmt::format("database {} has {} and {}", database, keys, limit));
    }
    return absl::OkStatus();
  }

  const std::string value_ = std::string(158, 'v');  // with its key, it counts 200 bytes
  World world_;
  std::vector<std::unique_ptr<MemberChanges>> members_;
  Cluster cluster_{world_};
  std::vector<std::unique_ptr<Client>> clients_;  // none
  Faults faults_{world_, cluster_, members_, clients_};
  Scaler scaler_{world_, cluster_};
  Bank bank_{world_, cluster_};  // never started
  InsistentClient client_{world_, cluster_};
  std::deque<std::string> jobs_;
  std::set<uint64_t> owners_;  // of the cache
  int turns_ = 0;
  int refusals_ = 0;
};

TEST(LimitRunTest, OnlyTheCacheLosesKeysUnderFaultsMovesAndRestores) {
  const testing::Seeds seeds = testing::SeedsToRun(4);
  bool cache_moved = false;
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    SCOPED_TRACE(fmt::format("KDB_SEED={}", seed));
    Scenario scenario = Scenario::FromSeed(seed).With(kLimitSettings).value();
    scenario.limits = true;
    const auto run = std::make_unique<LimitRun>(scenario);
    EXPECT_EQ(run->Run(), std::vector<std::string>());
    cache_moved |= run->cache_moved();
  }
  EXPECT_TRUE(cache_moved || seeds.first == seeds.last);
}

}  // namespace
}  // namespace kdb::sim
