// Watch, as proxies and kv servers use it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

#include "pkg/meta/test_cluster_test.h"
#include "pkg/rpc/catalog_watcher.h"
#include "pkg/rpc/channel.h"

namespace kdb::meta {
namespace {

using ::testing::HasSubstr;

// What a watcher was given. Thread-safe.
class Seen {
 public:
  rpc::CatalogWatcher::OnCatalog Sink() {
    return [this](const catalog::Catalog& catalog) {
      MutexLock lock(mu_);
      if (!catalogs_.empty()) {
        EXPECT_GT(catalog.version(), catalogs_.back().version());
      }
      catalogs_.push_back(catalog);
    };
  }
  uint64_t version() {
    MutexLock lock(mu_);
    return catalogs_.empty() ? 0 : catalogs_.back().version();
  }
  size_t count() {
    MutexLock lock(mu_);
    return catalogs_.size();
  }

 private:
  Mutex mu_;
  std::vector<catalog::Catalog> catalogs_ ABSL_GUARDED_BY(mu_);
};

// The call without the watcher around it.
class RawWatch {
 public:
  explicit RawWatch(const std::string& address)
      : stub_(metapb::Meta::NewStub(rpc::NewChannel(address, "test"))),
        stream_(stub_->Watch(&context_, {})) {}
  metapb::Meta::Stub& stub() { return *stub_; }
  bool Read() { return stream_->Read(&reply_); }
  uint64_t version() const { return reply_.catalog().version(); }
  absl::Status Finish() { return rpc::FromGrpc(stream_->Finish()); }

 private:
  const std::unique_ptr<metapb::Meta::Stub> stub_;
  grpc::ClientContext context_;
  const std::unique_ptr<grpc::ClientReader<metapb::WatchReply>> stream_;
  metapb::WatchReply reply_;
};

rpc::CatalogWatcherOptions MetaSeeds(const TestCluster& cluster) {
  rpc::CatalogWatcherOptions options;
  options.meta_seeds = cluster.addresses();
  options.min_backoff = std::chrono::milliseconds(10);
  options.max_backoff = std::chrono::milliseconds(100);
  return options;
}

TEST(WatchTest, GivesThePresentCatalogThenEveryChange) {
  TestCluster cluster(3);
  Seen seen;
  // Before the cluster is born: it waits.
  rpc::CatalogWatcher watcher(MetaSeeds(cluster), seen.Sink(), obs::NullLogger(), Random(1));
  cluster.Bootstrap();
  Eventually("the first catalog", [&] { return seen.version() == cluster.Catalog().version(); });
  auto kvs = FakeKvs(1);
  ASSERT_EQ(cluster.client().Register(1, AddressesOf(kvs), kPatience), absl::OkStatus());
  Eventually("the group", [&] { return seen.version() == cluster.Catalog().version(); });
  EXPECT_GE(seen.count(), 2u);
}

TEST(WatchTest, GoesOnAtAnotherServer) {
  TestCluster cluster(3);
  cluster.Bootstrap();
  Seen seen;
  rpc::CatalogWatcher watcher(MetaSeeds(cluster), seen.Sink(), obs::NullLogger(), Random(1));
  Eventually("the first catalog", [&] { return seen.version() > 0; });
  auto kvs = FakeKvs(3);
  for (uint64_t i = 0; i < 3; ++i) {
    cluster.process(i).Stop();
    ASSERT_EQ(cluster.client().Register(i + 1, {kvs[i]->address()}, kPatience), absl::OkStatus());
    Eventually("the group", [&] { return seen.version() == cluster.Catalog().version(); });
    cluster.process(i).Start();
  }
}

TEST(WatchTest, LeavesAServerWithoutAMember) {
  TestCluster cluster(3);
  cluster.Bootstrap();
  cluster.process(0).Wipe();
  rpc::CatalogWatcherOptions options = MetaSeeds(cluster);
  for (size_t i = 0; i < cluster.size(); ++i) {
    Seen seen;
    rpc::CatalogWatcher watcher(options, seen.Sink(), obs::NullLogger(), Random(1));
    Eventually("the catalog", [&] { return seen.version() > 0; });
    std::rotate(options.meta_seeds.begin(), options.meta_seeds.begin() + 1,
                options.meta_seeds.end());
  }
}

TEST(WatchTest, LeavesAServerThatFollowsNobody) {
  TestCluster cluster(3);
  cluster.Bootstrap();
  RawWatch watch(cluster.addresses()[0]);
  ASSERT_TRUE(watch.Read());
  cluster.process(1).Stop();
  cluster.process(2).Stop();
  while (watch.Read()) continue;
  const absl::Status ended = watch.Finish();
  EXPECT_TRUE(absl::IsUnavailable(ended)) << ended;
  // One that asks here first is given what there is.
  RawWatch later(cluster.addresses()[0]);
  EXPECT_TRUE(later.Read());
  EXPECT_FALSE(later.Read());
}

TEST(WatchTest, QuarantineEndsWatchesAndQueriesWithItsReason) {
  TestCluster cluster(3);
  cluster.Bootstrap();
  MetaProcess& damaged = cluster.process((cluster.Leader() + 1) % 3);
  Eventually("its member", [&] { return damaged.server().Ready().ok(); });
  RawWatch watch(damaged.address());
  ASSERT_TRUE(watch.Read());
  damaged.Damage();
  auto kvs = FakeKvs(1);
  ASSERT_EQ(cluster.client().Register(1, AddressesOf(kvs), kPatience), absl::OkStatus());
  while (watch.Read()) continue;
  // Not DATA_LOSS: clients are to ask another server.
  const absl::Status ended = watch.Finish();
  EXPECT_TRUE(absl::IsUnavailable(ended)) << ended;
  EXPECT_THAT(std::string(ended.message()),
              HasSubstr(": a bad block. This replica does not serve"));
  grpc::ClientContext query;
  metapb::QueryReply catalog;
  EXPECT_EQ(rpc::FromGrpc(watch.stub().Query(&query, {}, &catalog)), ended);
}

TEST(WatchTest, AsksKvServersWhileMetaIsDown) {
  FakeKv kv;
  catalog::Catalog cached;
  cached.set_cluster_id("c1");
  cached.set_version(9);
  kv.SetCatalog(cached);
  rpc::CatalogWatcherOptions options;
  options.meta_seeds = {"127.0.0.1:1"};
  options.kv_seeds = {"127.0.0.1:2", kv.address()};
  Seen seen;
  rpc::CatalogWatcher watcher(options, seen.Sink(), obs::NullLogger(), Random(1));
  Eventually("the cached catalog", [&] { return seen.version() == 9; });
}

TEST(WatchTest, RefusesTheCatalogOfAnotherCluster) {
  FakeKv foreign, own;
  catalog::Catalog cached;
  cached.set_cluster_id("c2");
  cached.set_version(11);
  foreign.SetCatalog(cached);
  cached.set_cluster_id("c1");
  cached.set_version(10);
  own.SetCatalog(cached);
  rpc::CatalogWatcherOptions options;
  options.kv_seeds = {foreign.address(), own.address()};
  options.cluster_id = "c1";
  Seen seen;
  rpc::CatalogWatcher watcher(options, seen.Sink(), obs::NullLogger(), Random(1));
  Eventually("the own catalog", [&] { return seen.version() == 10; });
  EXPECT_EQ(seen.count(), 1u);
}

TEST(WatchTest, ASlowWatcherSkipsVersions) {
  TestCluster cluster(1);
  cluster.Bootstrap();
  RawWatch watch(cluster.addresses()[0]);
  ASSERT_TRUE(watch.Read());
  auto kvs = FakeKvs(1);
  for (uint64_t gid = 1; gid <= 20; ++gid) {
    ASSERT_EQ(cluster.client().Register(gid, AddressesOf(kvs), kPatience), absl::OkStatus());
    ASSERT_EQ(cluster.client().Leave(gid, kPatience), absl::OkStatus());
  }
  const uint64_t last = cluster.Catalog().version();
  uint64_t version = watch.version();
  while (version < last) {
    ASSERT_TRUE(watch.Read());
    EXPECT_GT(watch.version(), version);
    version = watch.version();
  }
  EXPECT_EQ(version, last);
  // Stopping the server ends the stream.
  cluster.process(0).Stop();
  EXPECT_FALSE(watch.Read());
}

}  // namespace
}  // namespace kdb::meta
