// Two operators in different namespaces watch one cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/bad_days_fixture_test.h"

namespace kdb::controller {
namespace {

class RivalsTest : public BadDaysFixture {
 protected:
  void RivalPassAfter(std::chrono::seconds time) {
    clock_.now += time;
    api_.Sync(store_);
    rival_.Run({"shop", "my"});
  }

  Reconciler rival_{{.api = api_,
                     .store = store_,
                     .open_database =
                         [this](const std::string&, const std::string&) {
                           return std::make_unique<tasks::FakeDatabase>(servers_);
                         },
                     .clock = clock_,
                     .metrics = metrics_,
                     .logger = obs::NullLogger(),
                     .platform = {.operator_namespace = "second"}}};
};

TEST_F(RivalsTest, OneActsAndAConditionNamesTheOtherUntilItIsGone) {
  Start();
  const int writes = api_.writes;
  for (int i = 0; i < 40; ++i) {
    RivalPassAfter(std::chrono::seconds(15));
    Pass();
  }
  EXPECT_EQ(api_.writes - writes, 4) << "two questions and two answers";
  EXPECT_EQ(Condition("SoleOperator"), "False OtherOperator");
  EXPECT_THAT(Message("SoleOperator"), ::testing::HasSubstr("the one in second waits"));
  PassAfter(std::chrono::minutes(10));
  EXPECT_EQ(Condition("SoleOperator"), "none");
}

TEST_F(RivalsTest, TheOtherTakesOverWhenItGetsNoAnswer) {
  Start();
  const auto pods = PodUids();
  for (const int wait : {0, 89}) RivalPassAfter(std::chrono::seconds(wait));
  EXPECT_EQ(Status()["operator"]["namespace"], "kdb-system");
  RivalPassAfter(std::chrono::seconds(1));
  EXPECT_EQ(Status()["operator"], (Json{{"namespace", "second"}}));
  RunPods();
  EXPECT_EQ(PodUids(), pods);
}

}  // namespace
}  // namespace kdb::controller
