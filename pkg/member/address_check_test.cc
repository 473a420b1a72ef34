#include "pkg/member/address_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <sstream>

#include "pkg/testing/manual.h"

namespace kdb::member {
namespace {

using ::testing::HasSubstr;

constexpr uint64_t kOwnRun = 7;
constexpr char kLocalCaller[] = "ipv4:127.0.0.1:4000";
constexpr char kRemoteCaller[] = "ipv4:203.0.113.9:4000";

// The processes that answer, by address.
class AnsweringServers final : public rpc::AdminCalls {
 public:
  using Addresses = std::vector<std::string>;
  struct Process {
    std::string uuid;
    uint64_t run = 0;
    uint64_t leader = 0;
  };

  Replies<shardpb::IdentifyReply> Identify(const Addresses& addresses, Timeout) override {
    return Ask<shardpb::IdentifyReply>(addresses, [](const Process& process, auto& reply) {
      reply.set_uuid(process.uuid);
      reply.set_run(process.run);
    });
  }
  Replies<shardpb::StatusReply> Status(const Addresses& addresses, Timeout) override {
    return Ask<shardpb::StatusReply>(
        addresses, [](const Process& process, auto& reply) { reply.set_leader(process.leader); });
  }
  Replies<shardpb::AcceptBirthReply> AcceptBirth(const Addresses&, const catalog::BirthCertificate&,
                                                 Timeout) override {
    return {Forbidden()};
  }
  absl::Status OwnSlots(const std::string&, const shardpb::OwnSlotsRequest&, Timeout,
                        std::string*) override {
    return Forbidden();
  }
  absl::Status ChangeMembers(const std::string&, const memberpb::ChangeMembersRequest&, Timeout,
                             memberpb::ChangeMembersReply*, std::string*) override {
    return Forbidden();
  }
  absl::Status ListMembers(const std::string&, const memberpb::ListMembersRequest&, Timeout,
                           memberpb::ListMembersReply*, std::string*) override {
    return Forbidden();
  }
  absl::Status TransferLeader(const std::string&, const shardpb::TransferLeaderRequest&, Timeout,
                              std::string*) override {
    return Forbidden();
  }

  std::map<std::string, Process> at;

 private:
  template <typename Reply, typename Fill>
  Replies<Reply> Ask(const Addresses& addresses, Fill fill) {
    Replies<Reply> replies;
    for (const std::string& address : addresses) {
      Reply reply;
      if (at.contains(address)) fill(at[address], reply);
      replies.push_back(at.contains(address) ? absl::StatusOr<Reply>(reply)
                                             : absl::UnavailableError("no answer"));
    }
    return replies;
  }
  static absl::Status Forbidden() {
    ADD_FAILURE() << "the check must only read";
    return absl::UnimplementedError("forbidden");
  }
};

class AddressCheckTest : public ::testing::Test {
 protected:
  void Start(bool was_member = true) {
    check_.emplace(
        AddressCheck::Parts{.run = kOwnRun,
                            .was_member = was_member,
                            .place = [this] { return place_; },
                            .on_proven = [this] { ++proofs_; },
                            .admin = servers_,
                            .executor = executor_,
                            .clock = clock_,
                            .logger = obs::StreamLogger(log_),
                            .leads_here = [this](const auto& at) { return here_.contains(at); }});
    EXPECT_EQ(check_->status().ok(), !was_member);
    check_->Start();
    executor_.RunReady();
  }
  void ExpectRefusal(const std::string& words) {
    EXPECT_TRUE(absl::IsUnavailable(check_->status()));
    EXPECT_THAT(check_->status().ToString(), HasSubstr(words));
    EXPECT_THAT(check_->status().ToString(), HasSubstr("restore a backup"));
    EXPECT_EQ(check_->unproven_address(), place_->self.address);
    EXPECT_EQ(proofs_, 0);
  }
  void ExpectProof() {
    EXPECT_EQ(check_->status(), absl::OkStatus());
    EXPECT_EQ(check_->unproven_address(), "");
    EXPECT_FALSE(check_->found_original());
    EXPECT_EQ(proofs_, 1);
    EXPECT_EQ(executor_.timers(), 0U);
  }

  std::optional<AddressCheck::Place> place_ =
      AddressCheck::Place{.gid = 0, .self = {1, "own", "a:1"}, .peers = {"b:1", "c:1"}};
  AnsweringServers servers_;
  testing::ManualExecutor executor_;
  testing::ManualClock clock_;
  std::ostringstream log_;
  std::set<std::string> here_;
  int proofs_ = 0;
  std::optional<AddressCheck> check_;
};

TEST_F(AddressCheckTest, AMemberThatIsBornInThisProcessNeedsNoProof) {
  Start(/*was_member=*/false);
  ExpectProof();
}

TEST_F(AddressCheckTest, ARestartedMemberFindsItselfAtItsAddress) {
  servers_.at["a:1"] = {"own", kOwnRun};
  servers_.at["b:1"] = {"peer", 8};
  Start();
  ExpectProof();
}

TEST_F(AddressCheckTest, ACopyNamesItsOriginalOfAnyRelease) {
  for (const uint64_t run : {8, 0}) {
    servers_.at["a:1"] = {"own", run};
    Start();
    ExpectRefusal("a copy of a disk: another process is member 1 of the meta group at a:1");
    EXPECT_TRUE(check_->found_original());
  }
}

TEST_F(AddressCheckTest, ACopyStaysOutWhileItsOriginalComesAndGoes) {
  Start();
  ExpectRefusal("does not lead to this server (no answer)");
  EXPECT_FALSE(check_->found_original());
  servers_.at["a:1"] = {"own", 8};
  executor_.FireTimer();
  ExpectRefusal("a copy of a disk");
  servers_.at["a:1"] = {"stranger", 9};
  executor_.FireTimer();
  ExpectRefusal("another server answers there");
}

TEST_F(AddressCheckTest, AMovedMemberPassesOnceItsAddressIsUpdated) {
  servers_.at["new:1"] = {"own", kOwnRun};
  Start();
  ExpectRefusal("kdbctl member update");
  place_->self.address = "new:1";
  executor_.FireTimer();
  ExpectProof();
}

TEST_F(AddressCheckTest, PeersProveAnAddressThatTheServerCannotDial) {
  Start();
  place_->reached_by_peer = true;
  executor_.FireTimer();
  ExpectProof();
}

TEST_F(AddressCheckTest, OnlyACallerOfTheRegisteredAddressProvesIt) {
  Start();
  check_->NoteDialled("service:1", kLocalCaller);
  executor_.FireTimer();
  ExpectRefusal("load balancers");
  check_->NoteDialled("a:1", kLocalCaller);
  executor_.FireTimer();
  ExpectProof();
}

TEST_F(AddressCheckTest, ACallerProvesNothingAgainstTheOriginalOrForAnotherAddress) {
  servers_.at["a:1"] = {"own", 8};
  Start();
  check_->NoteDialled("a:1", kLocalCaller);
  executor_.FireTimer();
  ExpectRefusal("a copy of a disk");
  place_->self.address = "new:1";
  executor_.FireTimer();
  ExpectRefusal("no answer");
}

TEST_F(AddressCheckTest, ACopyThatKeepsItsHostNameWaitsForTheLeader) {
  servers_.at["a:1"] = {"own", kOwnRun};
  servers_.at["c:1"] = {"peer", 8, /*leader=*/2};
  Start();
  ExpectRefusal("the group's leader has not reached it");
}

TEST_F(AddressCheckTest, ACallerCountsThatCameBeforeTheMemberRan) {
  const auto place = std::exchange(place_, std::nullopt);
  Start();
  check_->NoteDialled("a:1", kRemoteCaller);
  place_ = place;
  executor_.FireTimer();
  ExpectProof();
}

TEST_F(AddressCheckTest, ANameThatThisMachineMapsToItselfNeedsACallerFromElsewhere) {
  auto catalog = std::make_shared<catalog::Catalog>();
  catalog->add_groups()->add_members()->set_address("kv:1");
  place_->peers.clear();
  place_->catalog = catalog;
  here_ = {"a:1"};
  servers_.at["a:1"] = {"own", kOwnRun};
  Start();
  check_->NoteDialled("a:1", kLocalCaller);
  executor_.FireTimer();
  ExpectRefusal("/etc/hosts");
  ExpectRefusal("also has kv:1");
  check_->NoteDialled("a:1", kRemoteCaller);
  executor_.FireTimer();
  ExpectProof();
}

TEST_F(AddressCheckTest, AClusterOnOneMachineMayUseItsHostName) {
  here_ = {"a:1", "b:1", "c:1"};
  servers_.at["a:1"] = {"own", kOwnRun};
  Start();
  ExpectProof();
}

TEST_F(AddressCheckTest, AnIpAddressNeedsNoCaller) {
  place_->self.address = "10.0.0.1:1";
  here_ = {"10.0.0.1:1"};
  servers_.at["10.0.0.1:1"] = {"own", kOwnRun};
  Start();
  ExpectProof();
}

TEST_F(AddressCheckTest, AnObstacleOutweighsAllProofsButAPeer) {
  place_->obstacle = absl::UnavailableError("wait, or restore a backup");
  servers_.at["a:1"] = {"own", kOwnRun};
  Start();
  check_->NoteDialled("a:1", kRemoteCaller);
  executor_.FireTimer();
  ExpectRefusal("wait");
  place_->reached_by_peer = true;
  executor_.FireTimer();
  ExpectProof();
}

TEST_F(AddressCheckTest, WaitsUntilTheMemberRuns) {
  const auto place = std::exchange(place_, std::nullopt);
  servers_.at["a:1"] = {"own", kOwnRun};
  Start();
  EXPECT_FALSE(check_->status().ok());
  place_ = place;
  executor_.FireTimer();
  ExpectProof();
}

TEST_F(AddressCheckTest, SlowsDownAndWarnsOnceWhenTheRefusalLasts) {
  Start();
  for (int i = 0; i < 10; ++i) executor_.FireTimer();
  EXPECT_EQ(executor_.next_timer(), AddressCheck::kLongestPause);
  EXPECT_EQ(log_.str(), "");
  clock_.now += AddressCheck::kWarnAfter;
  for (int i = 0; i < 2; ++i) executor_.FireTimer();
  EXPECT_EQ(log_.str(), "warning: " + std::string(check_->status().message()) + "\n");
}

}  // namespace
}  // namespace kdb::member
