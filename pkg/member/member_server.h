// A server of one data directory: passive until a birth certificate names it, then one member of a
// group. It has one port for gRPC and frames, and one for metrics and probes. What the group keeps
// is the derived class's: kv and meta servers.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/datadir/data_directory.h"
#include "pkg/member/address_check.h"
#include "pkg/member/environment.h"
#include "pkg/member/group_member.h"
#include "pkg/member/member_host.h"
#include "pkg/member/newcomers.h"
#include "pkg/member/raft_transport.h"
#include "pkg/member/snapshot_service.h"
#include "pkg/net/loop.h"
#include "pkg/obs/admin_http.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/server.h"

namespace kdb::member {

struct ServerOptions {
  Options member;  // its data_dir is created if missing, and locked while the server lives
  hashcheck::HashCheckOptions hash_check;
  rpc::ServerOptions listen;  // gRPC and frames
  std::string admin_listen;   // HTTP: metrics and probes
  std::string version;        // of the program, for Status
};

// Thread-safe.
class MemberServer {
 public:
  virtual ~MemberServer() = default;
  MemberServer(const MemberServer&) = delete;
  MemberServer& operator=(const MemberServer&) = delete;

  int port() const { return port_->port(); }              // gRPC and frames
  int admin_port() const { return admin_http_->port(); }  // HTTP
  // As the probes answer. OK: a voter that knows its leader and has applied nearly all that is
  // committed. Else why not.
  absl::Status Ready() const;
  // OK: what was committed when the server started is applied, or no member serves here.
  absl::Status Started() const;

 protected:
  // `env` outlives the server.
  MemberServer(const ServerOptions& options, const Environment& env,
               std::unique_ptr<datadir::DataDirectory> directory);

  // For Start, the probes first. Errors: UNAVAILABLE (an address), DATA_LOSS (damage, with what to
  // do).
  absl::Status ServeProbes();
  absl::Status Listen(const std::vector<grpc::Service*>& services,
                      rpc::Server::Streams streams = {});
  absl::Status StartIfBorn();
  // Ends the member, then the calls. Every derived destructor calls it, before what the member and
  // the services use is gone.
  void Stop();

  // These two run on the thread of address_check(), which the derived class starts once it listens.
  // The first returns the member's place in its own log; nullopt: no member runs.
  virtual std::optional<AddressCheck::Place> FindPlace();
  virtual void OnAddressProven() {}

  // On the host's thread, all below.
  virtual absl::StatusOr<std::unique_ptr<storage::Engine>> OpenEngine(const std::string& dir) {
    return env_.open_engine(dir);
  }
  virtual absl::StatusOr<std::unique_ptr<Replica>> StartReplica(const datadir::Identity& identity,
                                                                const raftnode::Options& raft,
                                                                const ReplicaEnvironment& env) = 0;
  virtual void OnMemberStarted() = 0;                         // the host has it
  virtual void OnMemberStopping() {}                          // as Services::stopping
  virtual void OnQuarantined(const absl::Status& /*why*/) {}  // no member runs any more

  const Environment& env() const { return env_; }
  datadir::DataDirectory& directory() const { return *directory_; }
  net::Loop& loop() { return loop_; }
  SnapshotService& snapshots() { return snapshots_; }
  rpc::AdminClient& admin_client() { return admin_client_; }
  MemberHost<GroupMember>& host() { return host_; }
  AddressCheck& address_check() { return address_check_; }

 private:
  absl::StatusOr<std::unique_ptr<GroupMember>> StartMember(const datadir::Identity& identity);
  Services NewServices(const storage::EngineFactory& open_engine);
  void KeepVoteOf(GroupMember& member);
  std::unique_ptr<GroupMember> StartVoter();
  void EndVote(const absl::Status& why);

  const ServerOptions options_;
  const Environment& env_;
  const std::unique_ptr<datadir::DataDirectory> directory_;
  const storage::EngineFactory open_engine_ = [this](const std::string& d) {
    return OpenEngine(d);
  };
  const storage::EngineFactory open_no_engine_;

  net::Loop loop_{"raft", options_.listen.tls};
  RaftService raft_;
  SnapshotService snapshots_;
  rpc::AdminClient admin_client_{options_.listen.tls};
  AdminNewcomers newcomers_{admin_client_};
  MemberHost<GroupMember> host_;
  const std::unique_ptr<Executor> address_thread_ = NewThreadExecutor("address");
  AddressCheck address_check_;

  std::unique_ptr<rpc::Server> port_;
  std::unique_ptr<obs::AdminHttp> admin_http_;
};

}  // namespace kdb::member
