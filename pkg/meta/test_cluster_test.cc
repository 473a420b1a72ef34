#include "pkg/meta/test_cluster_test.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <iostream>
#include <thread>
#include <utility>

#include "pkg/base/damage.h"
#include "pkg/datadir/identity.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/generation.h"
#include "pkg/rpc/refusals.h"
#include "pkg/testing/engine/forwarding_engine.h"
#include "pkg/testing/engine/memory_engine.h"
#include "proto/gossip.grpc.pb.h"

namespace kdb::meta {
namespace {

grpc::ServerUnaryReactor* Answer(grpc::CallbackServerContext* context, const absl::Status& status) {
  grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
  rpc::Finish(reactor, *context, status);
  return reactor;
}

class DamagedEngine final : public storage::ForwardingEngine {
 public:
  DamagedEngine(std::unique_ptr<storage::Engine> engine, const std::atomic<bool>& bad_write,
                const std::atomic<bool>& bad_flush)
      : ForwardingEngine(*engine),
        engine_(std::move(engine)),
        bad_write_(bad_write),
        bad_flush_(bad_flush) {}
  absl::Status Write(storage::WriteBatch& batch) override {
    return bad_write_ ? DamageError("a bad block") : engine_->Write(batch);
  }
  absl::Status Flush() override {
    return bad_flush_ ? DamageError("a bad block") : engine_->Flush();
  }

 private:
  const std::unique_ptr<storage::Engine> engine_;
  const std::atomic<bool>& bad_write_;
  const std::atomic<bool>& bad_flush_;
};

}  // namespace

void Eventually(const char* what, absl::FunctionRef<bool()> condition) {
  const auto deadline = std::chrono::steady_clock::now() + kPatience;
  while (!condition()) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline) << "still waiting for: " << what;
    std::this_thread::yield();
  }
}

// Shows the catalog of SetCatalog to whoever asks.
class FakeKv::Gossip final : public gossippb::Gossip::CallbackService {
 public:
  explicit Gossip(const FakeKv& kv) : kv_(kv) {}

  grpc::ServerUnaryReactor* Ask(grpc::CallbackServerContext* context, const gossippb::View*,
                                gossippb::View* view) override {
    MutexLock lock(kv_.mu_);
    view->set_uuid(kv_.uuid_);
    view->set_cluster_id(kv_.catalog_.cluster_id());
    view->set_generation(rpc::GenerationOf(kv_.catalog_));
    *view->mutable_catalog() = kv_.catalog_;
    return Answer(context, absl::OkStatus());
  }

 private:
  const FakeKv& kv_;
};

FakeKv::FakeKv() : gossip_(std::make_unique<Gossip>(*this)) {
  Random random(SystemSeed());
  uuid_ = datadir::NewUuid(random);
  grpc::ServerBuilder builder;
  rpc::ConfigureServer(builder);
  builder.RegisterService(this);
  builder.RegisterService(gossip_.get());
  int port = 0;
  server_ = *rpc::StartServer(builder, "127.0.0.1:0", &port);
  address_ = fmt::format("127.0.0.1:{}", port);
}

FakeKv::~FakeKv() { server_->Shutdown(std::chrono::system_clock::now()); }

std::optional<catalog::BirthCertificate> FakeKv::birth() const {
  MutexLock lock(mu_);
  return birth_;
}

std::vector<shardpb::OwnSlotsRequest> FakeKv::owned() const {
  MutexLock lock(mu_);
  return owned_;
}

uint64_t FakeKv::successor() const {
  MutexLock lock(mu_);
  return successor_;
}

void FakeKv::SetBirth(const catalog::BirthCertificate& birth) {
  MutexLock lock(mu_);
  birth_ = birth;
}

std::string FakeKv::uuid() const {
  MutexLock lock(mu_);
  return uuid_;
}

void FakeKv::SetUuid(std::string uuid) {
  MutexLock lock(mu_);
  uuid_ = std::move(uuid);
}

void FakeKv::SetProgram(std::string program) {
  MutexLock lock(mu_);
  program_ = std::move(program);
}

void FakeKv::SetFollows(std::string cluster_id) {
  MutexLock lock(mu_);
  follows_ = std::move(cluster_id);
}

void FakeKv::Lead(bool leads, uint64_t term) {
  MutexLock lock(mu_);
  leads_ = leads;
  term_ = term;
}

void FakeKv::SetCatalog(const catalog::Catalog& catalog) {
  MutexLock lock(mu_);
  catalog_ = catalog;
}

void FakeKv::SetBirthAnswer(absl::Status status) {
  MutexLock lock(mu_);
  birth_answer_ = std::move(status);
}

void FakeKv::SetOwnAnswer(absl::Status status) {
  MutexLock lock(mu_);
  own_answer_ = std::move(status);
}

void FakeKv::SetHint(const std::string& leader_address) {
  MutexLock lock(mu_);
  hint_ = leader_address;
}

template <typename Reply>
void FakeKv::FillIdentityLocked(Reply* reply) const {
  reply->set_uuid(uuid_);
  if (!birth_) return;
  reply->set_cluster_id(birth_->cluster_id());
  reply->set_gid(birth_->gid());
  for (const catalog::Member& member : birth_->members()) {
    if (member.uuid() == uuid_) reply->set_member_id(member.id());
  }
}

grpc::ServerUnaryReactor* FakeKv::Identify(grpc::CallbackServerContext* context,
                                           const shardpb::IdentifyRequest*,
                                           shardpb::IdentifyReply* reply) {
  ++identified_;
  MutexLock lock(mu_);
  FillIdentityLocked(reply);
  reply->set_program(program_);
  reply->set_follows(follows_);
  return Answer(context, absl::OkStatus());
}

grpc::ServerUnaryReactor* FakeKv::AcceptBirth(grpc::CallbackServerContext* context,
                                              const shardpb::AcceptBirthRequest* request,
                                              shardpb::AcceptBirthReply*) {
  MutexLock lock(mu_);
  if (!birth_answer_.ok()) return Answer(context, birth_answer_);
  birth_ = request->certificate();
  return Answer(context, absl::OkStatus());
}

grpc::ServerUnaryReactor* FakeKv::Status(grpc::CallbackServerContext* context,
                                         const shardpb::StatusRequest*,
                                         shardpb::StatusReply* reply) {
  MutexLock lock(mu_);
  FillIdentityLocked(reply);
  reply->set_role("passive");
  if (birth_) {
    reply->set_term(term_);
    reply->set_role(leads_ ? "leader" : "follower");
  }
  return Answer(context, absl::OkStatus());
}

grpc::ServerUnaryReactor* FakeKv::OwnSlots(grpc::CallbackServerContext* context,
                                           const shardpb::OwnSlotsRequest* request,
                                           shardpb::OwnSlotsReply*) {
  MutexLock lock(mu_);
  if (!leads_) return Answer(context, rpc::NotLeader("the group", hint_));
  if (own_answer_.ok()) owned_.push_back(*request);
  return Answer(context, own_answer_);
}

grpc::ServerUnaryReactor* FakeKv::TransferLeader(grpc::CallbackServerContext* context,
                                                 const shardpb::TransferLeaderRequest* request,
                                                 shardpb::TransferLeaderReply*) {
  MutexLock lock(mu_);
  if (!leads_) return Answer(context, rpc::NotLeader("the group", hint_));
  successor_ = request->target();
  return Answer(context, absl::OkStatus());
}

grpc::ServerUnaryReactor* FakeKv::Query(grpc::CallbackServerContext* context,
                                        const shardpb::QueryRequest*, shardpb::QueryReply* reply) {
  MutexLock lock(mu_);
  *reply->mutable_catalog() = catalog_;
  return Answer(context, absl::OkStatus());
}

MetaProcess::MetaProcess(const std::string& dir, uint32_t known_level) : fs_(NewPosixFileSystem()) {
  options_.known_level = known_level;
  options_.operations.await_reports = std::chrono::milliseconds(20);
  options_.operations.await_proxies = std::chrono::milliseconds(20);
  options_.member.data_dir = dir;
  options_.listen.address = "127.0.0.1:0";
  options_.admin_listen = "127.0.0.1:0";
  options_.member.raft.tick = std::chrono::milliseconds(20);
  options_.member.raft.disk = {.warn_percent = 100, .full_percent = 100, .min_free_bytes = 0};
  options_.reconciler.interval = std::chrono::milliseconds(100);
  options_.reconciler.retry = std::chrono::milliseconds(20);
  Start();
}

MetaProcess::~MetaProcess() { Stop(); }

void MetaProcess::Start() {
  metrics_ = std::make_unique<obs::Registry>();
  env_ = std::make_unique<member::Environment>(
      member::Environment{.fs = *fs_,
                          .clock = clock_,
                          .metrics = *metrics_,
                          .logger = obs::NullLogger(),
                          .open_engine =
                              [this](const std::string&) {
                                return std::make_unique<DamagedEngine>(storage::NewMemoryEngine(),
                                                                       bad_write_, bad_flush_);
                              },
                          .on_fatal =
                              [](const absl::Status& status) {
                                ADD_FAILURE() << "the meta server wants to end: " << status;
                              },
                          .seed = SystemSeed()});
  auto server = MetaServer::Start(options_, *env_);
  ASSERT_TRUE(server.ok()) << server.status();
  server_ = *std::move(server);
  address_ = fmt::format("127.0.0.1:{}", server_->port());
  options_.listen.address = address_;
}

void MetaProcess::Stop() {
  server_.reset();
  env_.reset();
}

void MetaProcess::Wipe() {
  Stop();
  std::filesystem::remove_all(options_.member.data_dir);
  Start();
}

void MetaProcess::Upgrade(uint32_t known_level) {
  Stop();
  options_.known_level = known_level;
  Start();
}

TestCluster::TestCluster(int servers, uint32_t known_level) : known_level_(known_level) {
  rpc::MetaClientOptions options;
  for (int i = 0; i < servers; ++i) {
    processes_.push_back(std::make_unique<MetaProcess>(dir_ / std::to_string(i), known_level));
    options.seeds.push_back(processes_.back()->address());
  }
  client_ = std::make_unique<rpc::MetaClient>(options, Random(SystemSeed()));
}

TestCluster::~TestCluster() = default;

std::vector<std::string> TestCluster::addresses() const {
  std::vector<std::string> addresses;
  for (const auto& process : processes_) addresses.push_back(process->address());
  return addresses;
}

void TestCluster::Bootstrap() {
  auto cluster = client_->Bootstrap(addresses(), kPatience);
  ASSERT_TRUE(cluster.ok()) << cluster.status();
  Leader();
  Eventually("the apply level", [&] { return LevelOf(Catalog()) == known_level_; });
}

catalog::Catalog TestCluster::Catalog() {
  // A follower answers Query by itself, and may be behind. Only the leader answers ListMoves.
  auto reply = client_->ListMoves(kPatience);
  EXPECT_TRUE(reply.ok()) << reply.status();
  return reply.ok() ? reply->catalog() : catalog::Catalog();
}

size_t TestCluster::Leader() {
  size_t leader = 0;
  Eventually("a leader of the meta group", [&] {
    auto reply = client_->Query(kPatience);
    if (!reply.ok()) return false;
    for (const metapb::MetaServer& server : reply->servers()) {
      if (!server.leader()) continue;
      // A member that replaced a founder has the founder's address, but another id.
      for (leader = 0; leader < processes_.size(); ++leader) {
        if (processes_[leader]->address() == server.address()) return processes_[leader]->running();
      }
    }
    return false;
  });
  return leader;
}

std::string SortedBehind(const std::string& address) {
  return "localhost" + address.substr(address.rfind(':'));
}

std::vector<std::string> AddressesOf(const std::vector<std::unique_ptr<FakeKv>>& kvs) {
  std::vector<std::string> addresses;
  for (const auto& kv : kvs) addresses.push_back(kv->address());
  return addresses;
}

std::vector<std::unique_ptr<FakeKv>> FakeKvs(int count) {
  std::vector<std::unique_ptr<FakeKv>> kvs;
  for (int i = 0; i < count; ++i) kvs.push_back(std::make_unique<FakeKv>());
  return kvs;
}

}  // namespace kdb::meta
