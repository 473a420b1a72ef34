// The check before CLIENT TRACKING ON, with two groups that the test plays.
#include "pkg/proxy/push/tracking_check.h"

#include <gmock/gmock.h>

#include <optional>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::proxy {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class TrackingCheckTest : public routing::RouterFixture {
 protected:
  void SetUp() override {
    RouterFixture::SetUp();
    router_->SetCatalog(routing::TableOf(1, {{1, 0, 511}, {2, 512, 1023}}));
    check_.emplace(*router_, [this] { replies_.emplace_back("caches end"); });
  }
  void Check() {
    check_->Check(clock_.Monotonic(),
                  [this](bool ok) { replies_.emplace_back(ok ? "ok" : "refused"); });
    Settle();
  }
  void Pass(std::chrono::milliseconds span) {
    constexpr std::chrono::milliseconds kTurn{50};
    for (; span.count() > 0; span -= kTurn) {
      RunFor(kTurn);
      check_->Turn(clock_.Monotonic());
    }
  }
  // The group tells its level, and answers the question if it gets it.
  void Lead(uint64_t gid, uint32_t level) {
    auto is_asked = [&] { return links_.Of(gid) != nullptr && !links_.Of(gid)->opens.empty(); };
    ASSERT_TRUE(is_asked() || loop_.RunUntil(is_asked, std::chrono::seconds(2)));
    routing::ScriptedLink& link = *links_.Of(gid);
    link.Opened(7, level);
    Settle();
    if (!link.reads.empty()) link.ReadExecuted(0, {routing::TextResult(":0\r\n")});
    Settle();
  }

  std::optional<TrackingCheck> check_;
};

TEST_F(TrackingCheckTest, AsksOnceIfAllGroupsAnswer) {
  Check();
  Lead(1, kStreamLevel);
  EXPECT_THAT(TakeReplies(), IsEmpty());
  Lead(2, kStreamLevel);
  Check();
  Pass(2 * TrackingCheck::kPatience);
  EXPECT_THAT(TakeReplies(), ElementsAre("ok", "ok"));
  EXPECT_TRUE(router_->idle());
}

TEST_F(TrackingCheckTest, TrustsAGroupThatIsDownUntilItAnswers) {
  Check();
  Lead(1, kStreamLevel);
  Pass(TrackingCheck::kPatience);
  EXPECT_THAT(TakeReplies(), ElementsAre("ok"));
  Check();
  EXPECT_THAT(TakeReplies(), ElementsAre("ok")) << "only the first client waits";
  Lead(2, kStreamLevel);
  Pass(TrackingCheck::kPatience);
  EXPECT_THAT(TakeReplies(), IsEmpty());
  EXPECT_TRUE(router_->idle());
}

TEST_F(TrackingCheckTest, RefusesBesideAnOldGroupThoughAnotherIsDown) {
  Check();
  Lead(1, kCollectionLevel);
  Pass(TrackingCheck::kPatience);
  EXPECT_THAT(TakeReplies(), ElementsAre("refused"));
}

TEST_F(TrackingCheckTest, EndsTheCachesIfATrustedGroupReturnsTooOld) {
  Check();
  Lead(1, kStreamLevel);
  Pass(std::chrono::seconds(25));
  EXPECT_THAT(TakeReplies(), ElementsAre("ok"));
  Lead(2, kCollectionLevel);
  Pass(TrackingCheck::kPatience);
  EXPECT_THAT(TakeReplies(), ElementsAre("caches end"));
  EXPECT_FALSE(check_->passed());
}

TEST_F(TrackingCheckTest, LetsTheRouterDrainWhileAGroupIsDown) {
  Check();
  Lead(1, kStreamLevel);
  check_->Stop();
  Pass(std::chrono::seconds(11));
  EXPECT_THAT(TakeReplies(), ElementsAre("ok"));
  EXPECT_TRUE(router_->idle());
}

}  // namespace
}  // namespace kdb::proxy
