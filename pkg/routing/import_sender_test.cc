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

}  // namespace
}  // namespace kdb::routing
