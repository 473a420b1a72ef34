// Clients of two proxies send random pipelines to real shard states, through faults and moves.
// pkg/testing/sim/order/README.md has the rules, and says how to repeat a run.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "pkg/rounds/coordinator.h"
#include "pkg/rounds/random/setup_test.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/seeds.h"
#include "pkg/testing/sim/order/connection.h"
#include "pkg/testing/sim/order/judge.h"

namespace kdb::rounds::random_test {
namespace {

constexpr size_t kProxies = 2;
constexpr size_t kClients = 6;
constexpr size_t kHaulers = 6;
constexpr size_t kCallsPerRun = 1200;
constexpr size_t kFullPipeline = 12;
constexpr uint64_t kDefaultSeeds = 20;

// Sums over all runs of a test.
struct Tally {
  std::map<order::Rule, std::vector<uint64_t>> failed_seeds;
  size_t calls = 0;
  size_t done = 0;
  int conflicts = 0;
  int tries = 0;
  int large_values = 0;  // that were read whole
  int moved = 0;
  int retired = 0;
  std::vector<Clock::Duration> pauses;  // before a reply, since its connection's last event
};

class RandomRun {
 public:
  RandomRun(const RunSetup& setup, Tally& tally)
      : setup_(setup),
        tally_(tally),
        loop_(setup.seed),
        history_(order::Keys(setup.sizes),
                 {setup.router.strict_order, setup.router.atomic_multi_key,
                  setup.router.ordered_deletes},
                 [this](size_t /*number*/, std::string_view error) { return IsExcused(error); }),
        workload_(history_, setup.workload, NewRandom()),
        cluster_(loop_, clock_, setup.cluster,
                 {[this] { ++entries_; },
                  [this](std::string_view value) { history_.NoteStored(value, entries_); }}) {
    for (size_t i = 0; i < kProxies; ++i) proxies_.emplace_back(*this);
  }

  std::map<order::Rule, std::string> Run() {
    // Without outages, proxies must end all their rounds themselves.
    if (setup_.trouble.outages) cluster_.KeepSettling();
    for (size_t client = 0; client < kClients; ++client) KeepSending(client);
    KeepDisturbing();
    if (setup_.trouble.large_values) StartHaulers();
    if (AwaitReplies() && HealAndReadAll()) order::Judge(history_);
    AuditGroups();
    Count();
    return history_.violations();
  }

 private:
  struct Proxy final : routing::ShardLinkFactory {
    explicit Proxy(RandomRun& run) : run(run) {
      run.cluster_.Subscribe([this](auto table) { router.SetCatalog(std::move(table)); });
      router.SetCatalogWanted([&run] { run.cluster_.PublishSoon(); });
    }
    routing::RouterOptions Options() {
      routing::RouterOptions options = run.setup_.router;
      options.script_texts = &texts;
      options.reply_room = &room;
      return options;
    }
    std::unique_ptr<routing::ShardLink> Connect(uint64_t gid, const std::string& address,
                                                routing::ShardLinkHandler& handler) override {
      return NewFaultyLink(
          {run.loop_, run.setup_.links, run.cluster_.group(gid), address, *executor, handler});
    }

    RandomRun& run;
    obs::Registry metrics;
    routing::ScriptTexts texts;
    routing::ReplyRoom room{run.setup_.reply_room};
    std::unique_ptr<testing::SimExecutor> executor = run.loop_.NewExecutor("proxy");
    routing::Router router{Options(), *this, *executor, run.clock_, run.NewRandom(), metrics};
    Coordinator coordinator{router, *executor, run.clock_, run.NewRandom(), metrics};
  };

  Random NewRandom() { return Random(loop_.random().Next()); }
  Clock::Duration UpToMs(uint64_t ms) {
    return std::chrono::microseconds(loop_.random().Uniform(1000 * ms));
  }
  bool AllSent() const { return history_.calls().size() >= kCallsPerRun; }
  bool IsExcused(std::string_view error) const {
    return setup_.trouble.outages && (error.starts_with("TIMEOUT ") ||
                                      error.starts_with("UNKNOWN ") || error.starts_with("OOM "));
  }
  bool Require(bool holds, std::string_view otherwise) {
    if (!holds) history_.Blame(order::Rule::kLiveness, otherwise);
    return holds;
  }

  void KeepSending(size_t client) {
    if (AllSent()) return;
    Proxy& proxy = proxies_[client % kProxies];
    std::unique_ptr<order::Connection>& connection = connections_[client];
    if (connection == nullptr) {
      const auto trace = [this](size_t number) { OnEvent(number); };
      connection = std::make_unique<order::Connection>(
          order::Connection::Parts{proxy.router, *proxy.executor, history_, workload_, trace},
          NewRandom());
    }
    const bool sends = connection->under_way() < kFullPipeline || loop_.random().OneIn(20);
    if (sends) connection->SendPipeline();
    const bool vanishes = sends && client >= kProxies && loop_.random().OneIn(20);
    proxy.executor->PostAfter(UpToMs(vanishes ? 3 : 30), [=, this] {
      if (vanishes) std::exchange(connections_[client], nullptr)->Close();
      KeepSending(client);
    });
  }

  void StartHaulers() {
    for (size_t i = 0; i < kHaulers; ++i) {
      Proxy& proxy = proxies_[i % kProxies];
      const Hauler::Parts parts{proxy.router, *proxy.executor, history_,
                                [this](std::string_view error) { return IsExcused(error); },
                                [this] { return AllSent(); }};
      haulers_.emplace_back(parts, i, NewRandom()).KeepSending();
    }
    KeepExpiring();
  }

  void KeepExpiring() {
    if (AllSent()) return;
    cluster_.AnyGroup().Expire();
    loop_.After(UpToMs(10), [this] { KeepExpiring(); });
  }

  // A wrong garbage record may show only once it is collected.
  void AuditGroups() {
    for (Group& group : cluster_.groups()) {
      absl::Status audited = group.Audit();
      group.Expire();
      audited.Update(group.Audit());
      if (!audited.ok()) history_.Blame(order::Rule::kOnce, audited.ToString());
    }
  }

  void OnEvent(size_t number) {
    const order::Call& call = history_.calls()[number];
    const Clock::Duration last = std::exchange(last_events_[call.connection], loop_.Now());
    if (call.outcome != order::Outcome::kUnanswered) tally_.pauses.push_back(loop_.Now() - last);
    if (traces_) fmt::print("{:.6f} {}\n", Seconds(loop_.Now()), history_.Describe(number));
  }

  void KeepDisturbing() {
    if (AllSent()) return;
    Random& random = loop_.random();
    if (setup_.trouble.outages) Disturb(cluster_.AnyGroup());
    if (setup_.trouble.moves) {
      cluster_.MoveAnywhere(order::Keys::SlotOf(random.Uniform(order::kPlaces)));
      if (random.OneIn(25)) cluster_.ScaleIn();
    }
    loop_.After(UpToMs(60), [this] { KeepDisturbing(); });
  }

  void Disturb(Group& group) {
    const uint64_t kind = loop_.random().Uniform(16);
    if (kind < 2) {
      group.Depose();
      return loop_.After(UpToMs(600), [this, &group] { group.Elect(loop_.random()); });
    }
    if (kind == 2) {
      group.Depose();
      group.Apply(kv::EntryKind::kExpireSessions, kv::EncodeSessions(group.ProxySessions()));
    }
    if (kind < 5) group.Elect(loop_.random());
  }

  bool AwaitReplies() {
    const auto idle = [](const auto& client) { return !client || client->under_way() == 0; };
    const auto done = [&] { return AllSent() && std::ranges::all_of(connections_, idle); };
    return Require(loop_.RunUntil(done, std::chrono::minutes(10)), "a call has no reply");
  }

  bool HealAndReadAll() {
    setup_.links = {};
    loop_.RunFor(std::chrono::seconds(30));  // calls with unknown outcome may still be executed
    setup_.trouble.outages = false;
    for (const Proxy& proxy : proxies_) Require(proxy.router.idle(), "a router is not idle");
    Require(!cluster_.HasOpenRounds(), "a loan or a decision is left");
    for (size_t client = 0; client < kProxies; ++client) connections_[client]->ReadAllLogs();
    return AwaitReplies();
  }

  void Count() {
    for (const order::Call& call : history_.calls()) {
      ++tally_.calls;
      tally_.done += call.outcome == order::Outcome::kDone;
      tally_.conflicts += call.reply == "*-1\r\n";
    }
    for (Proxy& proxy : proxies_) {
      tally_.tries +=
          static_cast<int>(routing::RouterMetrics(proxy.metrics).tries_answered.Value());
    }
    for (const Hauler& hauler : haulers_) tally_.large_values += hauler.whole_values();
    tally_.moved += cluster_.moved();
    tally_.retired += cluster_.retired();
  }

  RunSetup setup_;
  Tally& tally_;
  const bool traces_ = testing::FromEnvironment("KDB_TRACE", 0) != 0;
  testing::SimLoop loop_;
  testing::FakeClock clock_{loop_, 1'700'000'000'000};
  order::History history_;
  order::Workload workload_;
  size_t entries_ = 0;  // of all groups
  Cluster cluster_;
  std::deque<Proxy> proxies_;
  std::deque<Hauler> haulers_;
  // The first client of each proxy never vanishes.
  std::array<std::unique_ptr<order::Connection>, kClients> connections_;
  std::map<size_t, Clock::Duration> last_events_;  // by connection
};

// Guards against runs that pass because little happens in them, and against needless waits.
void CheckTally(Tally& tally, Trouble trouble) {
  std::ranges::sort(tally.pauses);
  const double p99 = Seconds(tally.pauses.at(tally.pauses.size() * 99 / 100));
  fmt::print("{} of {} calls succeeded, {} as tries; {} moves; p99 of pauses {:.3f} s\n",
             tally.done, tally.calls, tally.tries, tally.moved, p99);
  EXPECT_GT(tally.conflicts, 0);
  EXPECT_GT(tally.tries, 0);
  EXPECT_EQ(tally.retired > 0, trouble.moves);
  EXPECT_TRUE(trouble.outages || trouble.large_values || p99 <= 0.050) << p99;
}

// Shows the first violation of each rule, and lists the seeds of the others.
void RunSeeds(Trouble trouble) {
  Tally tally;
  const uint64_t usual_seeds = kDefaultSeeds / (trouble.groups == 1    ? 4
                                                : trouble.large_values ? 2
                                                                       : 1);
  const testing::Seeds seeds = testing::SeedsToRun(usual_seeds);
  const uint64_t first = testing::FromEnvironment("KDB_FIRST_SEED", seeds.first);
  for (uint64_t seed = first; seed < first + seeds.count(); ++seed) {
    const RunSetup setup(seed, trouble);
    SCOPED_TRACE(setup.ToText());
    if (testing::FromEnvironment("KDB_TRACE", 0) != 0) fmt::print(stderr, "{}\n", setup.ToText());
    for (const auto& [rule, text] : RandomRun(setup, tally).Run()) {
      if (tally.failed_seeds[rule].empty()) ADD_FAILURE() << text;
      tally.failed_seeds[rule].push_back(seed);
    }
  }
  for (const auto& [rule, failed] : tally.failed_seeds) {
    fmt::print("{} fails in {} of {} seeds: {}\n", order::NameOf(rule), failed.size(),
               seeds.count(), fmt::join(failed, " "));
  }
  if (seeds.count() < usual_seeds) return;
  EXPECT_GT(tally.done, tally.calls / 3);
  EXPECT_EQ(tally.large_values > 0, trouble.large_values);
  if (seeds.count() >= kDefaultSeeds) CheckTally(tally, trouble);
}

TEST(RandomPipelines, OneGroup) { RunSeeds({.groups = 1}); }
TEST(RandomPipelines, OneGroupWithOutages) { RunSeeds({.groups = 1, .outages = true}); }
TEST(RandomPipelines, ThreeGroups) { RunSeeds({}); }
TEST(RandomPipelines, Outages) { RunSeeds({.outages = true}); }
TEST(RandomPipelines, Moves) { RunSeeds({.moves = true}); }
TEST(RandomPipelines, MovesAndOutages) { RunSeeds({.outages = true, .moves = true}); }
TEST(RandomPipelines, LargeValues) { RunSeeds({.large_values = true}); }
TEST(RandomPipelines, LargeValuesWithMovesAndOutages) {
  RunSeeds({.outages = true, .moves = true, .large_values = true});
}

}  // namespace
}  // namespace kdb::rounds::random_test
