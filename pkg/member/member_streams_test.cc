// Two members of a group over real sockets on loopback.
#include "pkg/member/member_streams.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <sstream>
#include <thread>

#include "pkg/net/listener.h"
#include "pkg/net/loop.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/idle_raft_node.h"

namespace kdb::member {
namespace {

// Counts what it is told of peers.
class Node final : public testing::IdleRaftNode {
 public:
  void Deliver(std::vector<raft::Message> messages) override { delivered += messages.size(); }
  void ReportUnreachable(raft::NodeId) override { ++unreachable; }

  std::atomic<size_t> delivered = 0, unreachable = 0;
};

datadir::Identity IdentityOf(raft::NodeId id, const std::string& uuid,
                             const std::array<std::string, 2>& addresses) {
  catalog::BirthCertificate birth;
  birth.set_cluster_id("c1");
  birth.set_gid(7);
  for (raft::NodeId i : {1, 2}) {
    catalog::Member& member = *birth.add_members();
    member.set_id(i);
    member.set_uuid(i == id ? uuid : "u" + std::to_string(i));
    member.set_address(addresses[i - 1]);
  }
  return {.uuid = uuid, .birth = birth};
}

// One of the two, with the certificate that it holds.
class Member {
 public:
  Member(net::Dialer& dialer, const datadir::Identity& identity, std::chrono::hours patience)
      : service_(identity.uuid, obs::StreamLogger(log_), patience),
        group_(*identity.birth, identity.self()->id(), obs::NullLogger()),
        streams_({.max_silent_looks = 1'000'000}, dialer, SelfOf(identity, shard::kFloor.groups),
                 service_, obs::StreamLogger(log_), metrics_) {
    group_.OnFencedPeer([this] { ++fenced_peers; });
    group_.Connect(streams_.transport());
  }

  RaftService& service() { return service_; }
  MemberStreams& streams() { return streams_; }
  void Open(bool fenced = false) { streams_.Open(group_, node, fenced); }
  GroupView& group() { return group_; }
  // Its lines, while no stream opens or ends.
  std::string log() const { return log_.str(); }

  Node node;
  std::atomic<size_t> fenced_peers = 0;

 private:
  std::ostringstream log_;
  obs::Registry metrics_;
  RaftService service_;
  GroupView group_;
  MemberStreams streams_;
};

class MemberStreamsTest : public ::testing::Test {
 protected:
  // Stands at member 1's address. It answers with `run_at_address_`, and heeds no message.
  class Deaf final : public net::Handler {
   public:
    Deaf(MemberStreamsTest& test, std::shared_ptr<net::Connection> connection)
        : test_(test), connection_(std::move(connection)) {}
    absl::Status OnFrame(std::string_view) override {
      ++test_.senders_frames_;
      raftpb::StreamReply reply;
      reply.set_run(test_.run_at_address_);
      if (reply.run() == 0) return absl::UnavailableError("starting");
      connection_->Send(net::ToFrame(reply));
      return absl::OkStatus();
    }
    void OnClosed(const absl::Status&) override {}

   private:
    MemberStreamsTest& test_;
    const std::shared_ptr<net::Connection> connection_;
  };

  MemberStreamsTest() {
    senders_listener_ =
        Listen([this](auto connection) { return std::make_unique<Deaf>(*this, connection); });
    listener_ = Listen([this](auto connection) { return service_->Open(std::move(connection)); });
  }
  ~MemberStreamsTest() override {
    listener_.reset();
    senders_listener_.reset();
    receiver_.reset();
    loop_.RunAndWait([] {});  // for the last look-up
  }
  std::unique_ptr<net::Listener> Listen(net::Listener::Accept accept) {
    auto listener = net::Listener::Start(
        loop_,
        {.address = "127.0.0.1:0", .services = {{net::Service::kRaft, accept}}, .others = {}});
    EXPECT_TRUE(listener.ok()) << listener.status();
    return *std::move(listener);
  }

  // Member 1 sends to member 2, which holds the certificate of u1 and u2.
  void Open(const std::string& sender_uuid, const std::string& receiver_uuid = "u2") {
    const std::array addresses{senders_address(), address()};
    receiver_.emplace(receivers_dialer_, IdentityOf(2, receiver_uuid, addresses), patience_);
    // The sender dials at once. One task keeps the loop from answering before both are open.
    loop_.RunAndWait([&] {
      service_ = &receiver_->service();
      sender_.emplace(loop_.dialer(), IdentityOf(1, sender_uuid, addresses), patience_);
      if (run_at_address_ == 0) run_at_address_ = sender_->service().run();
      if (receiver_is_member_) receiver_->Open(receiver_is_fenced_);
      sender_->Open();
    });
  }
  std::string address() const { return "127.0.0.1:" + std::to_string(listener_->port()); }
  std::string senders_address() const {
    return senders_host_ + ":" + std::to_string(senders_listener_->port());
  }
  void SendUntilRises(const std::atomic<size_t>& counter) {
    SendUntil([&, before = counter.load()] { return counter != before; });
  }
  // While a stream is down messages are dropped.
  void SendUntil(const std::function<bool()>& done) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!done()) {
      ASSERT_LT(std::chrono::steady_clock::now(), deadline);
      raft::Message heartbeat;
      heartbeat.from = 1;
      heartbeat.to = 2;
      if (sender_) sender_->streams().transport().Send({heartbeat});
      std::this_thread::yield();
    }
  }
  // Refused three times, each side has one line, with `why`.
  void ExpectBothLogOnce(const std::string& why) {
    for (int i = 0; i < 3; ++i) SendUntilRises(sender_->node.unreachable);
    loop_.RunAndWait([&] {
      for (const std::string& log : {receiver_->log(), sender_->log()}) {
        EXPECT_NE(log.find(why), std::string::npos) << log;
        EXPECT_EQ(std::count(log.begin(), log.end(), '\n'), 1) << log;
      }
    });
  }

  // Knows no name, and never will.
  class DeadNameServer final : public net::NameClient {
   public:
    explicit DeadNameServer(net::Loop& loop) : loop_(loop) {}
    void LookUp(const std::string&, Done done) override {
      loop_.Post([done = std::move(done)]() mutable { done(absl::UnavailableError("no answer")); });
    }

   private:
    net::Loop& loop_;
  };

  const SystemClock clock_;
  net::Loop loop_{"loop"};
  net::Dialer receivers_dialer_{loop_.io(), clock_, std::make_unique<DeadNameServer>(loop_)};
  RaftService* service_ = nullptr;  // the receiver's; the loop's
  std::optional<Member> receiver_, sender_;
  std::unique_ptr<net::Listener> listener_, senders_listener_;
  std::string senders_host_ = "127.0.0.1";
  std::atomic<size_t> senders_frames_ = 0;
  std::atomic<uint64_t> run_at_address_ = 0;
  std::chrono::hours patience_{1};
  bool receiver_is_member_ = true;
  bool receiver_is_fenced_ = false;
};

TEST_F(MemberStreamsTest, AFencedMemberSaysSoToItsPeer) {
  receiver_is_fenced_ = true;
  Open("u1");
  SendUntilRises(sender_->fenced_peers);
  EXPECT_EQ(receiver_->node.delivered, 0u);
}

TEST_F(MemberStreamsTest, AFencedStrangerAtAPeersAddressFencesNobody) {
  receiver_is_fenced_ = true;
  Open("u1", "another");
  for (int i = 0; i < 3; ++i) SendUntilRises(sender_->node.unreachable);
  EXPECT_EQ(sender_->fenced_peers, 0u);
}

TEST_F(MemberStreamsTest, AStreamThatIsOpenEndsWhenItsMemberIsRemoved) {
  Open("u1");
  SendUntilRises(receiver_->node.delivered);
  raftnode::Membership without = receiver_->group().membership();
  without.members.erase(1);
  receiver_->group().SetMembership(without);
  receiver_->group().ForgetRemoved();
  ExpectBothLogOnce("member 1 was removed from group 7");
}

TEST_F(MemberStreamsTest, AMemberThatCameLaterSaysWhereItIs) {
  Open("u1");
  raftnode::Membership none;
  receiver_->group().SetMembership(none);
  SendUntilRises(receiver_->node.delivered);
  EXPECT_EQ(receiver_->group().Member(1)->address(), senders_address());
}

// Else a member that starts while name servers are dead could answer nobody.
TEST_F(MemberStreamsTest, AMemberWhoseNameNobodyKnowsIsFoundWhereItsStreamsComeFrom) {
  senders_host_ = "localhost";  // the sender finds it in /etc/hosts
  Open("u1");
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (senders_frames_ == 0) {
    ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    std::this_thread::yield();
  }
}

TEST_F(MemberStreamsTest, ACopyIsIgnoredAndNamedWhileItRuns) {
  run_at_address_ = 2;
  patience_ = {};
  Open("u1");
  SendUntil([&] { return senders_frames_ > 0 && !receiver_->service().SecondRuns().empty(); });
  EXPECT_EQ(receiver_->service().SecondRuns().at(1), "127.0.0.1");
  sender_.reset();
  SendUntil([&] { return receiver_->service().SecondRuns().empty(); });
  EXPECT_EQ(receiver_->node.delivered, 0u);
}

TEST_F(MemberStreamsTest, MessagesReachTheNode) {
  Open("u1");
  SendUntilRises(receiver_->node.delivered);
}

TEST_F(MemberStreamsTest, AMemberTellsTheApplyLevelThatItKnows) {
  run_at_address_ = 2;
  Open("u1");
  EXPECT_FALSE(receiver_->group().OtherLevels().complete);
  run_at_address_ = sender_->service().run();
  SendUntilRises(receiver_->node.delivered);
  EXPECT_TRUE(receiver_->group().OtherLevels().complete);
  EXPECT_EQ(receiver_->group().OtherLevels().lowest, shard::kFloor.groups);
}

TEST_F(MemberStreamsTest, AnotherDirectoryIsRefusedWhateverItsCertificateSays) {
  Open("impostor");
  for (int i = 0; i < 3; ++i) SendUntilRises(sender_->node.unreachable);
  EXPECT_EQ(receiver_->node.delivered, 0u);
}

TEST_F(MemberStreamsTest, BothSidesLogARefusalOnce) {
  Open("impostor");
  for (int i = 0; i < 3; ++i) SendUntilRises(sender_->node.unreachable);
  loop_.RunAndWait([&] {
    const std::string why =
        "member 1 of group 7 has directory u1, not impostor: a new or emptied directory counts as "
        "a new member\n";
    EXPECT_EQ(receiver_->log(),
              "warning: refusing raft streams of member 1 of group 7 of cluster c1 (directory "
              "impostor) from 127.0.0.1: " +
                  why);
    EXPECT_EQ(sender_->log(),
              "warning: member 2 at " + address() + " refuses raft streams: " + why);
  });
}

TEST_F(MemberStreamsTest, AMemberThatAnotherDirectoryAnswersForIsLogged) {
  Open("u1", "exchanged");
  ExpectBothLogOnce(
      "expected member 2 of group 7 of cluster c1 (directory u2), found member 2 of group 7 of "
      "cluster c1 (directory exchanged): put that member's directory back at its address");
  EXPECT_EQ(receiver_->node.delivered, 0u);
}

// A member's directory was emptied: the server at its address is passive.
TEST_F(MemberStreamsTest, AnEmptiedDirectoryIsLogged) {
  receiver_is_member_ = false;
  Open("u1", "emptied");
  ExpectBothLogOnce(
      "expected member 2 of group 7 of cluster c1 (directory u2), found directory emptied, which "
      "is not a member (yet): ");
}

TEST_F(MemberStreamsTest, AMemberThatIsNotBornYetIsNoConcern) {
  receiver_is_member_ = false;
  Open("u1");
  for (int i = 0; i < 3; ++i) SendUntilRises(sender_->node.unreachable);
  loop_.RunAndWait([&] { EXPECT_EQ(receiver_->log() + sender_->log(), ""); });
}

TEST_F(MemberStreamsTest, NothingReachesTheNodeOnceClosed) {
  Open("u1");
  SendUntilRises(receiver_->node.delivered);
  receiver_->streams().Close();
  const size_t delivered = receiver_->node.delivered;
  SendUntilRises(sender_->node.unreachable);
  EXPECT_EQ(receiver_->node.delivered, delivered);
  receiver_->streams().Close();
}

}  // namespace
}  // namespace kdb::member
