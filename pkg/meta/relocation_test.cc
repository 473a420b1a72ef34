#include "pkg/meta/relocation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::meta {
namespace {

class RelocationTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_EQ(CreateDirs(fs_, "/data"), absl::OkStatus()); }
  Relocation Start() { return {fs_, "/data", obs::NullLogger()}; }

  MemoryFileSystem fs_;
};

TEST_F(RelocationTest, LastsThroughRestartsUntilItsEnd) {
  EXPECT_FALSE(Start().under_way());
  ASSERT_EQ(Start().Begin(), absl::OkStatus());
  Relocation resumed = Start();
  EXPECT_TRUE(resumed.under_way());
  resumed.End();
  EXPECT_FALSE(resumed.under_way());
  EXPECT_FALSE(Start().under_way());
}

TEST_F(RelocationTest, AProvenServerChangesAddressesFreely) {
  Relocation relocation = Start();
  relocation.End();
  ASSERT_EQ(relocation.Begin(), absl::OkStatus());
  EXPECT_FALSE(relocation.under_way());
  EXPECT_FALSE(Start().under_way());
}

TEST_F(RelocationTest, WaitsForEveryGroupThatCanReport) {
  using catalog::Group;
  catalog::Catalog catalog;
  for (const Group::State state :
       {Group::REGISTERED, Group::BORN, Group::JOINED, Group::LEAVING, Group::ABANDONED}) {
    Group& group = *catalog.add_groups();
    group.set_gid(catalog.groups_size());
    group.set_state(state);
  }
  Relocation relocation = Start();
  relocation.NoteReport(3);
  EXPECT_TRUE(absl::IsUnavailable(relocation.CheckReports(catalog)));
  EXPECT_THAT(relocation.CheckReports(catalog).ToString(), ::testing::HasSubstr("group 2,4."));
  relocation.NoteReport(2);
  relocation.NoteReport(4);
  EXPECT_EQ(relocation.CheckReports(catalog), absl::OkStatus());
}

}  // namespace
}  // namespace kdb::meta
