// Walks every gRPC method and every stream of a real port, as every kind of caller.
#include "pkg/rpc/access.h"

#include <gmock/gmock.h>
#include <google/protobuf/descriptor.h>
#include <grpcpp/impl/client_unary_call.h>
#include <gtest/gtest.h>

#include <set>
#include <sstream>

#include "pkg/net/fixture_test.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/server.h"
#include "pkg/testing/tls/test_authority.h"
#include "pkg/testing/tls/test_chain.h"
#include "proto/backup.grpc.pb.h"
#include "proto/gossip.grpc.pb.h"
#include "proto/limits.grpc.pb.h"
#include "proto/meta.grpc.pb.h"
#include "proto/recovery.grpc.pb.h"
#include "proto/rescue.grpc.pb.h"
#include "proto/shard.grpc.pb.h"

namespace kdb::rpc {
namespace {

using tls::Role;

constexpr std::array kAllStreams{net::Service::kRaft, net::Service::kSnapshots,
                                 net::Service::kCommands, net::Service::kPubsub};

std::vector<std::string> AllMethods() {
  std::vector<std::string> paths;
  for (const auto* file :
       {metapb::QueryRequest::descriptor()->file(), shardpb::QueryRequest::descriptor()->file(),
        backuppb::MarkRequest::descriptor()->file(), gossippb::View::descriptor()->file(),
        recoverypb::RecoverRequest::descriptor()->file(), limitspb::Change::descriptor()->file(),
        rescuepb::StepRequest::descriptor()->file()}) {
    for (int s = 0; s < file->service_count(); ++s) {
      const auto& service = *file->service(s);
      for (int m = 0; m < service.method_count(); ++m) {
        paths.push_back("/" + service.full_name() + "/" + service.method(m)->name());
      }
    }
  }
  return paths;
}

// Ends a stream at its first frame, with a code that only an admitted caller can get.
class Admitted final : public net::Handler {
 public:
  absl::Status OnFrame(std::string_view) override { return absl::UnimplementedError("admitted"); }
  void OnClosed(const absl::Status&) override {}
};

class AccessTest : public ::testing::Test {
 protected:
  void Serve(const tls::Policy& tls) {
    Server::Streams streams;
    for (const net::Service service : kAllStreams) {
      streams[service] = [](const auto&) { return std::make_unique<Admitted>(); };
    }
    server_ = Server::Start(
                  {.address = "127.0.0.1:0", .tls = tls},
                  {loop_, clock_, metrics_, obs::StreamLogger(log_)},
                  {&admin_, &meta_, &source_, &recovery_, &copies_, &rescue_, &gossip_, &limits_},
                  std::move(streams))
                  .value();
  }
  std::shared_ptr<grpc::Channel> Channel(const tls::Policy& tls) {
    return NewChannel(net::OnLoopback(server_->port()), "test", tls);
  }
  // The services implement nothing, so an admitted call ends with UNIMPLEMENTED.
  static absl::Status Call(grpc::Channel& channel, const std::string& path) {
    grpc::ClientContext context;
    shardpb::QueryReply reply;
    const grpc::internal::RpcMethod method(path.c_str(), grpc::internal::RpcMethod::NORMAL_RPC);
    return FromGrpc(grpc::internal::BlockingUnaryCall(&channel, method, &context,
                                                      shardpb::QueryRequest(), &reply));
  }
  absl::Status Open(net::Service service, const tls::Policy& tls) {
    const auto record = std::make_shared<net::Record>();
    net::Loop loop("client", tls);
    net::Connection::Dial(loop.dialer(), net::OnLoopback(server_->port()), service,
                          net::Recording(record))
        ->Send(net::ToFrame("hello"));
    return record->Closed();
  }
  // Returns the methods' short names, and the streams' letters.
  std::set<std::string> Usable(const tls::Policy& tls) {
    std::set<std::string> usable;
    const auto channel = Channel(tls);
    for (const std::string& path : AllMethods()) {
      if (absl::IsUnimplemented(Call(*channel, path)))
        usable.insert(path.substr(path.rfind('.') + 1));
    }
    for (const net::Service service : kAllStreams) {
      if (Open(service, tls).message() == "admitted") usable.emplace(1, static_cast<char>(service));
    }
    return usable;
  }
  static std::set<std::string> ReadsAnd(std::set<std::string> more) {
    more.insert({"Admin/Identify", "Admin/Status", "Admin/Query", "Admin/ListMembers", "Meta/Query",
                 "Meta/Watch", "Meta/ListMembers", "Gossip/Ask"});
    return more;
  }
  static std::set<std::string> BackupCallsAnd(std::set<std::string> more) {
    more.insert({"Source/Mark", "Source/Release", "Source/KeepLog", "Source/ReadLog",
                 "Source/OpenCheckpoint", "Source/ReadCheckpoint", "Meta/ReportBackup",
                 "Meta/ReportArchive", "Meta/ChangeRole"});
    return more;
  }
  static std::set<std::string> AdminCallsAnd(std::set<std::string> more) {
    for (const std::string& path : AllMethods()) {
      // A rescue also reads data, so a meta server's files must not be enough to begin one.
      if (path.ends_with("/Fence") || path.ends_with("/Step")) continue;
      if (!path.starts_with("/kdb.backuppb.")) more.insert(path.substr(path.rfind('.') + 1));
    }
    more.insert("Source/Mark");
    more.erase("Meta/Report");
    more.erase("Meta/ReportProxy");
    more.erase("Meta/ConfirmUsers");
    return more;
  }
  std::string Log() {
    server_.reset();
    return log_.str();
  }

  testing::TestAuthority ca_;
  SystemClock clock_;
  obs::Registry metrics_;
  std::ostringstream log_;
  net::Loop loop_{"server"};
  shardpb::Admin::Service admin_;
  metapb::Meta::Service meta_;
  backuppb::Source::Service source_;
  recoverypb::Recovery::Service recovery_;
  rescuepb::Copies::Service copies_;
  rescuepb::Rescue::Service rescue_;
  gossippb::Gossip::Service gossip_;
  limitspb::Limits::Service limits_;
  std::unique_ptr<Server> server_;
};

TEST_F(AccessTest, EveryMethodHasARule) {
  std::vector<std::string> ruled;
  for (const Rule& rule : MethodRules()) ruled.emplace_back(rule.name);
  EXPECT_THAT(ruled, ::testing::UnorderedElementsAreArray(AllMethods()));
}

TEST_F(AccessTest, EachRoleAtAKvServer) {
  Serve(ca_.Require(Role::kKv));
  EXPECT_EQ(Usable(ca_.Require(Role::kKv)),
            ReadsAnd({"Admin/AcceptBirth", "Meta/Report", "Gossip/Tell", "R", "S", "C"}));
  EXPECT_EQ(
      Usable(ca_.Require(Role::kProxy)),
      ReadsAnd({"Meta/ReportProxy", "Meta/ListMoves", "Meta/ListWeights", "Meta/Join", "Meta/Leave",
                "Meta/Move", "Meta/ListUsers", "Meta/ChangeUsers", "Meta/ConfirmUsers", "C", "P"}));
  EXPECT_EQ(Usable(ca_.Require(Role::kAdmin)),
            AdminCallsAnd(BackupCallsAnd({"C", "Copies/Fence", "Rescue/Step"})));
  EXPECT_EQ(Usable(ca_.Require(Role::kBackup)), ReadsAnd(BackupCallsAnd({})));
  EXPECT_EQ(Usable(ca_.Require(Role::kMeta)), AdminCallsAnd({}));
}

TEST_F(AccessTest, OnlyMetaServersJoinMetasRaft) {
  Serve(ca_.Require(Role::kMeta));
  EXPECT_EQ(Usable(ca_.Require(Role::kMeta)), AdminCallsAnd({"R", "S"}));
  EXPECT_EQ(Usable(ca_.Require(Role::kKv)), ReadsAnd({"Meta/Report", "Gossip/Tell"}));
  // A dialling server would stop at the meta server's role, so this asks the table.
  EXPECT_FALSE(CheckAccess(&RuleOf(net::Service::kRaft), Role::kKv, Role::kMeta).ok());
}

TEST_F(AccessTest, AnIntermediateCanBeTheOnlyTrustedCa) {
  const testing::TestChain chain;
  const auto policy = [](const tls::Pem& pem, tls::Use use = tls::Use::kCluster) {
    return tls::Policy{tls::Mode::kRequire, testing::TestAuthority::CredentialsOf(pem, use)};
  };
  const int64_t expiry = chain.now + 86400;
  Serve(policy(chain.Issue(Role::kKv, expiry)));
  const tls::Pem backup = chain.Issue(Role::kBackup, expiry);
  EXPECT_EQ(Usable(policy(backup)), ReadsAnd(BackupCallsAnd({})));
  EXPECT_EQ(Open(net::Service::kCommands, policy(chain.Issue(Role::kProxy, expiry))).message(),
            "admitted");
  EXPECT_TRUE(absl::IsUnimplemented(
      Call(*Channel(policy(backup, tls::Use::kDialing)), "/kdb.shardpb.Admin/Status")));

  // Another intermediate of the same root is not trusted.
  const testing::TestChain sibling{.root = chain.root};
  tls::Pem foreign = sibling.Issue(Role::kAdmin, expiry);
  foreign.authorities += backup.authorities;
  EXPECT_THAT(Usable(policy(foreign)), ::testing::IsEmpty());
}

TEST_F(AccessTest, StrangersGetNothing) {
  Serve(ca_.Require(Role::kKv));
  auto dialing = [](const tls::Pem& pem, tls::Use use) {
    return tls::Policy{tls::Mode::kDial, testing::TestAuthority::CredentialsOf(pem, use)};
  };
  tls::Pem foreign = testing::TestAuthority().Issue(Role::kKv);
  foreign.authorities += ca_.certificate();
  EXPECT_THAT(Usable({}), ::testing::IsEmpty());
  EXPECT_THAT(Usable(ca_.Require(Role::kKv, "other")), ::testing::IsEmpty());
  EXPECT_THAT(Usable(dialing(foreign, tls::Use::kCluster)), ::testing::IsEmpty());
  EXPECT_THAT(Usable(dialing({"", "", ca_.certificate()}, tls::Use::kDialing)),
              ::testing::IsEmpty());
}

// This caller does not check the server's role, so the server's own check must stop it.
TEST_F(AccessTest, TheServerRefusesOtherDomainsAndMissingRoles) {
  Serve({tls::Mode::kRequire,
         testing::TestAuthority::CredentialsOf(
             ca_.Issue({.name = "kv", .uris = {"kdb://test/kv"}, .hosts = {"127.0.0.1"}}))});
  for (const tls::Pem& pem : {ca_.Issue(Role::kAdmin, "other"), ca_.Issue({.name = "web"})}) {
    const auto channel =
        Channel({tls::Mode::kDial, testing::TestAuthority::CredentialsOf(pem, tls::Use::kDialing)});
    for (const std::string& path : AllMethods()) {
      EXPECT_TRUE(absl::IsPermissionDenied(Call(*channel, path))) << path;
    }
  }
  EXPECT_THAT(Log(),
              ::testing::HasSubstr("refused certificate \"admin\": kdb://other/admin belongs to "
                                   "a domain other than kdb://test/kv"));
}

TEST_F(AccessTest, ACertificateIsCheckedAgainstTheHostAsItWasGiven) {
  const tls::Policy client{tls::Mode::kDial, testing::TestAuthority::CredentialsOf(
                                                 ca_.Issue(Role::kAdmin), tls::Use::kDialing)};
  for (const std::string host : {"localhost", "127.0.0.1"}) {
    server_.reset();
    Serve({tls::Mode::kRequire, testing::TestAuthority::CredentialsOf(ca_.Issue(
                                    {.name = "kv", .uris = {"kdb://test/kv"}, .hosts = {host}}))});
    const auto channel = NewChannel("localhost:" + std::to_string(server_->port()), "test", client);
    const absl::Status status = Call(*channel, "/kdb.shardpb.Admin/Status");
    EXPECT_EQ(absl::IsUnimplemented(status), host == "localhost") << status;
  }
}

TEST_F(AccessTest, RefusalsNameTheirCause) {
  Serve(ca_.Require(Role::kKv));
  const tls::Policy proxy = ca_.Require(Role::kProxy);
  EXPECT_EQ(Call(*Channel(proxy), "/kdb.shardpb.Admin/OwnSlots"),
            absl::PermissionDeniedError(
                "role proxy may not use /kdb.shardpb.Admin/OwnSlots at a server of role kv"));
  EXPECT_TRUE(absl::IsPermissionDenied(Call(*Channel(proxy), "/kdb.shardpb.Admin/New")));
  EXPECT_EQ(Open(net::Service::kCommands, ca_.Require(Role::kBackup)),
            absl::PermissionDeniedError(
                "role backup may not use the command stream at a server of role kv"));
  EXPECT_EQ(Open(net::Service::kCommands, {}),
            absl::UnauthenticatedError("this port requires TLS"));
}

TEST_F(AccessTest, CallersRefuseAServerWithAProxysKey) {
  Serve(ca_.Require(Role::kProxy));
  EXPECT_THAT(
      std::string(Call(*Channel(ca_.Require(Role::kAdmin)), AllMethods().front()).message()),
      ::testing::HasSubstr("the server has role proxy, not kv or meta"));
  EXPECT_THAT(std::string(Open(net::Service::kCommands, ca_.Require(Role::kProxy)).message()),
              ::testing::HasSubstr("the server has role proxy, not kv"));
}

TEST_F(AccessTest, WhileSwitchingBothKindsGetIn) {
  Serve({tls::Mode::kAccept, ca_.Require(Role::kKv).credentials});
  EXPECT_EQ(Usable({}).size(), AllMethods().size() + kAllStreams.size());
  EXPECT_TRUE(Usable(ca_.Require(Role::kProxy)).contains("C"));
}

TEST_F(AccessTest, TlsNeverFallsBackToPlainText) {
  Serve({});
  EXPECT_THAT(Usable(ca_.Require(Role::kKv)), ::testing::IsEmpty());
  EXPECT_THAT(std::string(Open(net::Service::kRaft, ca_.Require(Role::kKv)).message()),
              ::testing::HasSubstr("does not speak TLS"));
}

TEST_F(AccessTest, NewConnectionsGetNewCertificates) {
  const auto own = testing::TestAuthority::CredentialsOf(ca_.Issue(Role::kKv));
  Serve({tls::Mode::kRequire, own});
  const testing::TestAuthority next;
  EXPECT_FALSE(Usable(ca_.Require(Role::kKv)).empty());
  own->Replace(testing::TestAuthority::Load(next.Issue(Role::kKv)));
  EXPECT_THAT(Usable(ca_.Require(Role::kKv)), ::testing::IsEmpty());
  EXPECT_EQ(Usable(next.Require(Role::kKv)).size(), ReadsAnd({}).size() + 6);
}

TEST_F(AccessTest, CallsThatChangeTheClusterAreLogged) {
  Serve({tls::Mode::kAccept, ca_.Require(Role::kMeta).credentials});
  const auto admin = Channel(ca_.Require(Role::kAdmin));
  EXPECT_TRUE(absl::IsUnimplemented(Call(*admin, "/kdb.metapb.Meta/Query")));
  EXPECT_TRUE(absl::IsUnimplemented(Call(*admin, "/kdb.metapb.Meta/Leave")));
  EXPECT_TRUE(absl::IsUnimplemented(Call(*Channel({}), "/kdb.metapb.Meta/Move")));
  EXPECT_THAT(Log(),
              ::testing::MatchesRegex(
                  "info: audit: /kdb.metapb.Meta/Leave by role admin .certificate \"admin\". "
                  "at 127.0.0.1:[0-9]+: UNIMPLEMENTED\n"
                  "info: audit: /kdb.metapb.Meta/Move by an unauthenticated caller at "
                  "127.0.0.1:[0-9]+: UNIMPLEMENTED\n"));
}

}  // namespace
}  // namespace kdb::rpc
