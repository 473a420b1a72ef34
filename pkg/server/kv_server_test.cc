// A whole kv server over loopback, on an engine in memory.
#include "pkg/server/kv_server.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "pkg/base/damage.h"
#include "pkg/base/random.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/server/catalog_cache.h"
#include "pkg/testing/engine/forwarding_engine.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/temporary_directory.h"
#include "proto/meta.grpc.pb.h"

namespace kdb::server {
namespace {

using ::testing::HasSubstr;

constexpr std::chrono::milliseconds kClientPatience{60'000};
constexpr char kNobody[] = "127.0.0.1:1";

// Its scans end at once, with damage.
class DamagedScans final : public storage::Snapshot {
 public:
  explicit DamagedScans(std::unique_ptr<storage::Snapshot> of) : of_(std::move(of)) {}

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return of_->Get(key, value);
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override {
    return of_->NewIterator(lower, upper);
  }
  std::unique_ptr<storage::Iterator> NewScan(std::string_view, std::string_view) const override {
    return std::make_unique<Failed>();
  }

 private:
  struct Failed final : storage::Iterator {
    bool Valid() const override { return false; }
    void SeekToFirst() override {}
    void SeekToLast() override {}
    void Seek(std::string_view) override {}
    void SeekForPrev(std::string_view) override {}
    void Next() override {}
    void Prev() override {}
    std::string_view key() const override { return {}; }
    std::string_view value() const override { return {}; }
    absl::Status status() const override { return DamageError("a wrong checksum"); }
  };

  const std::unique_ptr<storage::Snapshot> of_;
};

// Its disk is full as long as *full.
class FullEngine final : public storage::ForwardingEngine {
 public:
  FullEngine(std::unique_ptr<storage::Engine> engine, const std::atomic<bool>& full, bool damaged)
      : ForwardingEngine(*engine), engine_(std::move(engine)), full_(full), damaged_(damaged) {}

  absl::Status Write(storage::WriteBatch& batch) override {
    return full_ ? absl::ResourceExhaustedError("no space") : engine_->Write(batch);
  }
  std::unique_ptr<storage::Snapshot> NewSnapshot() const override {
    if (!damaged_) return engine_->NewSnapshot();
    return std::make_unique<DamagedScans>(engine_->NewSnapshot());
  }

 private:
  const std::unique_ptr<storage::Engine> engine_;
  const std::atomic<bool>& full_;
  const bool damaged_;
};

// Knows one catalog.
class FakeMeta final : public metapb::Meta::Service {
 public:
  explicit FakeMeta(catalog::Catalog catalog) : catalog_(std::move(catalog)) {
    int port = 0;
    grpc::ServerBuilder builder;
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
    builder.RegisterService(this);
    server_ = builder.BuildAndStart();
    address_ = fmt::format("127.0.0.1:{}", port);
  }
  const std::string& address() const { return address_; }

  grpc::Status Watch(grpc::ServerContext*, const metapb::WatchRequest*,
                     grpc::ServerWriter<metapb::WatchReply>* writer) override {
    metapb::WatchReply reply;
    *reply.mutable_catalog() = catalog_;
    writer->Write(reply);
    return grpc::Status::OK;
  }

 private:
  const catalog::Catalog catalog_;
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

class KvServerTest : public ::testing::Test {
 protected:
  KvServerTest() { Start(kNobody); }

  KvOptions Options(const std::vector<std::string>& meta_seeds) const {
    KvOptions options;
    options.member.data_dir = dir_ / "kv";
    options.listen.address = options.admin_listen = "127.0.0.1:0";
    options.meta_seeds = meta_seeds;
    return options;
  }
  // Anew, if it ran.
  void Start(const std::string& meta) {
    server_.reset();
    auto server = KvServer::Start(Options({meta}), env_);
    EXPECT_TRUE(server.ok()) << server.status();
    server_ = *std::move(server);
    address_ = fmt::format("127.0.0.1:{}", server_->port());
  }

  // The only member of group 1.
  void Bear() {
    catalog::BirthCertificate birth;
    birth.set_cluster_id("c1");
    birth.set_gid(1);
    for (uint64_t seed : {1, 2}) birth.add_hash_seed(seed);
    catalog::Member& member = *birth.add_members();
    member.set_id(1);
    member.set_address(address_);
    member.set_uuid(admin_.Identify({address_}, kClientPatience)[0]->uuid());
    const auto born = admin_.AcceptBirth({address_}, birth, kClientPatience);
    ASSERT_TRUE(born[0].ok()) << born[0].status();
  }
  absl::Status OwnSlots() {
    shardpb::OwnSlotsRequest request;
    request.set_cluster_id("c1");
    request.set_gid(1);
    request.set_epoch(1);
    request.set_assignment(1);
    request.add_slots(0);
    std::string hint;
    return admin_.OwnSlots(address_, request, kClientPatience, &hint);
  }
  absl::Status RemoveMember() {
    memberpb::ChangeMembersRequest request;
    request.set_cluster_id("c1");
    request.set_gid(1);
    request.mutable_remove()->set_id(1);
    memberpb::ChangeMembersReply reply;
    std::string hint;
    return admin_.ChangeMembers(address_, request, kClientPatience, &reply, &hint);
  }

  testing::TemporaryDirectory dir_;
  std::unique_ptr<FileSystem> fs_ = NewPosixFileSystem();
  SystemClock clock_;
  obs::Registry metrics_;
  std::atomic<bool> full_ = false;
  std::atomic<bool> damaged_ = false;
  const member::Environment env_{.fs = *fs_,
                                 .clock = clock_,
                                 .metrics = metrics_,
                                 .logger = obs::NullLogger(),
                                 .open_engine =
                                     [this](const std::string&) {
                                       return std::make_unique<FullEngine>(
                                           storage::NewMemoryEngine(), full_, damaged_);
                                     },
                                 .on_fatal = [](const absl::Status& why) { ADD_FAILURE() << why; },
                                 .seed = SystemSeed()};
  rpc::AdminClient admin_;
  std::unique_ptr<KvServer> server_;
  std::string address_;
};

// A read point is not reached before the disk has room again.
TEST_F(KvServerTest, EndsWhileCallsWaitForItsMember) {
  Bear();
  while (!OwnSlots().ok()) std::this_thread::yield();
  full_ = true;
  std::atomic<bool> all_wait = false;
  std::vector<std::thread> calls;
  // The entry that is not applied. Nobody answers it if the one before met the full disk.
  calls.emplace_back([&] { OwnSlots().IgnoreError(); });
  for (size_t i = 0; i <= member::MemberKeeper::kMaxCalls; ++i) {
    calls.emplace_back([&] {
      while (!all_wait) {
        if (absl::IsResourceExhausted(RemoveMember())) all_wait = true;
      }
    });
  }
  while (!all_wait) std::this_thread::yield();  // one more was refused
  server_.reset();
  for (std::thread& call : calls) call.join();
}

TEST_F(KvServerTest, ABirthMakesItReady) {
  EXPECT_THAT(server_->Ready().ToString(),
              HasSubstr("passive: this server has no birth certificate"));
  EXPECT_TRUE(server_->Started().ok());
  Bear();
  while (!server_->Ready().ok()) std::this_thread::yield();
  EXPECT_TRUE(server_->Started().ok());
}

TEST_F(KvServerTest, DamageMetWhileACacheFillsMeansQuarantine) {
  damaged_ = true;
  Bear();
  while (server_->Ready().ToString().find("filling a cache: a wrong checksum") ==
         std::string::npos) {
    std::this_thread::yield();
  }
  EXPECT_THAT(server_->Ready().ToString(), HasSubstr("quarantine"));
}

TEST_F(KvServerTest, DoesNotStartWithoutMetaServers) {
  EXPECT_TRUE(absl::IsInvalidArgument(KvServer::Start(Options({}), env_).status()));
}

TEST_F(KvServerTest, AsksTheMetaServersThatItHeardOfBefore) {
  catalog::Catalog catalog;
  catalog.set_cluster_id("c1");
  catalog.set_version(9);
  const FakeMeta meta(catalog);
  catalog.set_version(8);
  catalog.mutable_meta()->add_members()->set_address(meta.address());
  server_.reset();
  CatalogCache(*fs_, datadir::Paths{dir_ / "kv"}.catalog(), obs::NullLogger()).Update(catalog);
  Start(kNobody);  // those were replaced
  while (admin_.Query(address_, kClientPatience)->version() != 9) std::this_thread::yield();
}

}  // namespace
}  // namespace kdb::server
