#include "pkg/rpc/meta_client.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <limits>

#include "absl/strings/match.h"
#include "pkg/net/fixture_test.h"
#include "pkg/rpc/channel.h"
#include "pkg/rpc/refusals.h"

namespace kdb::rpc {
namespace {

constexpr std::chrono::seconds kPatience{60};

// The only meta server of its cluster. Knows group 7, which is registered and has not joined.
class FakeMeta final : public metapb::Meta::Service {
 public:
  explicit FakeMeta(std::string cluster_id, const std::string& address = "127.0.0.1:0")
      : cluster_id_(std::move(cluster_id)) {
    grpc::ServerBuilder builder;
    builder.RegisterService(this);
    int port = 0;
    server_ = *StartServer(builder, address, &port);
    address_ = "127.0.0.1:" + std::to_string(port);
  }
  const std::string& address() const { return address_; }

  grpc::Status Query(grpc::ServerContext*, const metapb::QueryRequest* request,
                     metapb::QueryReply* reply) override {
    if (has_group) reply->mutable_catalog()->add_groups()->set_gid(7);
    ++queries;
    reply->mutable_catalog()->set_apply_level(queried_version);
    return Admit(request->cluster_id());
  }
  grpc::Status ListMoves(grpc::ServerContext*, const metapb::ListMovesRequest* request,
                         metapb::ListMovesReply* reply) override {
    reply->mutable_catalog()->set_apply_level(leaders_version);
    return Admit(request->cluster_id());
  }
  grpc::Status Leave(grpc::ServerContext*, const metapb::LeaveRequest* request,
                     metapb::LeaveReply*) override {
    if (grpc::Status refusal = Admit(request->cluster_id()); !refusal.ok()) return refusal;
    const bool left = request->gid() == 7 && has_group.exchange(false);
    if (lost_answers-- > 0) return {grpc::StatusCode::UNAVAILABLE, "connection reset"};
    return left ? grpc::Status::OK : grpc::Status(grpc::StatusCode::NOT_FOUND, "no such group");
  }
  grpc::Status Move(grpc::ServerContext*, const metapb::MoveRequest* request,
                    metapb::MoveReply*) override {
    ++moves;
    if (grpc::Status refusal = Admit(request->cluster_id()); !refusal.ok()) return refusal;
    return {grpc::StatusCode::FAILED_PRECONDITION, "slot 0 has an owner"};
  }
  grpc::Status Report(grpc::ServerContext*, const metapb::ReportRequest* request,
                      metapb::ReportReply*) override {
    return Admit(request->cluster_id());
  }

  std::atomic<bool> has_group = true;
  std::atomic<int> lost_answers = 0;  // to calls of Leave
  std::atomic<int> moves = 0;
  std::atomic<int> queries = 0;
  std::atomic<uint32_t> queried_version = shard::kFinalized.meta;  // a follower's may be stale
  std::atomic<uint32_t> leaders_version = shard::kFinalized.meta;

 private:
  grpc::Status Admit(const std::string& cluster_id) const {
    return ToGrpc(CheckCluster(cluster_id_, cluster_id));
  }

  const std::string cluster_id_;
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

// A port of the loopback address, at which connections are refused until Listen.
class LatePort {
 public:
  LatePort() {
    sockaddr_in any{};
    any.sin_family = AF_INET;
    any.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(any);
    EXPECT_EQ(::bind(socket_.fd(), reinterpret_cast<sockaddr*>(&any), size), 0);
    EXPECT_EQ(::getsockname(socket_.fd(), reinterpret_cast<sockaddr*>(&any), &size), 0);
    address_ = net::OnLoopback(ntohs(any.sin_port));
  }
  const std::string& address() const { return address_; }
  void Listen() { EXPECT_EQ(::listen(socket_.fd(), 16), 0); }
  net::RawSocket& socket() { return socket_; }

 private:
  net::RawSocket socket_;
  std::string address_;
};

TEST(MetaClientTest, SendsNoCallBelowTheFloorAndChecksAgainLater) {
  FakeMeta meta("c1");
  meta.queried_version = meta.leaders_version = shard::kFloor.meta - 1;
  MetaClient client({.seeds = {meta.address()}, .needs_floor = true}, Random(1));
  EXPECT_EQ(client.Move(7, {0}, kPatience), shard::CheckFloor(0, shard::kFloor.meta - 1));
  EXPECT_EQ(meta.moves, 0);
  EXPECT_TRUE(MetaClient({.seeds = {meta.address()}}, Random(1)).Report({}, kPatience).ok());

  meta.queried_version = meta.leaders_version = shard::kFloor.meta;
  EXPECT_TRUE(client.Report({}, kPatience).ok());
  EXPECT_TRUE(client.Report({}, kPatience).ok());
  EXPECT_EQ(meta.queries, 2) << "it does not ask again at the floor";
}

TEST(MetaClientTest, AStaleCatalogBelowTheFloorRefusesNothing) {
  FakeMeta meta("c1");
  meta.queried_version = 0;
  MetaClient client({.seeds = {meta.address()}, .needs_floor = true}, Random(1));
  EXPECT_EQ(client.Report({}, kPatience).status(), absl::OkStatus());
}

TEST(MetaClientTest, SaysSoonThatNobodyListens) {
  LatePort port;
  MetaClient client({.seeds = {port.address()}, .connect = {}}, Random(1));
  absl::Status status;
  // On a busy machine, a call may end before gRPC has tried to connect.
  for (int tries = 0; tries < 100; ++tries) {
    status = client.Query(kPatience).status();
    if (!absl::EndsWith(status.message(), "no answer yet")) break;
  }
  EXPECT_EQ(status.message(), "cannot connect to " + port.address() + ": Connection refused");
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
}

// gRPC alone would only notice within some seconds that the connection is there, and give it up
// before.
TEST(MetaClientTest, ConnectsToAServerThatListensAfterTheLastCallFailed) {
  LatePort port;
  MetaClient client({.seeds = {port.address()}, .connect = {}}, Random(1));
  EXPECT_TRUE(absl::IsUnavailable(client.Query(kPatience).status()));
  port.Listen();
  EXPECT_EQ(port.socket().Accept().Read(14), "PRI * HTTP/2.0");
}

TEST(MetaClientTest, ACallSucceedsThatWasMadeBeforeItsServerListens) {
  LatePort port;
  MetaClient client({.seeds = {port.address()}}, Random(1));
  auto call = std::async(std::launch::async, [&] { return client.Query(kPatience).status(); });
  port.socket().Close();
  FakeMeta meta("c1", port.address());
  EXPECT_EQ(call.get(), absl::OkStatus());
}

TEST(MetaClientTest, ANameForSeveralServersLeadsPastOneThatCannotServe) {
  FakeMeta empty("ours"), working("ours");
  empty.lost_answers = std::numeric_limits<int>::max();
  const std::string both = "ipv4:" + empty.address() + "," + working.address();
  MetaClient client({.seeds = {both}, .cluster_id = "ours"}, Random(1));
  EXPECT_TRUE(client.Leave(7, kPatience).ok());
  EXPECT_FALSE(working.has_group);
}

TEST(MetaClientTest, AGroupThatIsGoneWhenTheCallIsRepeatedHasLeft) {
  FakeMeta meta("c1");
  MetaClient client({.seeds = {meta.address()}}, Random(1));
  meta.lost_answers = 1;
  EXPECT_EQ(client.Leave(7, kPatience), absl::OkStatus());
  EXPECT_EQ(client.Leave(7, kPatience), absl::NotFoundError("no such group"));
}

TEST(MetaClientTest, AGroupThatNeverWasHasNotLeftWhenTheCallIsRepeated) {
  FakeMeta meta("c1");
  MetaClient client({.seeds = {meta.address()}}, Random(1));
  meta.lost_answers = 1;
  EXPECT_EQ(client.Leave(99, kPatience), absl::NotFoundError("no such group"));
}

TEST(MetaClientTest, LeavesAddressesThatAreNotTheClustersAnyMore) {
  FakeMeta own("c1"), foreign("c2");
  metapb::Meta::Service nothing;  // as any other program
  grpc::ServerBuilder builder;
  builder.RegisterService(&nothing);
  int port = 0;
  auto server = *StartServer(builder, "127.0.0.1:0", &port);
  std::vector<std::string> seeds = {foreign.address(), "127.0.0.1:" + std::to_string(port),
                                    own.address()};
  metapb::ReportRequest report;
  report.set_cluster_id("c1");
  for (size_t i = 0; i < seeds.size(); ++i) {  // whichever is asked first
    std::rotate(seeds.begin(), seeds.begin() + 1, seeds.end());
    MetaClient client({.seeds = seeds}, Random(1));
    EXPECT_EQ(client.Report(report, kPatience).status(), absl::OkStatus());
  }
}

TEST(MetaClientTest, ReturnsTheRefusalOfTheClusterAtOnceAndOfOthersWhenAllRefuse) {
  FakeMeta one("c1"), other("c1");
  const std::vector<std::string> seeds = {one.address(), other.address()};
  MetaClient client({.seeds = seeds, .cluster_id = "c1"}, Random(1));
  EXPECT_EQ(client.Move(7, {0}, kPatience), absl::FailedPreconditionError("slot 0 has an owner"));
  EXPECT_EQ(one.moves.exchange(0) + other.moves.exchange(0), 1);
  MetaClient stranger({.seeds = seeds, .cluster_id = "c3"}, Random(1));
  EXPECT_EQ(stranger.Move(7, {0}, kPatience), CheckCluster("c1", "c3"));
  // One server is asked again if the connection to the other one is slow.
  EXPECT_GT(one.moves, 0);
  EXPECT_GT(other.moves, 0);
}

TEST(MetaClientTest, ChangesOnlyTheClusterThatItLearned) {
  FakeMeta own("c1"), foreign("c2");
  MetaClient client({.seeds = {foreign.address()}}, Random(1));
  client.Learn({own.address()}, "c1");
  EXPECT_EQ(client.Leave(7, kPatience), absl::OkStatus());
  EXPECT_FALSE(own.has_group);
  EXPECT_TRUE(foreign.has_group);
}

}  // namespace
}  // namespace kdb::rpc
