// Workers that wait for one queue: who gets the jobs, and how soon.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>

#include "pkg/blocking/random/cluster_test.h"
#include "pkg/testing/seeds.h"

namespace kdb::blocking::random_test {
namespace {

constexpr milliseconds kCommit{2};
constexpr milliseconds kFar{5};
constexpr double kLeastShare = 0.7;

// How jobs get into the queue. A pop follows no script, and a consumer takes all new entries.
enum class Jobs : uint8_t { kPushed, kScripted, kStreamed };
constexpr Jobs kAllJobs[] = {Jobs::kPushed, Jobs::kScripted, Jobs::kStreamed};

class Workers {
 public:
  // `places` has the proxy of each worker.
  Workers(uint64_t seed, const std::vector<ProxyShape>& proxies, std::vector<size_t> places,
          Jobs jobs = Jobs::kPushed)
      : cluster(seed, proxies, kCommit),
        turns(places.size()),
        since(places.size(), kNever),
        places_(std::move(places)),
        jobs_(jobs) {
    if (jobs == Jobs::kStreamed) cluster.Inspect({"xgroup", "create", key_, "g", "$", "mkstream"});
    for (size_t worker = 0; worker < places_.size(); ++worker) {
      Wait(worker);
      cluster.loop.RunFor(milliseconds(30));
    }
  }

  void Wait(size_t worker) {
    since[worker] = cluster.loop.Now();
    Words pop = {"brpop", key_, "0"};
    if (jobs_ == Jobs::kStreamed)
      pop = {"xreadgroup", "group", "g", std::to_string(worker), "block", "0",
             "streams",    key_,    ">"};
    ProxyOf(worker).Block(worker + 1, pop, [this, worker](const std::string& reply) {
      EXPECT_TRUE(reply.starts_with('*') && !FoundNothing(reply)) << reply;
      ++turns[worker];
      on_job(worker);
    });
  }
  void Push(
      Proxy& proxy, OnReply done = [](const std::string&) {}) {
    const Words commands[] = {{"lpush", key_, "job"},
                              {"eval", "return redis.call('lpush', KEYS[1], 'job')", "1", key_},
                              {"xadd", key_, "*", "job", "1"}};
    proxy.Run(commands[static_cast<size_t>(jobs_)], std::move(done));
  }
  // Pushes through the first proxy, with random pauses whose mean is `pause`.
  void Produce(int jobs, Duration pause) {
    for (int job = 0; job < jobs; ++job) {
      Push(cluster.proxies[0]);
      cluster.loop.RunFor(pause / 2 + cluster.UpTo(pause));
    }
  }
  // Pushes one job through the first proxy, and returns how long a worker needs to get it.
  Duration TimeOneJob() {
    const Duration began = cluster.loop.Now();
    Push(cluster.proxies[0]);
    EXPECT_TRUE(cluster.loop.RunUntil([this, before = total()] { return total() > before; },
                                      std::chrono::seconds(1)));
    const Duration took = cluster.loop.Now() - began;
    cluster.loop.RunFor(milliseconds(50));
    return took;
  }

  Proxy& ProxyOf(size_t worker) { return cluster.proxies[places_[worker]]; }
  int total() const { return std::accumulate(turns.begin(), turns.end(), 0); }
  // The least-served worker's part of a fair share.
  double LeastShare() const {
    return std::ranges::min(turns) * static_cast<double>(turns.size()) / total();
  }
  void ExpectFair(const std::string& load, double least = kLeastShare) const {
    EXPECT_GE(LeastShare(), least) << fmt::format("{}: {}", load, fmt::join(turns, " "));
    ::testing::Test::RecordProperty(load, fmt::format("{:.2f}", LeastShare()));
  }

  Cluster cluster;
  std::vector<int> turns;
  std::vector<Duration> since;  // when each worker last blocked
  std::function<void(size_t worker)> on_job = [this](size_t worker) { Wait(worker); };

 private:
  const std::vector<size_t> places_;
  const Jobs jobs_;
  const std::string key_ = KeyAt(2, "jobs");
};

// Returns the places of nine workers at one proxy, and one at the other.
std::vector<size_t> NineAndOneAt(size_t lonely) {
  std::vector<size_t> places(9, 1 - lonely);
  places.push_back(lonely);
  return places;
}

// A newcomer may take an element before its signal arrives, so only settled workers are compared.
TEST(Shares, OneProxyServesItsOldestClientFirst) {
  constexpr milliseconds kSettled{10};
  const testing::Seeds seeds = testing::SeedsToRun(12);
  for (uint64_t seed = seeds.first; seed <= seeds.last && !HasFailure(); ++seed) {
    SCOPED_TRACE(fmt::format("KDB_SEED={}", seed));
    Workers workers(seed, {{}, {}}, std::vector<size_t>(8, 0), kAllJobs[seed % 3]);
    Cluster& cluster = workers.cluster;
    workers.on_job = [&](size_t worker) {
      const Duration since = std::exchange(workers.since[worker], kNever);
      if (cluster.loop.Now() - since > kSettled) {
        EXPECT_GE(std::ranges::min(workers.since), since) << "worker " << worker << " passed one";
      }
      cluster.loop.After(cluster.UpTo(milliseconds(20)), [&, worker] { workers.Wait(worker); });
    };
    for (int job = 0; job < 100; ++job) {
      workers.Push(cluster.proxies[cluster.loop.random().Uniform(2)]);
      cluster.loop.RunFor(cluster.UpTo(milliseconds(cluster.loop.random().OneIn(2) ? 2 : 30)));
    }
    EXPECT_GT(workers.total(), 50);
  }
}

TEST(Shares, ADistantWorkerKeepsUpWithNineNearOnes) {
  for (const Jobs jobs : kAllJobs) {
    for (const int pause_ms : {3, 10, 50}) {
      Workers workers(1, {{}, {kFar}}, NineAndOneAt(1), jobs);
      workers.Produce(300, milliseconds(pause_ms));
      workers.ExpectFair(fmt::format("kind{}_every{}ms", static_cast<int>(jobs), pause_ms));
    }
  }
}

// At the highest rate the distant proxy cannot take its share in time, so the near worker gets
// more.
TEST(Shares, ANearWorkerSharesWithNineDistantOnes) {
  for (const int pause_ms : {3, 10, 50}) {
    Workers workers(1, {{}, {kFar}}, NineAndOneAt(0));
    workers.Produce(300, milliseconds(pause_ms));
    workers.ExpectFair(fmt::format("every{}ms", pause_ms), pause_ms < 10 ? 0.6 : kLeastShare);
  }
}

TEST(Shares, NobodyStarvesAtRandomProxies) {
  const testing::Seeds seeds = testing::SeedsToRun(12);
  for (uint64_t seed = seeds.first; seed <= seeds.last && !HasFailure(); ++seed) {
    Random random(seed);
    std::vector<ProxyShape> proxies(3);
    for (ProxyShape& proxy : proxies) proxy.distance = kNear + microseconds(random.Uniform(5000));
    std::vector<size_t> places(2 + random.Uniform(9));
    for (size_t& place : places) place = random.Uniform(proxies.size());
    Workers workers(seed, proxies, places, kAllJobs[seed % 3]);
    workers.Produce(200, milliseconds(15 + random.Uniform(40)));
    EXPECT_GE(workers.LeastShare(), 0.5)
        << fmt::format("KDB_SEED={}: {}", seed, fmt::join(workers.turns, " "));
  }
}

// With one client at the near proxy, that client would never find the key empty.
TEST(Shares, ClientsTakeTurnsAtALock) {
  for (const std::vector<size_t>& places :
       {std::vector<size_t>{0, 1}, {0, 0, 1, 1}, NineAndOneAt(1)}) {
    Workers workers(1, {{}, {kFar}}, places);
    workers.on_job = [&](size_t worker) {
      workers.cluster.loop.After(milliseconds(30), [&, worker] {
        workers.Push(workers.ProxyOf(worker), [&, worker](const auto&) { workers.Wait(worker); });
      });
    };
    workers.Push(workers.cluster.proxies[0]);
    workers.cluster.loop.RunFor(std::chrono::seconds(5));
    workers.ExpectFair(fmt::format("clients{}", places.size()));
  }
}

TEST(Shares, AProxyThatNeverFindsTheKeyEmptyLearnsOfTheClientThatItPasses) {
  Workers workers(1, {{}, {kFar}}, {1});
  Proxy& near = workers.cluster.proxies[0];
  std::function<void()> take_lock = [&] {
    workers.Push(near);
    near.Block(9, {"brpop", KeyAt(2, "jobs"), "0"}, [&](const std::string&) { take_lock(); });
  };
  take_lock();
  workers.cluster.loop.RunFor(milliseconds(100));
  EXPECT_EQ(workers.total(), 1);
}

TEST(Shares, RivalsAtOneKeyDoNotSlowTheBacklogOfAnother) {
  const std::string hot = KeyAt(2, "jobs"), backlog = KeyAt(2, "backlog");
  for (const bool hot_first : {false, true}) {
    Workers workers(1, {{}, {}}, {0, 0, 0, 0});
    Proxy& other = workers.cluster.proxies[1];
    other.Block(9, {"brpop", hot, "0.05"}, [](const std::string&) {});
    workers.cluster.loop.RunFor(milliseconds(100));
    for (int job = 0; job < 500; ++job) workers.cluster.Inspect({"lpush", backlog, "job"});
    int taken = 0;
    std::function<void()> take = [&] {
      other.Block(9, {"brpop", hot_first ? hot : backlog, hot_first ? backlog : hot, "0"},
                  [&](const std::string&) {
                    if (++taken < 500) take();
                  });
    };
    take();
    workers.Produce(100, milliseconds(10));
    EXPECT_GT(taken, 75) << "a wait for each pop would allow 50; hot first: " << hot_first;
    EXPECT_GT(workers.total(), 80) << hot_first;
  }
}

TEST(Shares, OneProxyNeedsOneEntryAndOneCommitForAJob) {
  Workers workers(1, {{}}, {0, 0, 0});
  const uint64_t entries = workers.cluster.groups[1].entries();
  for (int job = 0; job < 20; ++job) EXPECT_LT(workers.TimeOneJob(), 2 * kCommit);
  EXPECT_EQ(workers.cluster.groups[1].entries() - entries, 20);
}

TEST(Shares, AFrozenProxyDelaysOnlyOneJob) {
  Workers workers(1, {{}, {}}, {1, 1, 0});
  workers.cluster.proxies[1].Freeze();
  EXPECT_LT(workers.TimeOneJob(), kYieldFor + 3 * kCommit);
  for (int job = 0; job < 5; ++job) EXPECT_LT(workers.TimeOneJob(), 2 * kCommit);
}

TEST(Shares, TwoProxiesDrainABacklogAboutAsFastAsOne) {
  auto time_to_drain = [](const std::vector<size_t>& places) {
    Workers workers(1, {{}, {}}, places);
    const Duration began = workers.cluster.loop.Now();
    for (int job = 0; job < 800; ++job) workers.Push(workers.cluster.proxies[0]);
    EXPECT_TRUE(workers.cluster.loop.RunUntil([&] { return workers.total() == 800; },
                                              std::chrono::seconds(5)));
    return workers.cluster.loop.Now() - began;
  };
  EXPECT_LT(time_to_drain({0, 1, 0, 1, 0, 1, 0, 1}),
            time_to_drain(std::vector<size_t>(8, 0)) + 2 * kYieldFor);
}

}  // namespace
}  // namespace kdb::blocking::random_test
