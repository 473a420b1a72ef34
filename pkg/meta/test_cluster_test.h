// A meta group and fake kv servers in one process, on loopback ports that the system picks.
#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/base/mutex.h"
#include "pkg/meta/meta_server.h"
#include "pkg/rpc/meta_client.h"
#include "pkg/testing/temporary_directory.h"
#include "proto/shard.grpc.pb.h"

namespace kdb::meta {

inline constexpr std::chrono::milliseconds kPatience{60000};

// Asks again and again until `condition` holds; fails the test after kPatience.
void Eventually(const char* what, absl::FunctionRef<bool()> condition);

// The Admin service of one kv server, without a shard behind it. Thread-safe.
class FakeKv final : public shardpb::Admin::CallbackService {
 public:
  FakeKv();
  ~FakeKv() override;

  const std::string& address() const { return address_; }
  std::string uuid() const;
  std::optional<catalog::BirthCertificate> birth() const;
  std::vector<shardpb::OwnSlotsRequest> owned() const;
  uint64_t successor() const;  // whom it was told to hand leadership to; 0: nobody
  int identified() const { return identified_; }  // calls of Identify
  void SetBirth(const catalog::BirthCertificate& birth);
  // Of the directory, as it answers from now on.
  void SetUuid(std::string uuid);
  // What Identify says that it is: "kdb-kv" unless set.
  void SetProgram(std::string program);
  // The cluster whose catalog it has, as Identify says: none unless set.
  void SetFollows(std::string cluster_id);
  // Born: the role that Status tells, and the term.
  void Lead(bool leads, uint64_t term);
  void SetCatalog(const catalog::Catalog& catalog);
  // Answers of AcceptBirth and OwnSlots from now on.
  void SetBirthAnswer(absl::Status status);
  void SetOwnAnswer(absl::Status status);
  void SetHint(const std::string& leader_address);

  grpc::ServerUnaryReactor* Identify(grpc::CallbackServerContext*, const shardpb::IdentifyRequest*,
                                     shardpb::IdentifyReply*) override;
  grpc::ServerUnaryReactor* AcceptBirth(grpc::CallbackServerContext*,
                                        const shardpb::AcceptBirthRequest*,
                                        shardpb::AcceptBirthReply*) override;
  grpc::ServerUnaryReactor* Status(grpc::CallbackServerContext*, const shardpb::StatusRequest*,
                                   shardpb::StatusReply*) override;
  grpc::ServerUnaryReactor* OwnSlots(grpc::CallbackServerContext*, const shardpb::OwnSlotsRequest*,
                                     shardpb::OwnSlotsReply*) override;
  grpc::ServerUnaryReactor* TransferLeader(grpc::CallbackServerContext*,
                                           const shardpb::TransferLeaderRequest*,
                                           shardpb::TransferLeaderReply*) override;
  grpc::ServerUnaryReactor* Query(grpc::CallbackServerContext*, const shardpb::QueryRequest*,
                                  shardpb::QueryReply*) override;

 private:
  class Gossip;

  template <typename Reply>
  void FillIdentityLocked(Reply* reply) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  mutable Mutex mu_;
  std::string uuid_ ABSL_GUARDED_BY(mu_);
  std::string program_ ABSL_GUARDED_BY(mu_) = "kdb-kv";
  std::string follows_ ABSL_GUARDED_BY(mu_);
  std::optional<catalog::BirthCertificate> birth_ ABSL_GUARDED_BY(mu_);
  bool leads_ ABSL_GUARDED_BY(mu_) = false;
  uint64_t term_ ABSL_GUARDED_BY(mu_) = 1;
  absl::Status birth_answer_ ABSL_GUARDED_BY(mu_);
  absl::Status own_answer_ ABSL_GUARDED_BY(mu_);
  std::string hint_ ABSL_GUARDED_BY(mu_);
  catalog::Catalog catalog_ ABSL_GUARDED_BY(mu_);
  std::vector<shardpb::OwnSlotsRequest> owned_ ABSL_GUARDED_BY(mu_);
  uint64_t successor_ ABSL_GUARDED_BY(mu_) = 0;

  std::atomic<int> identified_ = 0;
  std::string address_;
  const std::unique_ptr<Gossip> gossip_;
  std::unique_ptr<grpc::Server> server_;
};

// One process of a meta server: may be stopped and started again on the same directory and port.
// Its engine is in memory, so a start replays the whole log.
class MetaProcess {
 public:
  explicit MetaProcess(const std::string& dir, uint32_t known_level = kApplyLevel);
  ~MetaProcess();

  void Start();
  void Stop();
  // Starts again, at its address, on an empty directory.
  void Wipe();
  // Starts again as a release that supports this apply level.
  void Upgrade(uint32_t known_level);
  double Gauge(const std::string& name) { return metrics_->AddGauge(name, "").Value(); }
  // Its engine finds damage at the next write.
  void Damage() { bad_write_ = true; }
  // The same, at the next flush.
  void DamageFlush() { bad_flush_ = true; }
  MetaServer& server() { return *server_; }
  bool running() const { return server_ != nullptr; }
  const std::string& address() const { return address_; }

 private:
  std::unique_ptr<FileSystem> fs_;
  SystemClock clock_;
  std::unique_ptr<obs::Registry> metrics_;
  std::unique_ptr<member::Environment> env_;
  MetaOptions options_;
  std::string address_;
  std::atomic<bool> bad_write_ = false;
  std::atomic<bool> bad_flush_ = false;
  std::unique_ptr<MetaServer> server_;
};

class TestCluster {
 public:
  // Servers that run and are passive.
  explicit TestCluster(int servers, uint32_t known_level = kApplyLevel);
  ~TestCluster();

  MetaProcess& process(size_t i) { return *processes_[i]; }
  size_t size() const { return processes_.size(); }
  std::vector<std::string> addresses() const;
  rpc::MetaClient& client() { return *client_; }
  // Bootstraps, and waits until the group answers and has raised its apply level.
  void Bootstrap();
  // Has every change that was acknowledged before the call.
  catalog::Catalog Catalog();
  // The server that leads, once there is one.
  size_t Leader();

 private:
  const uint32_t known_level_;
  testing::TemporaryDirectory dir_;
  std::vector<std::unique_ptr<MetaProcess>> processes_;
  std::unique_ptr<rpc::MetaClient> client_;
};

std::vector<std::string> AddressesOf(const std::vector<std::unique_ptr<FakeKv>>& kvs);
// The same server under a name behind all numeric ones: it does not decide a bootstrap.
std::string SortedBehind(const std::string& address);
std::vector<std::unique_ptr<FakeKv>> FakeKvs(int count);

}  // namespace kdb::meta
