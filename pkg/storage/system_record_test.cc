#include "pkg/storage/system_record.h"

#include <gtest/gtest.h>

#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/damage.h"

namespace kdb::storage {
namespace {

const SystemRecord kRecord{300, 2, std::string("a\0b", 3), 1700000000000, 12345, 1};

TEST(SystemRecord, RoundTrips) {
  EXPECT_EQ(DecodeSystemRecord(EncodeSystemRecord(kRecord)).value(), kRecord);
  EXPECT_EQ(DecodeSystemRecord(EncodeSystemRecord({})).value(), SystemRecord{});
}

TEST(SystemRecord, EveryFlippedBitAndEveryCutIsDamage) {
  const std::string good = EncodeSystemRecord(kRecord);
  for (size_t bit = 0; bit < good.size() * 8; ++bit) {
    std::string bad = good;
    bad[bit / 8] = static_cast<char>(bad[bit / 8] ^ (1 << (bit % 8)));
    const absl::Status status = DecodeSystemRecord(bad).status();
    // A higher version may be that of a newer release, which can read it.
    const bool newer = bad[0] != 0 && bad[0] != 1;
    EXPECT_TRUE(newer ? absl::IsUnimplemented(status) : IsDamage(status)) << bit << ": " << status;
  }
  for (size_t size = 0; size < good.size(); ++size) {
    EXPECT_TRUE(IsDamage(DecodeSystemRecord(good.substr(0, size)).status())) << size;
  }
  EXPECT_TRUE(IsDamage(DecodeSystemRecord(good + "x").status()));
}

TEST(SystemRecord, OnlyADigestNeedsTheSecondVersion) {
  SystemRecord record = kRecord;
  EXPECT_EQ(EncodeSystemRecord(record)[0], 1);
  record.digest = 0x1122334455667788;
  EXPECT_EQ(EncodeSystemRecord(record)[0], 2);
  EXPECT_EQ(DecodeSystemRecord(EncodeSystemRecord(record)).value(), record);
}

TEST(SystemRecord, LeftOverBytesUnderAGoodChecksumAreDamage) {
  std::string bytes = EncodeSystemRecord(kRecord);
  bytes.resize(bytes.size() - 4);
  bytes += "x";
  AppendLittle(bytes, Crc32c(bytes));
  EXPECT_TRUE(IsDamage(DecodeSystemRecord(bytes).status()));
}

}  // namespace
}  // namespace kdb::storage
