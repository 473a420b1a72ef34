#include "pkg/routing/import_sender.h"

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ImportSenderTest = RouterFixture;

TEST_F(ImportSenderTest, OnlyATimeoutWithoutALeaderIsLeaderless) {
  ImportSender sender(links_, *executor_, clock_, Random(1));
  absl::Status status;
  const auto send = [&] {
    sender.Send(1, {}, [&](const absl::StatusOr<ImportSender::Answer>& answer) {
      status = answer.status();
    });
    RunFor(std::chrono::seconds(11));
    EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  };
  send();  // without a catalog
  EXPECT_FALSE(IsLeaderless(status));
  sender.SetCatalog(TableOf(1, {{1, 0, 1023}}));
  send();
  EXPECT_TRUE(IsLeaderless(status)) << status;
}

TEST_F(ImportSenderTest, AGroupBelowTheFloorGetsNoImport) {
  constexpr uint32_t kBelow = shard::kFloor.groups - 1;
  links_.level = kBelow;
  ImportSender sender(links_, *executor_, clock_, Random(1), 500 * kMs);
  sender.SetCatalog(TableOf(1, {{1, 0, 1023}}));
  absl::Status status;
  sender.Send(1, {}, [&](const auto& answer) { status = answer.status(); });
  Settle();
  ScriptedLink& link = *links_.Of(1);
  link.ReadExecuted(0, {});
  RunFor(600 * kMs);
  EXPECT_TRUE(link.opens.empty() && link.writes.empty());
  EXPECT_TRUE(IsLeaderless(status)) << status;
  EXPECT_NE(status.message().find(shard::CheckFloor(1, kBelow).message()), std::string::npos);
}

}  // namespace
}  // namespace kdb::routing
