// A router must know every slot that a real state blocks for its session, or it would not resume
// that slot. pkg/routing/blocked_slots.h lists the cases that these tests leave out.
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pkg/rounds/random/move_test.h"
#include "pkg/routing/router_fixture_test.h"
#include "pkg/testing/seeds.h"

namespace kdb::rounds::random_test {
namespace {

struct BlockLoad {
  uint32_t level = kv::kApplyLevel;
  bool rises = false;  // to the newest level, while a refusal is on its way to the router
  bool scripts = false;
  bool two_slots = false;
};

// One router and one group. Each step sends a command, freezes a slot, or moves a message on.
class BlockRun {
 public:
  BlockRun(uint64_t seed, const BlockLoad& load)
      : load_(load),
        loop_(seed),
        group_(1, load.level, {.batch_budget_bytes = seed % 3 == 0 ? 200U : 1U << 20}, clock_,
               unobserved_),
        target_(2, kv::kApplyLevel, {}, clock_, unobserved_) {
    kv::OwnSlots own{.slots = {}, .epoch = 1, .assignment = 1};
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) own.slots.push_back(slot);
    group_.Apply(kv::EntryKind::kOwnSlots, kv::EncodeOwnSlots(own));
    for (uint32_t i = 0; i < kKeys; ++i) keys_[i] = routing::KeyIn(100 * i, 100 * i + 99);
    links_.level = load.level;
    router_.SetCatalog(routing::TableOf(1, {{1, 0, shard::kSlots - 1}}));
  }

  // Returns how many blocked slots the router had to resume.
  int Run() {
    OpenSession();
    for (int i = 0; i < kBusySteps; ++i) {
      if (random().OneIn(3)) SendCommand();
      if (random().OneIn(20)) FreezeOrThaw();
      Step();
    }
    if (freeze_) FreezeOrThaw();
    for (int i = 0; i < kMostQuietSteps && !router_.idle(); ++i) Step();
    EXPECT_TRUE(router_.idle());
    return resumed_;
  }

 private:
  static constexpr uint32_t kKeys = 6;
  static constexpr int kBusySteps = 400;
  static constexpr int kMostQuietSteps = 20'000;
  static constexpr std::chrono::microseconds kStepTime{200};

  Random& random() { return loop_.random(); }
  routing::ScriptedLink& link() { return *links_.Of(1); }
  const std::string& AnyKey() { return keys_[random().Uniform(kKeys)]; }

  void OpenSession() {
    Submit({"incr", AnyKey()});
    loop_.RunFor(routing::kMs);
    const auto opened = *kv::DecodeOpenedSession(group_.Apply(kv::EntryKind::kOpenSession, {}));
    link().handler.OnSessionOpened(link().opens.at(0), opened.session, opened.log_time_ms);
  }

  void SendCommand() {
    const std::string& key = AnyKey();
    const std::string& other = AnyKey();
    const uint64_t kind = random().Uniform(8);
    if (load_.scripts && kind < 2) return Submit({"eval", "redis.call('incr', KEYS[1])", "1", key});
    if (load_.scripts && kind == 2) {
      return Submit({"eval", "redis.call('incr', ARGV[1])", "1", key, other});
    }
    if (load_.two_slots && kind > 5) return Submit({"mset", key, "1", other, "1"});
    Submit({"incr", key});
  }

  void Submit(const std::vector<std::string_view>& args) {
    router_.Submit(*redis::FindCommand(args[0]), args, resp::Version::kResp2,
                   clients_[random().Uniform(clients_.size())], [](const routing::Reply& reply) {
                     EXPECT_FALSE(reply.is_error()) << reply.bytes;
                   });
  }

  void FreezeOrThaw() {
    if (freeze_) {
      freeze_->Cancel();
      return freeze_.reset();
    }
    freeze_.emplace(Move{group_, target_, ++last_move_, {shard::SlotOf(AnyKey())}});
    EXPECT_TRUE(freeze_->Freeze());
  }

  void Step() {
    loop_.RunFor(kStepTime);
    for (const auto& [id, batch] : std::exchange(link().reads, {})) {
      link().handler.OnReadReply(group_.Read(id, batch));
    }
    if (applied_ < link().writes.size() && random().OneIn(3)) Apply(link().writes[applied_++]);
    if (!replies_.empty() && random().OneIn(3)) Deliver();
  }

  void Apply(const std::string& bytes) {
    wire::Batch batch = wire::DecodeBatch(bytes).value();
    if (batch.header.ack_below == batch.header.seq) ExpectResumes(batch);
    wire::BatchBuilder builder;
    for (wire::Op& op : batch.ops) {
      op.throttled = batch.header.may_throttle && op.may_defer && random().OneIn(30);
      builder.AddOp(op);
    }
    replies_.push_back(group_.Apply(kv::EntryKind::kBatch, builder.Finish(batch.header)));
  }

  // The router had all earlier answers when it made `batch`.
  void ExpectResumes(const wire::Batch& batch) {
    std::string record;
    if (!group_.state().engine().Get(kv::RefusedKey(batch.header.session), &record).value()) return;
    kv::RefusedSlots blocked = kv::DecodeRefusedRecord(record).value();
    for (const wire::Op& op : batch.ops) {
      for (const uint16_t slot : op.slots) {
        if (!blocked[slot]) continue;
        EXPECT_TRUE(op.resume) << "slot " << slot << " in batch " << batch.header.seq;
        blocked.reset(slot);
        ++resumed_;
      }
    }
  }

  void Deliver() {
    const std::string reply = std::move(replies_.front());
    replies_.pop_front();
    const wire::BatchReply decoded = wire::DecodeBatchReply(reply).value();
    auto is_frozen = [](const wire::Result& one) { return one.code == wire::ResultCode::kFrozen; };
    if (load_.rises && std::ranges::count_if(decoded.results, is_frozen) > 1) {
      load_.rises = false;
      group_.Apply(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(kv::kApplyLevel));
      link().handler.OnApplyLevel(group_.state().stats().apply_level);
    }
    link().handler.OnWriteReply(reply);
  }

  BlockLoad load_;
  testing::SimLoop loop_;
  testing::FakeClock clock_{loop_, 1'700'000'000'000};
  const Group::Observer unobserved_{[] {}, [](std::string_view /*value*/) {}};
  Group group_;
  Group target_;  // of moves that are all cancelled
  std::optional<Move> freeze_;
  uint64_t last_move_ = 1;
  std::array<std::string, kKeys> keys_;

  obs::Registry metrics_;
  routing::ScriptTexts texts_;
  routing::ScriptedLinks links_;
  std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("proxy");
  routing::Router router_{
      {.script_texts = &texts_}, links_, *executor_, clock_, Random(1), metrics_};
  std::array<routing::ClientHandle, 3> clients_;

  size_t applied_ = 0;  // of the link's writes
  std::deque<std::string> replies_;
  int resumed_ = 0;
};

void RunBlockSeeds(const BlockLoad& load) {
  constexpr uint64_t kUsualSeeds = 40;
  const testing::Seeds seeds = testing::SeedsToRun(kUsualSeeds);
  int resumed = 0;
  for (uint64_t seed = seeds.first; seed <= seeds.last && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("KDB_SEED=" + std::to_string(seed));
    resumed += std::make_unique<BlockRun>(seed, load)->Run();
  }
  EXPECT_TRUE(resumed > 0 || seeds.count() < kUsualSeeds);
}

TEST(RandomBlocks, BeforeTheFinalization) {
  RunBlockSeeds({.level = shard::kFloor.groups, .scripts = true, .two_slots = true});
}
TEST(RandomBlocks, Scripts) { RunBlockSeeds({.scripts = true}); }
TEST(RandomBlocks, OpsWithTwoSlots) { RunBlockSeeds({.two_slots = true}); }
TEST(RandomBlocks, TheLevelRisesWhileABatchIsInFlight) {
  RunBlockSeeds({.level = shard::kFloor.groups, .rises = true, .scripts = true});
}

}  // namespace
}  // namespace kdb::rounds::random_test
