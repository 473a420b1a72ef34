#include "pkg/server/expiry_pace.h"

#include <gtest/gtest.h>

namespace kdb::server {
namespace {

TEST(ExpiryPaceTest, DeletesMoreThanClientsAdd) {
  ExpiryPace pace;
  pace.NoteNoneDue(1000);
  EXPECT_EQ(pace.StartRound(9000), 8000 + ExpiryPace::kBaseKeys);
  EXPECT_EQ(pace.StartRound(109'000), ExpiryPace::kMostKeys);
  EXPECT_EQ(pace.StartRound(109'000), 100'000 - ExpiryPace::kMostKeys + 2 * ExpiryPace::kBaseKeys);
  EXPECT_EQ(pace.StartRound(5), ExpiryPace::kBaseKeys) << "the state was loaded again";
}

TEST(ExpiryPaceTest, KeysThatExpireTogetherLeaveClientsThreeQuartersOfTheTime) {
  ExpiryPace pace;
  pace.NoteNoneDue(1'000'000);
  const uint64_t keys = pace.StartRound(1'000'000);
  EXPECT_EQ(keys, ExpiryPace::kBaseKeys);
  const std::chrono::milliseconds round{8};
  EXPECT_EQ(ExpiryPace::RestAfter(keys, round), 3 * round);
  EXPECT_EQ(ExpiryPace::RestAfter(24 * keys, round), round / 8);
}

TEST(ExpiryPaceTest, RoundsAreShortForAWhileAfterAHold) {
  EXPECT_EQ(ExpiryPace::BaseKeys(0, 5000), ExpiryPace::kBaseKeys);
  EXPECT_EQ(ExpiryPace::BaseKeys(9000, 8999), ExpiryPace::kBaseKeys);
  EXPECT_EQ(ExpiryPace::BaseKeys(9000, 9000), ExpiryPace::kBaseKeysAfterHold);
  EXPECT_EQ(ExpiryPace::BaseKeys(9000, 9000 + ExpiryPace::kAfterHoldMs), ExpiryPace::kBaseKeys);
  ExpiryPace pace;
  EXPECT_EQ(pace.StartRound(100, ExpiryPace::kBaseKeysAfterHold), 116);
}

}  // namespace
}  // namespace kdb::server
