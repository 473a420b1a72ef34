#include "pkg/ctl/compact.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::ctl {
namespace {

class CompactTest : public ::testing::Test {
 protected:
  CompactTest() {
    group_.set_gid(1);
    group_.set_state(catalog::Group::JOINED);
    for (const int id : {1, 2, 4}) {
      catalog::Member& member = *group_.add_members();
      member.set_id(id);
      member.set_address("kv" + std::to_string(id));
    }
  }

  catalog::Catalog catalog_;
  catalog::Group& group_ = *catalog_.add_groups();
};

TEST_F(CompactTest, FindsOnlyGroupsThatHaveData) {
  catalog_.mutable_meta()->add_members();
  catalog_.add_groups()->set_gid(2);  // only registered
  EXPECT_EQ(GroupToCompact(catalog_, 0).value().members_size(), 1);
  EXPECT_EQ(GroupToCompact(catalog_, 1).value().members_size(), 3);
  EXPECT_EQ(GroupToCompact(catalog_, 2).status(),
            absl::NotFoundError("there is no group 2; the groups are 0, 1 (0 is meta)"));
  group_.set_state(catalog::Group::ABANDONED);
  catalog_.add_abandoned(1);
  EXPECT_TRUE(absl::IsFailedPrecondition(GroupToCompact(catalog_, 1).status()));
}

TEST_F(CompactTest, SaysWhyAMemberDidNotStart) {
  const std::vector<absl::Status> answers = {absl::OkStatus(),
                                             absl::UnavailableError("no connection"),
                                             absl::FailedPreconditionError("it is quarantined")};
  EXPECT_EQ(
      FormatCompaction(group_, answers, Output::kText),
      "member 1 at kv1: compacting\n"
      "member 2 at kv2: not compacting: no connection\n"
      "member 4 at kv4: not compacting: it is quarantined\n"
      "The metric kdb_rocksdb_reclaim_queued_tables rises soon, and returns to 0 at the end.\n");
  EXPECT_THAT(FormatCompaction(group_, answers, Output::kJson),
              ::testing::HasSubstr(R"("trouble": "no connection")"));
}

}  // namespace
}  // namespace kdb::ctl
