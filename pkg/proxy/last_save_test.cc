#include "pkg/proxy/last_save.h"

#include <gtest/gtest.h>

namespace kdb::proxy {
namespace {

class LastSaveTest : public ::testing::Test {
 protected:
  catalog::Catalog catalog_;
  LastSave save_;
};

TEST_F(LastSaveTest, WithoutABackupTheTimeStandsAtTheFirstCatalog) {
  save_.Follow(catalog_, 5000);
  catalog_.mutable_backups()->set_failed(true);
  save_.Follow(catalog_, 7000);
  const LastSave::Fields fields = save_.Get(9000);
  EXPECT_EQ(fields.time_s, 5);
  EXPECT_EQ(fields.took_s, -1);
  EXPECT_TRUE(fields.failed);
}

TEST_F(LastSaveTest, TheTimeIsThePresentUntilTheFirstCatalog) {
  EXPECT_EQ(save_.Get(1000).time_s, 1);
  save_.Follow(catalog_, 4000);
  EXPECT_EQ(save_.Get(9000).time_s, 4);
}

TEST_F(LastSaveTest, ARestartDoesNotHideAnOldBackup) {
  catalog_.mutable_backups()->set_count(1);
  catalog_.mutable_backups()->set_ended_ms(2999);
  save_.Follow(catalog_, 8000);
  EXPECT_EQ(save_.Get(9000).time_s, 2);
}

}  // namespace
}  // namespace kdb::proxy
