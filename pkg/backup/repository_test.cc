#include "pkg/backup/repository.h"

#include <gtest/gtest.h>

#include "pkg/testing/manual.h"
#include "pkg/testing/store/memory_store.h"

namespace kdb::backup {
namespace {

// A copy such as "1-5.1" must not count as a segment of timeline 1.
TEST(RepositoryNamesTest, ListsSkipOtherSpellingsOfNumbers) {
  const testing::ManualClock clock;
  testing::MemoryStore store(clock);
  for (const char* name : {"log/1/1-5", "log/1/1-5-2", "log/1/1-5.1", "log/1/06-9", "log/1-6-9",
                           "marks/1-2-1", "marks/1-2-1_1", "users/7", "users/08"}) {
    ASSERT_TRUE(store.Put(std::string("cluster/") + name, "").ok());
  }
  Repository repository(store, "cluster");
  EXPECT_EQ(repository.ListLog().value().at(1).size(), 2);
  EXPECT_EQ(repository.ListLogNear(1, 0, 1).value().size(), 1);
  EXPECT_EQ(repository.ListMarks().value().size(), 1);
  EXPECT_EQ(repository.ListUsers().value().size(), 1);
}

}  // namespace
}  // namespace kdb::backup
