// RaftTransport to RaftService over real sockets on loopback.
#include "pkg/member/raft_transport.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/net/listener.h"
#include "pkg/net/loop.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::member {
namespace {

using raft::Message;
using raft::MessageType;

MemberIdentity MemberWithId(raft::NodeId id) {
  return {.cluster_id = "c1",
          .gid = 7,
          .id = id,
          .uuid = "uuid-" + std::to_string(id),
          .apply_level = shard::kFloor.groups,
          .run = id};
}

raftpb::Hello HelloFrom1To2() {
  return HelloTo(MemberWithId(1), {.id = 2, .uuid = "uuid-2", .address = ""});
}

// Collects what other threads report. Readers get copies, because a second lane or a new dial may
// add an item at any time.
template <typename T>
class Reports {
 public:
  void Add(T item) {
    MutexLock lock(mu_);
    items_.push_back(std::move(item));
    changed_.NotifyAll();
  }
  // False: fewer than `count` items came in time.
  bool Await(size_t count, std::chrono::milliseconds limit = std::chrono::minutes(2)) {
    const auto deadline = std::chrono::steady_clock::now() + limit;
    MutexLock lock(mu_);
    while (items_.size() < count && changed_.WaitUntil(mu_, deadline)) {
    }
    return items_.size() >= count;
  }
  std::vector<T> All() {
    MutexLock lock(mu_);
    return items_;
  }

 private:
  Mutex mu_;
  CondVar changed_;
  std::vector<T> items_ ABSL_GUARDED_BY(mu_);
};

// A member's receiving side.
class Receiver final : public RaftSink {
 public:
  explicit Receiver(raft::NodeId id) : self(MemberWithId(id)) { service.Attach(this); }
  ~Receiver() override {
    Stop();
    service.Detach();
  }

  void Serve(int port = 0) {
    auto listener = net::Listener::Start(
        loop,
        {.address = "127.0.0.1:" + std::to_string(port),
         .services = {{net::Service::kRaft,
                       [this](auto connection) { return service.Open(std::move(connection)); }}},
         .others = {}});
    ASSERT_TRUE(listener.ok()) << listener.status();
    listener_ = *std::move(listener);
  }
  void Stop() { listener_.reset(); }
  raftnode::Peer peer() const {
    return {.id = self.id,
            .uuid = self.uuid,
            .address = "127.0.0.1:" + std::to_string(listener_->port())};
  }

  absl::StatusOr<bool> Accept(const raftpb::Hello& hello, const std::string&) override {
    absl::Status status = CheckHello(hello, self);
    (status.ok() ? welcome : refused).Add(hello.from_id());
    if (!status.ok()) return status;
    return admits;
  }
  void Deliver(std::vector<Message> messages) override {
    for (Message& message : messages) got.Add(std::move(message));
  }

  const MemberIdentity self;
  Reports<Message> got;
  Reports<raft::NodeId> welcome;
  Reports<raft::NodeId> refused;
  net::Loop loop{"receiver"};
  RaftService service{self.uuid, obs::NullLogger(), std::chrono::hours(1)};
  bool admits = true;  // the loop's

 private:
  std::unique_ptr<net::Listener> listener_;
};

class RaftTransportTest : public ::testing::Test {
 protected:
  void Start(TransportOptions options = {}, int max_silent_looks = 1'000'000) {
    options.max_silent_looks = max_silent_looks;
    transport_ = std::make_unique<RaftTransport>(
        options, loop_.dialer(), MemberWithId(1), obs::NullLogger(), metrics_,
        [this](raft::NodeId peer, const absl::Status&) { unreachable_.Add(peer); },
        [this](const raftnode::Peer&, uint64_t run) { answers_.Add(run); });
  }
  static Message Append(raft::Index index, size_t bytes = 10) {
    Message m;
    m.type = MessageType::kAppend;
    m.from = 1;
    m.to = 2;
    m.index = index;
    m.entries.push_back({.index = index + 1,
                         .term = 3,
                         .type = raft::EntryType::kNormal,
                         .data = Payload(std::string(bytes, 'x'))});
    return m;
  }
  static Message Heartbeat(uint64_t context) {
    Message m;
    m.from = 1;
    m.to = 2;
    m.context = context;
    return m;
  }
  // Sends until one arrives: while a stream is down messages are dropped.
  void SendUntilDelivered() {
    const size_t before = peer_.got.All().size();
    constexpr int kMostTries = 12'000;
    for (int tries = 0; tries < kMostTries; ++tries) {
      transport_->Send({Heartbeat(0)});
      if (peer_.got.Await(before + 1, std::chrono::milliseconds(10))) return;
    }
    FAIL() << "no heartbeat arrived";
  }

  net::Loop loop_{"sender"};
  obs::Registry metrics_;
  Reports<raft::NodeId> unreachable_;
  Reports<uint64_t> answers_;
  Receiver peer_{2};
  std::unique_ptr<RaftTransport> transport_;
};

TEST_F(RaftTransportTest, MessagesOfALaneArriveInOrder) {
  Start();
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  for (raft::Index i = 0; i < 1'000; ++i) {
    transport_->Send({Append(i), Heartbeat(i), Append(1'000 + i)});
  }
  ASSERT_TRUE(peer_.got.Await(3'000));
  uint64_t heartbeats = 0;
  std::vector<raft::Index> appends;
  for (const Message& m : peer_.got.All()) {
    if (m.type == MessageType::kHeartbeat) {
      EXPECT_EQ(m.context, heartbeats++);
    } else {
      appends.push_back(m.index);
      EXPECT_EQ(m.entries.at(0).data.view(), "xxxxxxxxxx");
    }
  }
  EXPECT_EQ(heartbeats, 1'000u);
  for (size_t i = 0; i < appends.size(); ++i) EXPECT_EQ(appends[i], i / 2 + (i % 2) * 1'000);
  EXPECT_EQ(peer_.welcome.All(), (std::vector<raft::NodeId>{1, 1})) << "two lanes";
}

// When the leader is gone, those that are left must not begin to look for each other.
TEST_F(RaftTransportTest, StreamsAreHeldWithoutMessages) {
  Start();
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  EXPECT_TRUE(peer_.welcome.Await(2));
  const int port = std::stoi(peer_.peer().address.substr(peer_.peer().address.rfind(':') + 1));
  peer_.Stop();
  peer_.Serve(port);
  EXPECT_TRUE(peer_.welcome.Await(4));
  EXPECT_TRUE(peer_.got.All().empty());
}

TEST_F(RaftTransportTest, HellosAndProbesAreAnsweredWithTheRun) {
  Start({.look_every = std::chrono::milliseconds(1)});
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  EXPECT_TRUE(answers_.Await(7));
  EXPECT_THAT(answers_.All(), ::testing::Each(peer_.service.run()));
}

TEST_F(RaftTransportTest, ASilentStreamIsDialledAgain) {
  Start({.look_every = std::chrono::milliseconds(1)}, /*max_silent_looks=*/20);
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  ASSERT_TRUE(answers_.Await(1));
  // The peer's kernel still acknowledges all bytes.
  peer_.loop.RunAndWait([&] { EXPECT_TRUE(unreachable_.Await(1, std::chrono::seconds(30))); });
  SendUntilDelivered();
}

TEST_F(RaftTransportTest, MessagesOfARunThatWasPutOffArriveOnceItIsAdmitted) {
  Start({.look_every = std::chrono::hours(1)});
  peer_.admits = false;
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  transport_->Send({Heartbeat(1)});
  ASSERT_TRUE(peer_.welcome.Await(3)) << "three frames";
  peer_.loop.RunAndWait([&] {
    EXPECT_TRUE(peer_.got.All().empty());
    EXPECT_TRUE(peer_.service.SecondRuns().empty());
    peer_.admits = true;
    peer_.service.Reconsider();
    EXPECT_EQ(peer_.got.All().size(), 1u);
  });
}

TEST_F(RaftTransportTest, AnEntryOfTheLargestCommand) {
  Start();
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  transport_->Send({Append(0, 33 << 20)});
  ASSERT_TRUE(peer_.got.Await(1));
  EXPECT_EQ(peer_.got.All()[0].entries[0].data.size(), 33u << 20);
}

TEST_F(RaftTransportTest, AStreamForSomeoneElseIsRefused) {
  Start();
  peer_.Serve();
  raftnode::Peer mistaken = peer_.peer();
  mistaken.uuid = "uuid-of-an-older-directory";
  transport_->SetPeers({mistaken}, 0);
  transport_->Send({Heartbeat(1)});
  EXPECT_TRUE(peer_.refused.Await(1));
  EXPECT_TRUE(unreachable_.Await(1));
  EXPECT_THAT(unreachable_.All(), ::testing::Each(2u));
  EXPECT_TRUE(peer_.got.All().empty());
}

TEST(CheckHelloTest, AReleaseBelowTheFloorIsRefusedWithTheStep) {
  for (const uint64_t gid : {0, 7}) {
    MemberIdentity self = MemberWithId(2);
    raftpb::Hello hello = HelloFrom1To2();
    self.gid = gid;
    hello.set_gid(gid);
    hello.set_apply_level(shard::kFloor.OfGroup(gid));
    EXPECT_EQ(CheckHello(hello, self), absl::OkStatus());
    hello.set_apply_level(hello.apply_level() - 1);
    EXPECT_THAT(CheckHello(hello, self).ToString(),
                ::testing::ContainsRegex("^FAILED_PRECONDITION: member 1 runs a release before "
                                         ".*kdbctl upgrade finalize"));
  }
}

TEST(CheckHelloTest, OnlyMetaMayMixArchitectures) {
  MemberIdentity self = MemberWithId(2);
  raftpb::Hello hello = HelloFrom1To2();
  EXPECT_NE(hello.architecture(), "");
  EXPECT_EQ(CheckHello(hello, self), absl::OkStatus());
  hello.set_architecture("other");
  EXPECT_THAT(CheckHello(hello, self).ToString(),
              ::testing::StartsWith("FAILED_PRECONDITION: member 1 runs on other"));
  self.gid = 0;
  hello.set_gid(0);
  EXPECT_EQ(CheckHello(hello, self), absl::OkStatus());
}

TEST_F(RaftTransportTest, NamesWhatDoesNotMatch) {
  const raftpb::Hello hello = HelloFrom1To2();
  EXPECT_TRUE(CheckHello(hello, MemberWithId(2)).ok());
  auto refusal = [&](auto change) {
    raftpb::Hello other = hello;
    change(other);
    absl::Status status = CheckHello(other, MemberWithId(2));
    EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
    return std::string(status.message());
  };
  using ::testing::HasSubstr;
  EXPECT_THAT(
      refusal([](auto& h) { h.set_cluster_id("c2"); }),
      HasSubstr("of cluster c2 (directory uuid-2), found member 2 of group 7 of cluster c1"));
  EXPECT_THAT(refusal([](auto& h) { h.set_gid(8); }),
              HasSubstr("group 8 of cluster c1 (directory uuid-2), found member 2 of group 7"));
  EXPECT_THAT(
      refusal([](auto& h) { h.set_to_id(3); }),
      HasSubstr("expected member 3 of group 7 of cluster c1 (directory uuid-2), found member 2"));
  EXPECT_THAT(
      refusal([](auto& h) { h.set_to_uuid("x"); }),
      HasSubstr("(directory x), found member 2 of group 7 of cluster c1 (directory uuid-2)"));
}

TEST_F(RaftTransportTest, ReconnectsAfterThePeerRestarted) {
  Start();
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  SendUntilDelivered();
  int port = std::stoi(peer_.peer().address.substr(peer_.peer().address.rfind(':') + 1));
  peer_.Stop();
  EXPECT_TRUE(unreachable_.Await(1));
  peer_.Serve(port);
  SendUntilDelivered();
}

TEST_F(RaftTransportTest, FollowsAPeerToItsNewAddress) {
  Start();
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  SendUntilDelivered();
  peer_.Stop();
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  SendUntilDelivered();
}

TEST_F(RaftTransportTest, ADeadPeerIsUnreachable) {
  Start();
  peer_.Serve();
  raftnode::Peer dead = peer_.peer();
  peer_.Stop();
  transport_->SetPeers({dead}, 0);
  transport_->Send({Append(0)});
  EXPECT_TRUE(unreachable_.Await(1));
}

// What cannot leave is bounded: a peer whose name takes for ever, here a loop that does not turn.
TEST_F(RaftTransportTest, AFullQueueDropsAndSaysSo) {
  Start({.max_queued_bytes = 100'000, .max_request_bytes = 20'000});
  peer_.Serve();
  loop_.RunAndWait([&] {
    transport_->SetPeers({peer_.peer()}, 0);
    transport_->Send({Append(0, 150'000)});  // one message of any size
    for (raft::Index i = 1; i <= 10; ++i) transport_->Send({Append(i, 10'000)});
    EXPECT_EQ(unreachable_.All(), std::vector<raft::NodeId>(10, 2));
    transport_->Send({Heartbeat(1)});  // its lane is free
  });
  ASSERT_TRUE(peer_.got.Await(2));
  EXPECT_EQ(peer_.got.All().size(), 2u);
}

TEST_F(RaftTransportTest, ALargeEntryMayFollowSmallOnes) {
  Start({.max_queued_bytes = 100'000, .max_request_bytes = 20'000});
  peer_.Serve();
  loop_.RunAndWait([&] {
    transport_->SetPeers({peer_.peer()}, 0);
    transport_->Send({Append(0, 10'000), Append(1, 150'000)});
    EXPECT_TRUE(unreachable_.All().empty());
  });
  EXPECT_TRUE(peer_.got.Await(2));
}

TEST_F(RaftTransportTest, RefusesWithoutASinkAndAfterDetach) {
  Start();
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  SendUntilDelivered();
  peer_.service.Detach();
  const size_t before = peer_.got.All().size();
  transport_->Send({Heartbeat(1)});
  EXPECT_TRUE(unreachable_.Await(1));
  EXPECT_EQ(peer_.got.All().size(), before);
  peer_.service.Attach(&peer_);
  SendUntilDelivered();
}

// It may have gone back to an older state, by which the other is no member.
TEST_F(RaftTransportTest, AMemberThatStartedAgainJudgesStreamsAnew) {
  Start();
  peer_.Serve();
  transport_->SetPeers({peer_.peer()}, 0);
  SendUntilDelivered();
  ASSERT_TRUE(peer_.welcome.Await(2)) << "two lanes";
  peer_.service.Detach();
  peer_.service.Attach(&peer_);
  SendUntilDelivered();
  EXPECT_TRUE(peer_.welcome.Await(3));
}

// What a stranger may send instead of a stream, and what it is told.
class RaftServiceTest : public ::testing::Test {
 protected:
  class Told final : public net::Handler {
   public:
    explicit Told(Reports<absl::Status>& ends) : ends_(ends) {}
    absl::Status OnFrame(std::string_view) override { return absl::OkStatus(); }
    void OnClosed(const absl::Status& why) override { ends_.Add(why); }

   private:
    Reports<absl::Status>& ends_;
  };

  absl::Status Send(const std::vector<std::string>& frames) {
    Reports<absl::Status> ends;
    auto connection = net::Connection::Dial(loop_.dialer(), peer_.peer().address,
                                            net::Service::kRaft, std::make_unique<Told>(ends));
    for (const std::string& frame : frames) connection->Send(frame);
    EXPECT_TRUE(ends.Await(1));
    loop_.RunAndWait([] {});
    return ends.All().at(0);
  }
  static raftpb::StreamRequest Hello() {
    raftpb::StreamRequest request;
    *request.mutable_hello() = HelloFrom1To2();
    return request;
  }

  RaftServiceTest() { peer_.Serve(); }

  net::Loop loop_{"stranger"};
  Receiver peer_{2};
};

TEST_F(RaftServiceTest, EndsStreamsOfGarbage) {
  EXPECT_EQ(Send({net::ToFrame("\xff\xff\xff")}).message(), "a malformed raft frame");
  EXPECT_EQ(Send({net::ToFrame("")}).message(), "the stream did not open with a hello");
  raftpb::StreamRequest forged;
  forged.add_messages()->set_from(9);
  EXPECT_EQ(Send({net::ToFrame(Hello()), net::ToFrame(forged)}).message(),
            "a message from member 9 on the stream of member 1");
  raftpb::StreamRequest other = Hello();
  other.mutable_hello()->set_run(5);
  EXPECT_EQ(Send({net::ToFrame(Hello()), net::ToFrame(other)}).message(),
            "the stream has changed its sender");
  raftpb::StreamRequest unknown;
  unknown.add_messages()->set_type(99);
  EXPECT_EQ(Send({net::ToFrame(Hello()), net::ToFrame(unknown)}).message(),
            "raft message of unknown type 99");
  EXPECT_TRUE(peer_.got.All().empty());
}

// 4 MiB of empty messages would be half a gigabyte once parsed.
TEST_F(RaftServiceTest, AStrangersFrameIsNotParsed) {
  EXPECT_EQ(Send({net::ToFrame(std::string(1 << 20, '\x12') + std::string(1 << 20, '\0'))}).code(),
            absl::StatusCode::kDataLoss);
}

}  // namespace
}  // namespace kdb::member
