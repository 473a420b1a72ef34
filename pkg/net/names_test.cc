#include "pkg/net/names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/net/scripted_names_test.h"
#include "pkg/testing/manual.h"

namespace kdb::net {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

// What a listener was told: addresses, or why there are none.
class Heard final : public Names::Listener {
 public:
  void OnFound(const IpAddresses& addresses) override {
    for (const auto& address : addresses) told.push_back(address.to_string());
  }
  void OnNotFound(const absl::Status& why) override { told.emplace_back(why.message()); }

  std::vector<std::string> told;
};

class NamesTest : public ::testing::Test {
 protected:
  // What is known at once.
  std::vector<std::string> Ask() { return Ask(host_); }
  std::vector<std::string> Ask(const std::string& host) {
    std::vector<std::string> known;
    last_ = names_.Ask(host, heard_);
    for (const auto& address : last_.addresses) known.push_back(address.to_string());
    return known;
  }
  void NoteHeard(const std::string& address) {
    names_.NoteHeard(host_, asio::ip::make_address(address));
  }

  std::string host_ = "kv-0.db.shop.svc";
  testing::ManualClock clock_;
  NameScript script_;
  Names names_{std::make_unique<ScriptedNames>(script_), clock_};
  std::shared_ptr<Heard> heard_ = std::make_shared<Heard>();
  Names::Answer last_;
};

TEST_F(NamesTest, WhatWasFoundIsThereWhileTheNameIsLookedUpAgain) {
  EXPECT_THAT(Ask(), IsEmpty());
  EXPECT_TRUE(last_.pending);
  script_.Find({"10.0.0.1"});
  EXPECT_THAT(heard_->told, ElementsAre("10.0.0.1"));
  clock_.now += seconds(60);
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.1"));
  EXPECT_TRUE(last_.pending);
  script_.Find({"10.0.0.2"});
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.2"));
}

TEST_F(NamesTest, ADeadNameServerTakesNothingAway) {
  Ask();
  script_.Find({"10.0.0.1"});
  for (int i = 0; i < 3; ++i) {
    clock_.now += seconds(60);
    EXPECT_THAT(Ask(), ElementsAre("10.0.0.1"));
    script_.Fail("no answer");
  }
  EXPECT_THAT(heard_->told, ElementsAre("10.0.0.1", "no answer", "no answer", "no answer"));
}

TEST_F(NamesTest, ANameIsLookedUpOnceForAllAndNotTooOften) {
  for (int i = 0; i < 5; ++i) Ask();
  Ask("kv-1");
  ASSERT_EQ(script_.pending.size(), 2u) << "they do not wait for each other";
  EXPECT_EQ(script_.pending[1].host, "kv-1");
  clock_.now += Names::kAskEvery;
  Ask();
  EXPECT_EQ(script_.pending.size(), 2u) << "that one is still under way";
  script_.Fail("no such name");
  EXPECT_EQ(heard_->told.size(), 6u);
  Ask();
  EXPECT_TRUE(last_.pending) << "it was asked long enough ago";
  script_.Take();
  script_.Fail("no such name");
  Ask();
  EXPECT_FALSE(last_.pending);
  EXPECT_EQ(last_.error.message(), "no such name");
}

TEST_F(NamesTest, AnAddressThatWorkedIsFirst) {
  Ask();
  script_.Find({"fd00::1", "10.0.0.1"});
  names_.NoteOpened(host_, asio::ip::make_address("10.0.0.1"));
  clock_.now += seconds(60);
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.1", "fd00::1"));
  script_.Find({"fd00::1", "10.0.0.1"});
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.1", "fd00::1"));
}

// A member started again, and name servers do not know its new address yet, or do not answer.
TEST_F(NamesTest, AServerThatCameItselfIsWhereItCameFrom) {
  NoteHeard("10.0.0.7");
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.7"));
  script_.Find({"10.0.0.1"});
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.7", "10.0.0.1"));
  clock_.now += seconds(60);
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.1")) << "name servers must know by now";
}

TEST_F(NamesTest, WhoeverWaitsForANameHearsAtOnceWhereItsServerCameFrom) {
  Ask();
  NoteHeard("10.0.0.7");
  EXPECT_THAT(heard_->told, ElementsAre("10.0.0.7"));
  script_.Fail("no answer");
  EXPECT_THAT(heard_->told, ElementsAre("10.0.0.7", "no answer"));
}

TEST_F(NamesTest, OutsideKubernetesASourceCountsOnlyWhileAllLookUpsHaveFailed) {
  host_ = "kv-0.example";
  NoteHeard("10.0.0.7");
  EXPECT_THAT(Ask(), IsEmpty());
  script_.Fail("no answer");
  clock_.now += seconds(1);
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.7"));
  script_.Find({"10.0.0.1"});
  clock_.now += seconds(1);
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.1"));
  script_.Fail("no answer");
  NoteHeard("10.0.0.7");
  EXPECT_THAT(Ask(), ElementsAre("10.0.0.1"));
}

TEST_F(NamesTest, PrepareAsksForWhatIsNotKnown) {
  names_.Prepare("kv-0");
  ASSERT_EQ(script_.pending.size(), 1u);
  script_.Find({"10.0.0.1"});
  clock_.now += seconds(60);
  names_.Prepare("kv-0");
  EXPECT_TRUE(script_.pending.empty());
}

TEST_F(NamesTest, RemembersABoundedNumberOfNames) {
  Ask("first");
  script_.Find({"10.0.0.1"});
  for (size_t i = 0; i < Names::kMaxNames; ++i) {
    clock_.now += seconds(1);
    names_.NoteHeard("kv-" + std::to_string(i) + ".svc", asio::ip::make_address("10.0.0.2"));
  }
  EXPECT_THAT(Ask("kv-1.svc"), ElementsAre("10.0.0.2"));
  EXPECT_THAT(Ask("first"), IsEmpty());
}

}  // namespace
}  // namespace kdb::net
