// A whole kv server over loopback, on an engine in memory.
#include "pkg/server/kv_server.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <thread>

#include "pkg/base/damage.h"
#include "pkg/base/random.h"
#include "pkg/net/bytes_field.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/server/catalog_cache.h"
#include "pkg/server/command_stream_peer_test.h"
#include "pkg/shard/slot.h"
#include "pkg/testing/engine/forwarding_engine.h"
#include "pkg/testing/engine/memory_engine.h"
#include "pkg/testing/temporary_directory.h"
#include "pkg/wire/batch.h"
#include "proto/gossip.grpc.pb.h"
#include "proto/meta.grpc.pb.h"
#include "proto/rescue.grpc.pb.h"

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
    // The disk of this machine may be nearly full.
    options.member.raft.disk = {.warn_percent = 100, .full_percent = 100};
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

  // Makes it the only member of group 1.
  void Bear() { ASSERT_EQ(OfferBirth(), absl::OkStatus()); }
  absl::Status OfferBirth() {
    catalog::BirthCertificate birth;
    birth.set_cluster_id("c1");
    birth.set_gid(1);
    for (uint64_t seed : {1, 2}) birth.add_hash_seed(seed);
    catalog::Member& member = *birth.add_members();
    member.set_id(1);
    member.set_address(address_);
    member.set_uuid(admin_.Identify({address_}, kClientPatience)[0]->uuid());
    return admin_.AcceptBirth({address_}, birth, kClientPatience)[0].status();
  }
  std::shared_ptr<grpc::Channel> Dial(const std::string& as = "") const {
    grpc::ChannelArguments arguments;
    if (!as.empty()) arguments.SetString(GRPC_ARG_DEFAULT_AUTHORITY, as);
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    return grpc::CreateCustomChannel(address_, grpc::InsecureChannelCredentials(), arguments);
  }
  rescuepb::ServerState Inspect() const {
    grpc::ClientContext context;
    rescuepb::ServerState state;
    EXPECT_TRUE(rescuepb::Copies::NewStub(Dial())->Inspect(&context, {}, &state).ok());
    return state;
  }
  absl::StatusOr<rescuepb::ServerState> Fence(const std::string& cluster_id, uint64_t gid) const {
    rescuepb::FenceRequest request;
    request.set_cluster_id(cluster_id);
    request.set_gid(gid);
    grpc::ClientContext context;
    rescuepb::ServerState state;
    const grpc::Status status = rescuepb::Copies::NewStub(Dial())->Fence(&context, request, &state);
    if (!status.ok()) return rpc::FromGrpc(status);
    return state;
  }
  // Returns the index of a new checkpoint.
  uint64_t OpenCheckpoint() const {
    backuppb::OpenCheckpointRequest request;
    request.mutable_to()->set_cluster_id("c1");
    request.mutable_to()->set_gid(1);
    grpc::ClientContext context;
    backuppb::OpenCheckpointReply reply;
    const grpc::Status status =
        backuppb::Source::NewStub(Dial())->OpenCheckpoint(&context, request, &reply);
    EXPECT_TRUE(status.ok()) << status.error_message();
    return reply.manifest().meta().index();
  }
  shardpb::StatusReply Status() const {
    grpc::ClientContext context;
    shardpb::StatusReply reply;
    EXPECT_TRUE(shardpb::Admin::NewStub(Dial())->Status(&context, {}, &reply).ok());
    return reply;
  }
  static catalog::Catalog AbandoningCatalog() {
    catalog::Catalog catalog;
    catalog.set_cluster_id("c1");
    catalog.set_version(9);
    catalog.add_abandoned(1);
    return catalog;
  }
  void RestartWithCached(const catalog::Catalog& catalog) {
    server_.reset();
    CatalogCache(*fs_, datadir::Paths{dir_ / "kv"}.catalog(), obs::NullLogger()).Update(catalog);
    Start(kNobody);
  }
  absl::Status QueryAsProxy() const {
    grpc::ClientContext context;
    shardpb::QueryReply reply;
    return rpc::FromGrpc(shardpb::Admin::NewStub(Dial())->Query(&context, {}, &reply));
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
                                           storage::NewMemoryEngine(fs_.get()), full_, damaged_);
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
              HasSubstr("passive: this server has no membership record"));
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
  RestartWithCached(catalog);  // its seeds were replaced
  while (admin_.Query(address_, kClientPatience)->version() != 9) std::this_thread::yield();
}

TEST_F(KvServerTest, APassiveServerGivesItsCatalogOnlyToARecovery) {
  RestartWithCached(AbandoningCatalog());
  EXPECT_THAT(QueryAsProxy().ToString(), HasSubstr("passive"));
  EXPECT_EQ(admin_.Query(address_, kClientPatience)->version(), 9U);
}

TEST_F(KvServerTest, UsesItsCatalogOnlyOnceItIsReachedAtItsMembersAddress) {
  Bear();
  const std::string registered = address_;
  catalog::Catalog catalog;
  catalog.set_cluster_id("c1");
  catalog.set_version(9);
  const FakeMeta meta(catalog);
  catalog.set_version(8);
  catalog.mutable_meta()->add_members()->set_address(meta.address());
  while (address_ == registered) RestartWithCached(catalog);
  while (QueryAsProxy().ToString().find("does not lead to") == std::string::npos) {
    std::this_thread::yield();
  }
  EXPECT_EQ(Status().unproven_address(), registered);
  EXPECT_EQ(admin_.Query(address_, kClientPatience)->version(), 8U);

  // A load balancer at the registered address forwards this call.
  grpc::ClientContext context;
  gossippb::View view;
  ASSERT_TRUE(gossippb::Gossip::NewStub(Dial(registered))->Ask(&context, {}, &view).ok());
  while (admin_.Query(address_, kClientPatience)->version() != 9) std::this_thread::yield();
  EXPECT_EQ(QueryAsProxy(), absl::OkStatus());
}

TEST_F(KvServerTest, AFencedLeaderServesOnlyItsCopyAndSaysWhy) {
  Bear();
  while (!OwnSlots().ok()) std::this_thread::yield();
  const rescuepb::ServerState state = Fence("c1", 1).value();
  EXPECT_TRUE(state.fenced() && state.running() && !state.leads()) << state.DebugString();
  EXPECT_GT(state.whole_until_ms(), 0);
  EXPECT_EQ(metrics_.AddGauge("kdb_abandoned", "").Value(), 1);
  for (int start = 0; start < 2; ++start) {
    EXPECT_EQ(Fence("c1", 1)->last_index(), state.last_index());
    EXPECT_FALSE(OwnSlots().ok());
    EXPECT_THAT(OpenCheckpoint(),
                ::testing::AllOf(::testing::Gt(0), ::testing::Le(state.last_index())));
    EXPECT_EQ(Status().role(), "abandoned");
    EXPECT_THAT(Status().trouble(), HasSubstr("delete " + dir_ / "kv"));
    EXPECT_THAT(server_->Ready().ToString(), HasSubstr("(kdbctl rescue) has abandoned"));
    EXPECT_TRUE(server_->Started().ok());
    Start(kNobody);
  }
}

TEST_F(KvServerTest, AFenceForAnotherServerChangesNothing) {
  EXPECT_TRUE(absl::IsUnavailable(Fence("c1", 1).status()));
  EXPECT_EQ(Inspect().cluster_id(), "");
  Bear();
  EXPECT_TRUE(absl::IsUnavailable(Fence("c2", 1).status()));
  EXPECT_TRUE(absl::IsUnavailable(Fence("c1", 2).status()));
  EXPECT_FALSE(Inspect().fenced());
}

TEST_F(KvServerTest, ACatalogOfMetaFencesIt) {
  Bear();
  const FakeMeta meta(AbandoningCatalog());
  Start(meta.address());
  while (!Inspect().fenced()) std::this_thread::yield();
  EXPECT_FALSE(OwnSlots().ok());
}

TEST_F(KvServerTest, ACachedCatalogFencesItBeforeItStarts) {
  Bear();
  RestartWithCached(AbandoningCatalog());
  EXPECT_TRUE(Inspect().fenced());
}

TEST_F(KvServerTest, AQuarantinedMemberIsFencedToo) {
  damaged_ = true;
  Bear();
  while (!Inspect().quarantined()) std::this_thread::yield();
  const rescuepb::ServerState state = Fence("c1", 1).value();
  EXPECT_TRUE(state.fenced() && !state.running()) << state.DebugString();
  EXPECT_EQ(Status().trouble_code(), shardpb::StatusReply::QUARANTINED);
}

TEST_F(KvServerTest, APassiveServerRefusesAnAbandonedGroup) {
  RestartWithCached(AbandoningCatalog());
  EXPECT_THAT(OfferBirth().ToString(), HasSubstr("recovery has abandoned group 1"));
  EXPECT_EQ(Status().role(), "passive");
}

class KvServerStreamTest : public KvServerTest {
 protected:
  using Request = shardpb::CommandsRequest;
  // Only a server that never gets ready reaches this limit.
  static constexpr std::chrono::minutes kStartPatience{2};

  KvServerStreamTest() {
    Bear();
    const auto deadline = std::chrono::steady_clock::now() + kStartPatience;
    while (!OwnSlots().ok() && std::chrono::steady_clock::now() < deadline) {
      std::this_thread::yield();
    }
    EXPECT_TRUE(OwnSlots().ok());
    for (int i = 0; shard::SlotOf(key_) != 0; ++i) key_ = std::to_string(i);
  }

  std::string Batch(const wire::BatchHeader& header, wire::CommandArgs args) const {
    wire::Op op;
    op.slots = {shard::SlotOf(key_)};
    op.commands = {std::move(args)};
    wire::BatchBuilder builder;
    builder.AddOp(op);
    return builder.Finish(header);
  }
  static std::string WriteFrame(const std::string& batch) {
    return net::ToFieldFrameFront(Request::kWriteBatchFieldNumber, batch) + batch;
  }
  // The server refuses until its clock has started.
  static uint64_t OpenSession(CommandStreamPeer& proxy) {
    Request request;
    request.mutable_open_session()->set_request_id(1);
    const auto deadline = std::chrono::steady_clock::now() + kStartPatience;
    while (std::chrono::steady_clock::now() < deadline) {
      proxy.Send(request);
      const shardpb::CommandsReply reply = proxy.Receive();
      const uint64_t session = reply.session_opened().session();
      if (session != 0 || !reply.has_session_opened()) return session;
    }
    ADD_FAILURE() << "the server has refused every session";
    return 0;
  }
  static std::string OnlyReply(std::string_view batch_reply) {
    return std::string(wire::DecodeBatchReply(batch_reply).value().results.at(0).reply);
  }

  std::string key_ = "k";  // of the slot that the group owns
};

// A write batch alone in its frame is used in place. The long one makes the buffer move.
TEST_F(KvServerStreamTest, WriteBatchesKeepTheirBytesAndOrderWhateverTheirFrames) {
  CommandStreamPeer proxy(server_->port());
  proxy.Greet("c1", 1);
  const uint64_t session = OpenSession(proxy);
  ASSERT_NE(session, 0U);
  const auto append = [&](uint64_t seq, std::string_view value) {
    return Batch({.session = session, .seq = seq}, {"APPEND", key_, value});
  };
  Request of_later_release;
  of_later_release.set_write_batch(append(2, "b"));
  const std::string unknown_field = "\x78\x01";
  const std::string value(100'000, 'c');
  proxy.SendFrames(WriteFrame(append(1, "a")) +
                   net::ToFrame(of_later_release.SerializeAsString() + unknown_field) +
                   WriteFrame(append(3, value)));
  for (const char* length : {":1\r\n", ":2\r\n", ":100002\r\n"}) {
    EXPECT_EQ(OnlyReply(proxy.Receive().write_reply()), length);
  }
  Request read;
  read.mutable_read_batch()->set_batch(Batch({}, {"GET", key_}));
  proxy.Send(read);
  EXPECT_TRUE(OnlyReply(proxy.Receive().read_reply()) == "$100002\r\nab" + value + "\r\n");
}

TEST_F(KvServerStreamTest, AWriteBatchNeedsAHello) {
  CommandStreamPeer proxy(server_->port());
  proxy.SendFrames(WriteFrame(Batch({.session = 1, .seq = 1}, {"DEL", key_})));
  EXPECT_EQ(proxy.Receive().kind_case(), shardpb::CommandsReply::KIND_NOT_SET);
  EXPECT_THAT(proxy.error().ToString(), HasSubstr("did not open with a hello"));
}

TEST_F(KvServerStreamTest, AMalformedWriteBatchIsRefused) {
  CommandStreamPeer proxy(server_->port());
  proxy.Greet("c1", 1);
  for (const char* batch : {"", "no batch"}) {
    proxy.SendFrames(WriteFrame(batch));
    const std::string reply = proxy.Receive().write_reply();
    EXPECT_EQ(wire::DecodeBatchReply(reply).value().code, wire::BatchCode::kMalformed);
  }
}

}  // namespace
}  // namespace kdb::server
