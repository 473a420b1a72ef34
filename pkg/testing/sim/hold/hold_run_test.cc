// A client holds expiry, and writes keys that are due, while faults go on and slots move.
// KDB_SEED=n runs one seed, and KDB_SEEDS=n the first n.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>

#include "pkg/proxy/commands/local_hold.h"
#include "pkg/testing/seeds.h"
#include "pkg/testing/sim/faults.h"
#include "pkg/testing/sim/hold/insistent_client_test.h"
#include "pkg/testing/sim/scaler.h"

namespace kdb::sim {
namespace {

// Clocks that jump would end the hold early.
constexpr std::string_view kHoldSettings =
    "moves=1 shards=3 empty-shards=1 move-gap=200ms upgrades=0 quiet=0 flushes=0 queues=0 drawn=0 "
    "lulls=0 copies=0 bank=0 deadline=3s gap=500ms time=6s "
    "faults=power-off,kill,partition,weather,break-links,transfer,proxy";
constexpr int kHeldKeys = 8;

class HoldRun {
 public:
  explicit HoldRun(const Scenario& scenario) : world_(scenario, /*print_trace=*/false) {
    for (const auto& group : cluster_.groups()) {
      members_.push_back(std::make_unique<MemberChanges>(world_, *group));
    }
  }

  std::vector<std::string> Run() {
    if (!cluster_.Boot()) return {"the groups were not born"};
    for (const auto& members : members_) members->Start();
    for (const auto& proxy : cluster_.proxies()) proxy->Start();
    StartFaults();
    for (int i = 0; i < kHeldKeys; ++i)
      client_.Expect({"set", Key("gone", i), "v", "px", "50"}, "+OK\r\n");
    AwaitLateCommands();
    Hold(3600);
    const auto end = world_.loop.Now() + world_.scenario.fault_time;
    for (int i = 0; (i < kHeldKeys || world_.loop.Now() < end) && world_.problems.empty(); ++i) {
      UseKeys(i % kHeldKeys);
      if (i % 5 == 4) Hold(3600);
    }
    Release();
    return world_.problems;
  }
  uint64_t moved_slots() const { return world_.slots.moved(); }

 private:
  static std::string Key(std::string_view kind, int i) { return fmt::format("{}{}", kind, i); }

  void StartFaults() {
    std::vector<uint32_t> slots;
    for (int i = 0; i < kHeldKeys; ++i) {
      for (const char* kind : {"gone", "text", "hash", "copy"}) {
        slots.push_back(shard::SlotOf(Key(kind, i)));
      }
    }
    scaler_.Prefer(std::move(slots));
    scaler_.Start();
    faults_.Start();
  }

  // From the second turn on, each check also covers the writes of the turn before.
  void UseKeys(int i) {
    const std::string text = Key("text", i), hash = Key("hash", i), copy = Key("copy", i);
    if (written_++ < kHeldKeys) {
      client_.Expect({"set", text, "v", i % 2 == 0 ? "pxat" : "px", "1"}, "+OK\r\n");
      client_.Expect({"hsetex", hash, "pxat", "1", "fields", "1", "f", "v"}, ":1\r\n");
    } else {
      client_.Expect({"exists", copy}, ":1\r\n");
    }
    client_.Expect({"copy", text, copy, "replace"}, ":1\r\n");
    client_.Expect({"copy", Key("gone", i), copy, "replace"}, ":0\r\n");
    client_.Expect({"hlen", hash}, ":1\r\n");
    client_.Expect({"exists", Key("gone", i)}, ":0\r\n");
    world_.loop.RunFor(std::chrono::milliseconds(50));
  }

  void Release() {
    scaler_.Stop();
    faults_.Heal(nullptr);
    AwaitLateCommands();
    for (int i = 0; i < kHeldKeys; ++i) client_.Ask({"persist", Key("text", i)});
    Hold(0);
    for (int i = 0; i < kHeldKeys; ++i) {
      client_.Expect({"exists", Key("text", i)}, ":1\r\n");
      client_.Expect({"exists", Key("hash", i), Key("copy", i), Key("gone", i)}, ":0\r\n");
    }
  }

  // A command of a proxy that was killed may still be executed until its deadline.
  void AwaitLateCommands() { world_.loop.RunFor(2 * world_.scenario.router.deadline); }

  void Hold(int64_t seconds) {
    const std::string reply = client_.Insist(
        [seconds](routing::Router& router, routing::ClientHandle& order, routing::ReplyDone done) {
          auto shards = [&router, &order](const redis::Command& command,
                                          const std::vector<std::string_view>& args,
                                          routing::RepliesDone replies) {
            router.SubmitToAll(command, args, resp::Version::kResp2, &order, std::move(replies));
          };
          // The wall time only matters after a fault of a minute, and these are shorter.
          proxy::SetHold(shards, seconds, /*now_ms=*/0, std::move(done));
        });
    if (reply != "+OK\r\n") world_.Problem(fmt::format("a hold of {} s got {}", seconds, reply));
  }

  World world_;
  std::vector<std::unique_ptr<MemberChanges>> members_;
  Cluster cluster_{world_};
  std::vector<std::unique_ptr<Client>> clients_;  // none
  Faults faults_{world_, cluster_, members_, clients_};
  Scaler scaler_{world_, cluster_};
  InsistentClient client_{world_, cluster_};
  int written_ = 0;
};

TEST(HoldRunTest, HeldKeysOutliveFaultsMovesAndRoundsAndNoneComesBack) {
  const testing::Seeds seeds = testing::SeedsToRun(4);
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    SCOPED_TRACE(fmt::format("KDB_SEED={}", seed));
    const auto run =
        std::make_unique<HoldRun>(Scenario::FromSeed(seed).With(kHoldSettings).value());
    EXPECT_EQ(run->Run(), std::vector<std::string>());
    EXPECT_GT(run->moved_slots(), 0u);
  }
}

}  // namespace
}  // namespace kdb::sim
