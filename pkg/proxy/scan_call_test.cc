// A client's SCAN over two groups that the test plays.
#include "pkg/proxy/scan_call.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "pkg/redis/scan_cursor.h"
#include "pkg/redis/words.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::proxy {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class ScanCallTest : public routing::RouterFixture {
 protected:
  static constexpr uint64_t kBorder = uint64_t{512} << redis::kCursorSlotShift;
  static constexpr uint64_t kInSecond = kBorder + (uint64_t{77} << redis::kCursorDroppedBits);

  void SetUp() override {
    RouterFixture::SetUp();
    router_->SetCatalog(routing::TableOf(1, {{1, 0, 511}, {2, 512, 1023}}));
  }
  void Scan(uint64_t cursor, std::string_view options = "") {
    const std::string line = fmt::format("scan {} {}", cursor, options);
    SubmitScan(
        *router_, *redis::FindCommand("scan"), redis::Words(line), resp::Version::kResp2, client_,
        [this] { return is_newest_; },
        [this](const std::string& reply) { replies_.push_back(reply); });
    Settle();
  }
  static std::string Page(uint64_t cursor, std::string_view keys) {
    std::string page;
    resp::ReplyWriter reply(resp::Version::kResp2, page);
    reply.Array(2);
    reply.Bulk(std::to_string(cursor));
    reply.Array(redis::Words(keys).size());
    for (const std::string_view key : redis::Words(keys)) reply.Bulk(key);
    return page;
  }
  // Answers the group's newest read, and returns its command.
  std::string Answer(uint64_t gid, const std::string& reply) {
    routing::ScriptedLink* link = links_.Of(gid);
    if (link == nullptr || link->reads.empty()) return "nothing was sent";
    const wire::Batch batch = *wire::DecodeBatch(link->reads.back().second);
    std::string line = fmt::format("{}", fmt::join(batch.ops.at(0).commands.at(0), " "));
    link->ReadExecuted(link->reads.size() - 1, {routing::TextResult(reply)});
    Settle();
    return line;
  }

  bool is_newest_ = true;
};

TEST_F(ScanCallTest, APageGoesOnAtTheNextGroupWithTheRestOfItsCount) {
  Scan(0, "match k* count 5");
  EXPECT_EQ(Answer(1, Page(kBorder, "ka kb")), "scan 0 match k* count 5");
  EXPECT_THAT(TakeReplies(), IsEmpty());
  EXPECT_EQ(Answer(2, Page(0, "kc")), fmt::format("scan {} match k* count 5 COUNT 3", kBorder));
  EXPECT_THAT(TakeReplies(), ElementsAre(Page(0, "ka kb kc")));
}

TEST_F(ScanCallTest, APageEndsWhenItIsFullOrItsGroupEndsIt) {
  Scan(0, "count 2");
  Answer(1, Page(kBorder, "a b"));
  const std::string large(kMaxJoinedBytes, 'k');
  Scan(0);
  Answer(1, Page(kBorder, large));
  Scan(0, "match none");
  Answer(1, Page(kBorder / 2, ""));
  EXPECT_THAT(TakeReplies(), ElementsAre(Page(redis::ShortCursor(kBorder), "a b"),
                                         Page(redis::ShortCursor(kBorder), large),
                                         Page(redis::ShortCursor(kBorder / 2), "")));
}

TEST_F(ScanCallTest, APageCrossesABoundedNumberOfBorders) {
  std::vector<routing::GroupSlots> ranges;
  for (uint32_t slot = 0; slot < shard::kSlots; ++slot) {
    ranges.push_back({1 + slot % 2, slot, slot, 2});
  }
  router_->SetCatalog(routing::TableOf(2, ranges));
  Scan(0);
  uint64_t slot = 0;
  for (; replies_.empty() && slot < shard::kSlots; ++slot) {
    Answer(1 + slot % 2, Page((slot + 1) << redis::kCursorSlotShift, ""));
  }
  EXPECT_EQ(slot, uint64_t{kMaxJoinedPages});
}

TEST_F(ScanCallTest, APageDoesNotGoOnBehindALaterCommand) {
  Scan(0);
  is_newest_ = false;
  Answer(1, Page(kBorder, "a"));
  EXPECT_THAT(TakeReplies(), ElementsAre(Page(redis::ShortCursor(kBorder), "a")));
}

TEST_F(ScanCallTest, AGroupThatIsDownCostsNoKeysOfTheGroupBefore) {
  Scan(0);
  Answer(1, Page(kBorder, "a"));
  RunFor(std::chrono::seconds(11));
  EXPECT_THAT(TakeReplies(), ElementsAre(Page(redis::ShortCursor(kBorder), "a")));
  Scan(redis::ShortCursor(kBorder));
  RunFor(std::chrono::seconds(11));
  EXPECT_THAT(TakeReplies(), ElementsAre(::testing::StartsWith("-TIMEOUT")));
}

TEST_F(ScanCallTest, GroupsGetLongCursorsAndClientsShortOnes) {
  for (const uint64_t cursor : {redis::ShortCursor(kBorder), kBorder}) {
    Scan(cursor);
    EXPECT_EQ(Answer(2, Page(kInSecond, "a")), fmt::format("scan {}", kBorder));
    EXPECT_THAT(TakeReplies(), ElementsAre(Page(redis::ShortCursor(kInSecond), "a")));
  }
}

TEST_F(ScanCallTest, ACursorThatOnlyTheLongFormCanNameIsNotRounded) {
  Scan(kBorder);
  Answer(2, Page(kInSecond + 5, "a"));
  EXPECT_THAT(TakeReplies(), ElementsAre(Page(kInSecond + 5, "a")));
}

}  // namespace
}  // namespace kdb::proxy
