#include "pkg/proxy/commands/local_shards.h"

#include <utility>

#include "pkg/proxy/commands/local_fixture_test.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::proxy {
namespace {

class LocalShardsTest : public routing::RouterFixture {
 protected:
  void Ask() {
    AskAllShards(
        *router_, *executor_, *redis::FindCommand("dbsize"), {"dbsize"},
        [this](std::vector<std::string> replies) { asked_.push_back(std::move(replies)); });
  }

  std::vector<std::vector<std::string>> asked_;
};

TEST_F(LocalShardsTest, BringsTheRepliesOnce) {
  routing::ScriptedLink& link = Ready();
  Ask();
  Settle();
  link.ReadExecuted(0, {routing::TextResult(":3\r\n")});
  RunFor(2 * kShardsPatience);
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_EQ(asked_[0], std::vector<std::string>{":3\r\n"});
}

TEST_F(LocalShardsTest, DoesNotWaitForAnElection) {
  routing::ScriptedLink& link = Ready();
  Ask();
  RunFor(kShardsPatience + std::chrono::milliseconds(1));
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_TRUE(asked_[0].at(0).starts_with("-TIMEOUT ")) << asked_[0][0];
  link.ReadExecuted(0, {routing::TextResult(":3\r\n")});
  EXPECT_EQ(asked_.size(), 1u);
}

TEST_F(LocalShardsTest, AQuestionForOneDatabaseGetsOneAnswerInTime) {
  AskDatabase(*router_, *executor_, *redis::FindCommand("dbsize"), 2,
              [this](std::vector<std::string> replies) { asked_.push_back(std::move(replies)); });
  RunFor(kShardsPatience + std::chrono::milliseconds(1));
  ASSERT_EQ(asked_.size(), 1u);
  EXPECT_TRUE(asked_[0].at(0).starts_with("-TIMEOUT the database's")) << asked_[0][0];
  RunFor(std::chrono::minutes(1));
  EXPECT_EQ(asked_.size(), 1u);
}

TEST_F(LocalShardsTest, DoesNotWaitForMetaEither) {
  ScriptedCatalog catalog;
  catalog.hold = true;
  std::vector<absl::Status> answers;
  auto ask = [&] {
    AskMeta(catalog, *executor_, [&answers](const absl::StatusOr<metapb::QueryReply>& meta) {
      answers.push_back(meta.status());
    });
  };
  ask();
  RunFor(kShardsPatience + std::chrono::milliseconds(1));
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_TRUE(absl::IsDeadlineExceeded(answers[0])) << answers[0];
  catalog.held(metapb::QueryReply());
  ask();
  catalog.held(metapb::QueryReply());
  RunFor(2 * kShardsPatience);
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_TRUE(answers[1].ok());
}

}  // namespace
}  // namespace kdb::proxy
