// SHARDGROUP and INFO while slots move.
#include <gmock/gmock.h>

#include "pkg/proxy/commands/local_fixture_test.h"
#include "pkg/proxy/commands/local_info.h"
#include "pkg/proxy/commands/local_replication.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::proxy {
namespace {

// Group 1 leaves: it has given 24 slots to group 2, and its move to group 3 was cancelled.
class LocalCatalogTest : public LocalCommandTest {
 protected:
  LocalCatalogTest() {
    catalog::Catalog& catalog = *catalog_.reply->mutable_catalog();
    catalog::Group& group = *catalog.add_groups();
    group.set_gid(1);
    group.set_state(catalog::Group::LEAVING);
    for (uint64_t id : {1, 2}) {
      catalog::Member& member = *group.add_members();
      member.set_id(id);
      member.set_address("h:" + std::to_string(id));
    }
    catalog.add_groups()->set_gid(2);
    catalog::SlotRange& range = *catalog.add_slots();
    range.set_gid(1);
    range.set_last(999);
    for (uint32_t to : {2, 3}) {
      catalog::Move& move = *catalog.add_moves();
      move.set_from(1);
      move.set_to(to);
      move.set_planned(to == 2 ? 26 : 2);
      move.set_cancelled(to == 3);
      for (uint32_t slot : {to * 10, to * 10 + 1}) move.add_slots(slot);
    }
  }
};

TEST_F(LocalCatalogTest, QueryShowsMovesAfterTheMembersOfTheirSource) {
  const std::string bytes = Run({"shardgroup", "query"});
  const std::optional<resp::Reply> reply = resp::ReadReply(bytes);
  ASSERT_TRUE(reply.has_value());
  std::vector<std::string> words;
  for (const resp::Reply& element : reply->elements) words.emplace_back(element.text);
  EXPECT_THAT(words,
              ::testing::ElementsAre("shardgroup", "1", "servers", "0", "h:1", "1", "h:2", "state",
                                     "leaving", "move", "20-21 to 2", "move",
                                     "30-31 to 3 (cancelled)", "shardgroup", "2", "servers"));
}

TEST_F(LocalCatalogTest, InfoShowsMovesAndLeavingGroups) {
  EXPECT_EQ(MetaSection(catalog_.reply),
            "# Meta\r\nmove0:from=1,to=2,slots=26,slots_left=2,cancelled=0\r\n"
            "move1:from=1,to=3,slots=2,slots_left=2,cancelled=1\r\n"
            "leaving0:group=1,slots_left=1000\r\n");
}

TEST_F(LocalCatalogTest, LeaveSaysWhyAGroupCannot) {
  catalog_.status = absl::FailedPreconditionError("shard group 1 still owns 1000 slots");
  EXPECT_EQ(Run({"shardgroup", "leave", "1"}), "-ERR shard group 1 still owns 1000 slots\r\n");
}

TEST_F(LocalCatalogTest, ALeavingGroupCountsForWait) {
  EXPECT_EQ(CertainReplicas(catalog_.reply->catalog()), 1);
}

}  // namespace
}  // namespace kdb::proxy
