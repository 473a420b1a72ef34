// Connections by name to sockets on loopback; the test plays the name server.
#include "pkg/net/dialer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>
#include <optional>

#include "pkg/net/fixture_test.h"
#include "pkg/net/scripted_names_test.h"
#include "pkg/testing/manual.h"

namespace kdb::net {
namespace {

using ::testing::HasSubstr;

// A server may be at 127.0.0.1 and 127.0.0.2, on the same port.
class DialerTest : public ::testing::Test {
 protected:
  struct Dialled {
    Dialer::Cancel cancel;
    std::promise<std::string> end;  // where it got, or why nowhere
    bool moved = false;
  };

  DialerTest() { dialer_.emplace(loop_.io(), clock_, std::make_unique<ScriptedNames>(script_)); }
  ~DialerTest() override {
    loop_.RunAndWait([this] {
      for (const auto& dialled : all_) dialled->cancel();
      dialer_.reset();
    });
  }

  Dialled& Start() {
    Dialled& dialled = *all_.emplace_back(std::make_unique<Dialled>());
    auto done = [&dialled](absl::StatusOr<asio::ip::tcp::socket> socket) {
      dialled.end.set_value(socket.ok() ? socket->remote_endpoint().address().to_string()
                                        : std::string(socket.status().message()));
    };
    loop_.RunAndWait([&] {
      clock_.now += Names::kAskEvery;
      dialled.cancel =
          dialer_->Start(host_ + ":" + std::to_string(port_),
                         {.done = done, .moved = [&dialled] { dialled.moved = true; }});
    });
    return dialled;
  }
  static std::string End(Dialled& dialled) { return dialled.end.get_future().get(); }
  // The answer of the name server to the oldest question.
  void Find(const std::vector<std::string>& addresses) {
    loop_.RunAndWait([&] { script_.Find(addresses); });
  }
  // From earlier.
  void Know(const std::vector<std::string>& addresses) {
    loop_.RunAndWait([&] { dialer_->Prepare("kv-0:1"); });
    Find(addresses);
  }
  // 127.0.0.1 answers nobody any more.
  void Silence() {
    ASSERT_EQ(::listen(first_.fd(), 0), 0);
    fills_backlog_.Connect(port_);
  }

  std::string host_ = "kv-0";
  testing::ManualClock clock_;
  NameScript script_;
  Loop loop_{"test"};
  std::optional<Dialer> dialer_;
  RawSocket first_, second_, fills_backlog_;
  const int port_ = first_.Listen(1);
  std::vector<std::unique_ptr<Dialled>> all_;
};

TEST_F(DialerTest, ANameThatIsNotKnownIsLookedUp) {
  Dialled& dialled = Start();
  Find({"127.0.0.1"});
  EXPECT_EQ(End(dialled), "127.0.0.1");
}

TEST_F(DialerTest, TheLastAddressIsDialledBesideTheLookUp) {
  Know({"127.0.0.1"});
  Dialled& dialled = Start();
  EXPECT_EQ(End(dialled), "127.0.0.1");
  Find({"127.0.0.1"});
  EXPECT_FALSE(dialled.moved);
}

TEST_F(DialerTest, WhatAnswersAtAnAddressThatTheNameHasLeftIsLeft) {
  Know({"127.0.0.1"});
  Dialled& dialled = Start();
  EXPECT_EQ(End(dialled), "127.0.0.1");
  Find({"127.0.0.2"});
  EXPECT_TRUE(dialled.moved);
}

TEST_F(DialerTest, AnAnswerWithoutItsFamilySaysNothingOfAnAddress) {
  Know({"127.0.0.1"});
  Dialled& dialled = Start();
  EXPECT_EQ(End(dialled), "127.0.0.1");
  Find({"::1"});
  EXPECT_FALSE(dialled.moved);
}

TEST_F(DialerTest, TheNewAddressIsDialledWhileTheLastOneIsSilent) {
  Silence();
  second_.Listen(2, port_);
  Know({"127.0.0.1"});
  Dialled& dialled = Start();
  Find({"127.0.0.2"});
  EXPECT_EQ(End(dialled), "127.0.0.2");
}

TEST_F(DialerTest, AServerThatMovesWhileItIsDialledIsFollowed) {
  Silence();
  second_.Listen(2, port_);
  Dialled& dialled = Start();
  Find({"127.0.0.1"});
  Await(loop_, [this] {
    bool asked = false;
    loop_.RunAndWait([&] {
      clock_.now += Names::kAskEvery;
      asked = !script_.pending.empty();
    });
    return asked;
  });
  Find({"127.0.0.2"});
  EXPECT_EQ(End(dialled), "127.0.0.2");
}

// With a dead name server that would take as long as the time-out.
TEST_F(DialerTest, WhenTheLastAddressRefusesNobodyWaitsForTheLookUp) {
  first_.Close();
  Know({"127.0.0.1"});
  EXPECT_THAT(End(Start()), HasSubstr("refused"));
}

TEST_F(DialerTest, AnAddressThatIsSilentHoldsUpTheNextOneForAMoment) {
  Silence();
  second_.Listen(2, port_);
  Dialled& dialled = Start();
  Find({"127.0.0.1", "127.0.0.2"});
  EXPECT_EQ(End(dialled), "127.0.0.2");
}

TEST_F(DialerTest, AServerMayListenToOneFamilyOnly) {
  Dialled& dialled = Start();
  Find({"::1", "127.0.0.1"});
  EXPECT_EQ(End(dialled), "127.0.0.1");
}

TEST_F(DialerTest, SaysWhyTheNameIsNotFound) {
  Dialled& dialled = Start();
  loop_.RunAndWait([this] { script_.Fail("no such name"); });
  EXPECT_EQ(End(dialled), "looking up kv-0:" + std::to_string(port_) + ": no such name");
}

TEST_F(DialerTest, ANameServerThatIsSilentTimesOut) {
  EXPECT_EQ(End(Start()), "looking up kv-0:" + std::to_string(port_) + ": timed out");
}

TEST_F(DialerTest, ASourceThatTheSendersNameLacksIsNotDialled) {
  host_ = "kv-0.svc";
  loop_.RunAndWait([this] {
    dialer_->NoteHeard("kv-0.svc:1", "127.0.0.1:4711", {"127.0.0.2", "?"});
  });
  Dialled& dialled = Start();
  loop_.RunAndWait([this] { script_.Fail("no such name"); });
  EXPECT_THAT(End(dialled), HasSubstr("no such name"));
}

TEST_F(DialerTest, TellsWhetherANameHasLeftAnAddress) {
  Know({"127.0.0.2"});
  loop_.RunAndWait([this] {
    EXPECT_THAT(dialer_->FoundIps("kv-0:1"), ::testing::ElementsAre("127.0.0.2"));
    EXPECT_TRUE(dialer_->HasMoved("kv-0:1", asio::ip::make_address("127.0.0.1")));
    EXPECT_FALSE(dialer_->HasMoved("kv-0:1", asio::ip::make_address("127.0.0.2")));
    EXPECT_FALSE(dialer_->HasMoved("kv-0:1", {}));
  });
}

TEST_F(DialerTest, AServerIsFoundWhereItCameFrom) {
  host_ = "kv-0.svc";
  Dialled& dialled = Start();
  loop_.RunAndWait(
      [this] { dialer_->NoteHeard("kv-0.svc:1", "[::ffff:127.0.0.1]:4711", {"127.0.0.1"}); });
  EXPECT_EQ(End(dialled), "127.0.0.1");
  EXPECT_EQ(End(Start()), "127.0.0.1");
}

}  // namespace
}  // namespace kdb::net
