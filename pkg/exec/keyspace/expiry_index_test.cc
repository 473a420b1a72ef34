#include "pkg/exec/keyspace/expiry_index.h"

#include <gtest/gtest.h>

#include "pkg/storage/overlay.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

// The times 1 to 2000 have tombstones, except 1, 500 and 2000.
class ExpiryIndexTest : public ::testing::Test {
 protected:
  ExpiryIndexTest() {
    std::string key;
    for (int ms = 1; ms <= 2000; ++ms) {
      ExpiryKey(index_.partition, ms, std::to_string(ms), &key);
      ms == 1 || ms == 500 || ms == 2000 ? overlay_.Put(key, "") : overlay_.Delete(key);
    }
  }
  std::string Due(int64_t until_ms, size_t limit) const {
    const DueRecords due = index_.Due(0, until_ms, limit).value();
    std::string text;
    for (const DueRecord& record : due.records) text += record.key + " ";
    return text + (due.next_ms == kNoExpiry ? "end" : "next " + std::to_string(due.next_ms));
  }

  const std::unique_ptr<storage::Engine> engine_ = storage::NewMemoryEngine();
  storage::Overlay overlay_{*engine_};
  const ExpiryIndex index_{overlay_, 3, RecordKind::kExpiry};
};

TEST_F(ExpiryIndexTest, TheSearchForTheNextExpiryStopsAmongTombstones) {
  EXPECT_EQ(Due(1, 10), "1 next 102");
  EXPECT_EQ(*index_.Next(450), 500);
  EXPECT_EQ(*index_.Next(501), 601);
}

TEST_F(ExpiryIndexTest, TombstonesHideNoDueRecord) {
  EXPECT_EQ(Due(499, 10), "1 next 500");
  EXPECT_EQ(Due(500, 10), "1 500 next 601");
  EXPECT_EQ(Due(2000, 2), "1 500 next 2000");
  EXPECT_EQ(Due(2000, 10), "1 500 2000 end");
}

}  // namespace
}  // namespace kdb::exec
