#include "pkg/rpc/catalog_watcher.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <latch>
#include <mutex>
#include <sstream>

#include "pkg/net/fixture_test.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/generation.h"
#include "pkg/rpc/grpc_gossip.h"
#include "proto/shard.grpc.pb.h"

namespace kdb::rpc {
namespace {

constexpr std::chrono::seconds kWatchPatience{60};

// Sends its catalog to whom it is new, as meta does. With `restarts` every stream ends then, and
// the next one finds a newer catalog; without, streams last as long as the server.
class WatchedMeta final : public metapb::Meta::Service {
 public:
  WatchedMeta(std::string cluster_id, uint64_t version, bool restarts)
      : cluster_id_(std::move(cluster_id)), version_(version), restarts_(restarts) {
    grpc::ServerBuilder builder;
    builder.RegisterService(this);
    int port = 0;
    server_ = *StartServer(builder, "127.0.0.1:0", &port);
    address_ = "127.0.0.1:" + std::to_string(port);
  }
  ~WatchedMeta() override {
    end_.count_down();
    server_->Shutdown();
  }
  const std::string& address() const { return address_; }

  grpc::Status Watch(grpc::ServerContext*, const metapb::WatchRequest* request,
                     grpc::ServerWriter<metapb::WatchReply>* writer) override {
    metapb::WatchReply reply;
    reply.mutable_catalog()->set_cluster_id(cluster_id_);
    reply.mutable_catalog()->set_version(restarts_ ? version_++ : version_.load());
    if (reply.catalog().version() > request->version()) writer->Write(reply);
    if (!restarts_) end_.wait();
    return grpc::Status::OK;
  }

 private:
  const std::string cluster_id_;
  std::atomic<uint64_t> version_;
  const bool restarts_;
  std::latch end_{1};
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

TEST(CatalogWatcherTest, LeavesAServerThatIsAnotherClustersByNow) {
  for (uint64_t version : {1, 1000}) {  // older and newer than that of this cluster
    WatchedMeta own("c1", 10, /*restarts=*/true), foreign("c2", version, /*restarts=*/false);
    CatalogWatcherOptions options;
    options.meta_seeds = {own.address(), foreign.address()};
    options.cluster_id = "c1";
    std::promise<void> went_on;
    auto take = [&](const catalog::Catalog& catalog) {
      EXPECT_EQ(catalog.cluster_id(), "c1");
      if (catalog.version() == 11) went_on.set_value();
    };
    CatalogWatcher watcher(options, take, obs::NullLogger(), Random(1));
    EXPECT_EQ(went_on.get_future().wait_for(kWatchPatience), std::future_status::ready);
  }
}

// A server that only gossips. It knows of a recovery from Recover on.
class WitnessOfRecovery {
 public:
  WitnessOfRecovery() {
    grpc::ServerBuilder builder;
    builder.RegisterService(&gossip_.service());
    server_ = *StartServer(builder, "127.0.0.1:0", &port_);
  }
  std::string address() const { return net::OnLoopback(port_); }
  void Recover() { recovered_ = true; }

 private:
  Knowledge Know() const {
    if (!recovered_) return {};
    auto catalog = std::make_shared<catalog::Catalog>();
    catalog->set_cluster_id("c1");
    catalog->set_version(kVersionsPerGeneration);
    return {.catalog = catalog, .uuid = "witness"};
  }

  std::atomic<bool> recovered_ = false;
  GrpcGossip gossip_{{.knowledge = [this] { return Know(); }, .on_catalog = [](const auto&) {}},
                     {},
                     obs::NullLogger()};
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

TEST(CatalogWatcherTest, NeverStartsWithTheOldMetaGroupsCatalogIfASeedKnowsBetter) {
  WatchedMeta old("c1", 10, /*restarts=*/false);
  WitnessOfRecovery kv;
  kv.Recover();
  std::promise<uint64_t> first;
  std::once_flag once;
  CatalogWatcher watcher(
      {.meta_seeds = {old.address()},
       .kv_seeds = {kv.address()},
       .cluster_id = "",
       .survey = kWatchPatience},
      [&](const catalog::Catalog& catalog) {
        std::call_once(once, [&] { first.set_value(catalog.version()); });
      },
      obs::NullLogger(), Random(1));
  EXPECT_EQ(first.get_future().get(), kVersionsPerGeneration);
}

TEST(CatalogWatcherTest, LeavesAnOldMetaGroupThatStillAnswers) {
  WatchedMeta old("c1", 10, /*restarts=*/false);
  WitnessOfRecovery kv;
  std::promise<void> left;
  const auto take = [&](const catalog::Catalog& catalog) {
    GenerationOf(catalog) == 0 ? kv.Recover() : left.set_value();
  };
  CatalogWatcher watcher(
      {.meta_seeds = {old.address()}, .kv_seeds = {kv.address()}, .cluster_id = ""}, take,
      obs::NullLogger(), Random(1));
  EXPECT_EQ(left.get_future().wait_for(kWatchPatience), std::future_status::ready);
}

TEST(CatalogWatcherTest, DoesNotStayAtAServerFromBeforeAKnownRecovery) {
  WatchedMeta old("c1", 10, /*restarts=*/false);
  WatchedMeta recovered("c1", kVersionsPerGeneration, /*restarts=*/true);
  std::promise<void> went_on;
  const auto take = [&](const catalog::Catalog& catalog) {
    EXPECT_EQ(GenerationOf(catalog), 1u);
    if (catalog.version() == kVersionsPerGeneration + 1) went_on.set_value();
  };
  CatalogWatcher watcher({.meta_seeds = {old.address(), recovered.address()},
                          .kv_seeds = {},
                          .cluster_id = "c1",
                          .generation = 1,
                          .gossips = false},
                         take, obs::NullLogger(), Random(1));
  EXPECT_EQ(went_on.get_future().wait_for(kWatchPatience), std::future_status::ready);
}

// A meta server that is bootstrapped while somebody watches.
class LateMeta final : public metapb::Meta::Service {
 public:
  grpc::Status Watch(grpc::ServerContext*, const metapb::WatchRequest*,
                     grpc::ServerWriter<metapb::WatchReply>* writer) override {
    if (watches_++ == 0) return {grpc::StatusCode::UNAVAILABLE, "not bootstrapped"};
    metapb::WatchReply reply;
    reply.mutable_catalog()->set_version(1);
    writer->Write(reply);
    return grpc::Status::OK;
  }

 private:
  std::atomic<int> watches_ = 0;
};

TEST(CatalogWatcherTest, AsksForTheFirstCatalogAgainSoon) {
  LateMeta meta;
  grpc::ServerBuilder builder;
  builder.RegisterService(&meta);
  int port = 0;
  const std::unique_ptr<grpc::Server> server = *StartServer(builder, "127.0.0.1:0", &port);
  CatalogWatcherOptions options;
  options.meta_seeds = {net::OnLoopback(port)};
  options.min_backoff = options.max_backoff = std::chrono::hours(1);
  std::promise<void> given;
  std::once_flag once;
  CatalogWatcher watcher(
      options, [&](const catalog::Catalog&) { std::call_once(once, [&] { given.set_value(); }); },
      obs::NullLogger(), Random(1));
  EXPECT_EQ(given.get_future().wait_for(kWatchPatience), std::future_status::ready);
}

// Sends version 1 and a damaged difference to version 2. The next stream gets version 3.
class DamagingMeta final : public metapb::Meta::Service {
 public:
  grpc::Status Watch(grpc::ServerContext*, const metapb::WatchRequest* request,
                     grpc::ServerWriter<metapb::WatchReply>* writer) override {
    const int watch = watches_++;
    if (watch == 0) {
      writer->Write(PackCatalog(Version(1), {}));
      metapb::WatchReply damaged = PackCatalog(Version(2), Version(1));
      damaged.mutable_packed()->set_checksum(1);
      writer->Write(damaged);
      writer->Write(PackCatalog(Version(3), Version(2)));
      second_watch_.wait();  // only the watcher can end this stream
    } else if (watch == 1) {
      second_watch_.count_down();
      EXPECT_TRUE(request->packed());
      EXPECT_EQ(request->base(), 0u);
      writer->Write(PackCatalog(Version(3), {}));
    }
    return grpc::Status::OK;
  }

 private:
  static SerializedCatalog Version(uint64_t version) {
    catalog::Catalog catalog;
    catalog.set_version(version);
    return SerializedCatalog::Of(catalog);
  }

  std::atomic<int> watches_ = 0;
  std::latch second_watch_{1};
};

TEST(CatalogWatcherTest, AsksForTheWholeCatalogAfterADamagedDifference) {
  DamagingMeta meta;
  grpc::ServerBuilder builder;
  builder.RegisterService(&meta);
  int port = 0;
  const std::unique_ptr<grpc::Server> server = *StartServer(builder, "127.0.0.1:0", &port);
  CatalogWatcherOptions options;
  options.meta_seeds = {net::OnLoopback(port)};
  options.warn_after = std::chrono::hours(1);
  std::ostringstream log;
  std::vector<uint64_t> versions;
  std::promise<void> recovered;
  {
    auto take = [&](const catalog::Catalog& catalog) {
      versions.push_back(catalog.version());
      if (catalog.version() == 3) recovered.set_value();
    };
    CatalogWatcher watcher(options, take, obs::StreamLogger(log), Random(1));
    EXPECT_EQ(recovered.get_future().wait_for(kWatchPatience), std::future_status::ready);
  }
  EXPECT_EQ(versions, (std::vector<uint64_t>{1, 3}));
  EXPECT_EQ(log.str(), "warning: cannot read the catalog from " + options.meta_seeds[0] +
                           ": its checksum is wrong; asking for all of it again\n");
}

// A kv server that has a catalog.
class FakeKv final : public shardpb::Admin::Service {
 public:
  explicit FakeKv(uint64_t version = 1) : version_(version) {
    grpc::ServerBuilder builder;
    builder.RegisterService(this);
    int port = 0;
    server_ = *StartServer(builder, "127.0.0.1:0", &port);
    address_ = net::OnLoopback(port);
  }
  const std::string& address() const { return address_; }

  grpc::Status Query(grpc::ServerContext*, const shardpb::QueryRequest*,
                     shardpb::QueryReply* reply) override {
    reply->mutable_catalog()->set_version(version_);
    return grpc::Status::OK;
  }

 private:
  const uint64_t version_;
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

TEST(CatalogWatcherTest, AsksEachKvServerOfTheCatalogWhileMetaIsSilent) {
  FakeKv stale(1), current(3);
  net::RawSocket closed;
  const std::string silent = net::OnLoopback(closed.Listen());
  closed.Close();
  catalog::Catalog first;
  first.set_version(2);
  for (const std::string& address : {silent, stale.address(), current.address()}) {
    first.add_groups()->add_members()->set_address(address);
  }
  std::promise<void> updated;
  const auto take = [&](const catalog::Catalog& catalog) {
    if (catalog.version() == 3) updated.set_value();
  };
  CatalogWatcher watcher({.meta_seeds = {silent}, .kv_seeds = {}, .cluster_id = ""}, take,
                         obs::NullLogger(), Random(1));
  watcher.Offer(first);
  EXPECT_EQ(updated.get_future().wait_for(kWatchPatience), std::future_status::ready);
}

TEST(CatalogWatcherTest, LogsWhyMetaDoesNotAnswer) {
  FakeKv kv;
  net::RawSocket closed;
  CatalogWatcherOptions options;
  options.meta_seeds = {net::OnLoopback(closed.Listen())};
  options.kv_seeds = {kv.address()};
  options.warn_after = {};
  closed.Close();
  std::ostringstream log;
  std::promise<void> given;
  {
    CatalogWatcher watcher(
        options, [&](const catalog::Catalog&) { given.set_value(); }, obs::StreamLogger(log),
        Random(1));
    EXPECT_EQ(given.get_future().wait_for(kWatchPatience), std::future_status::ready);
  }
  EXPECT_EQ(log.str(), "warning: cannot get the newest catalog: cannot connect to " +
                           options.meta_seeds[0] + ": Connection refused\n");
}

}  // namespace
}  // namespace kdb::rpc
