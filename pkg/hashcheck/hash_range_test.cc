#include "pkg/hashcheck/hash_range.h"

#include <gmock/gmock.h>

#include <vector>

#include "pkg/hashcheck/state_hasher.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::hashcheck {
namespace {

TEST(HashRangeTest, DecodesOnlyWhatWasEncoded) {
  const HashRange range{.start = "key", .bytes = 5};
  const std::string bytes = EncodeHashRange(range);
  EXPECT_EQ(bytes, "\x02\x05\x03key");
  EXPECT_EQ(DecodeHashRange(bytes), range);
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_FALSE(DecodeHashRange(bytes.substr(0, size)));
  EXPECT_FALSE(DecodeHashRange(bytes + "x"));
  EXPECT_FALSE(
      DecodeHashRange(EncodeHashRange({.start = std::string(kMaxRangeStartBytes + 1, 'k')})));
}

TEST(HashRangeTest, RangesCoverEachRecordOnceWhateverTheSteps) {
  const std::string long_key(kMaxRangeStartBytes, 'c');
  const auto engine = storage::NewMemoryEngine();
  const auto batch = engine->NewBatch();
  size_t total = 0;
  for (const std::string& key :
       std::vector<std::string>{"a", "b", long_key + "1", long_key + "2", "d"}) {
    batch->Put(key, "v");
    total += key.size() + 1;
  }
  ASSERT_TRUE(engine->Write(*batch).ok());
  for (const size_t step : {1, 3, 1 << 20}) {
    std::vector<std::string> starts = {""};
    size_t hashed = 0;
    for (int i = 0; i < 3; ++i) {
      StateHasher hasher(HashRange{.start = starts.back(), .bytes = 4});
      while (!hasher.done()) hashed += hasher.Step(*engine, step).value();
      starts.push_back(hasher.next_start());
    }
    EXPECT_THAT(starts, ::testing::ElementsAre("", long_key, "d", ""));
    EXPECT_EQ(hashed, total);
  }
}

}  // namespace
}  // namespace kdb::hashcheck
