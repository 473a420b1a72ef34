#include "pkg/ctl/limits/limit_text.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace kdb::ctl {
namespace {

using ::testing::HasSubstr;

std::string ParsedLimit(const std::string& text) {
  const auto change = ParseLimitSetting(text);
  if (!change.ok()) return std::string(change.status().message());
  return fmt::format("{} {} {} {}", change->number(), change->max_bytes() >> 20, change->evicts(),
                     change->confirmed());
}

TEST(LimitTextTest, ASettingRefusesUnlessItSaysEvict) {
  EXPECT_EQ(ParsedLimit("2 500mb"), "2 500 false false");
  EXPECT_EQ(ParsedLimit("db15 1.5 GB Evict"), "15 1536 true false");
  EXPECT_EQ(ParsedLimit("2:5Gi:evict:yes"), "2 5120 true true");
  EXPECT_EQ(ParsedLimit("2 none"), "2 0 false false");
  EXPECT_EQ(ParsedLimit("0 1gb evict-any"), "0 1024 true false");
  EXPECT_EQ(ParseLimitSetting("0 1gb evict-any").value().eviction(), limitspb::ANY);
  EXPECT_EQ(ParseWhenFull("Evict-Volatile").value().eviction(), limitspb::ONLY_EXPIRING);
}

TEST(LimitTextTest, ErrorsNameTheCause) {
  EXPECT_THAT(ParseLimitedDatabase("0").status().ToString(),
              HasSubstr("database 0 cannot have a limit"));
  EXPECT_THAT(ParsedLimit("258 1gb"), HasSubstr("no database 258"));
  EXPECT_THAT(ParsedLimit("2 500"), HasSubstr("write the unit"));
  EXPECT_THAT(ParsedLimit("2 evict"), HasSubstr("a size is"));
  EXPECT_THAT(ParsedLimit("2 1gb volatile-lru"), HasSubstr("no LRU"));
  EXPECT_THAT(ParsedLimit("1gb"), HasSubstr("as in: 2 5gb evict"));
}

TEST(LimitTextTest, ShowsTheSizeAsUnderstood) {
  limitspb::Database database;
  database.set_number(2);
  EXPECT_THAT(DatabasesJson({database}), HasSubstr(R"("when_full": null)"));
  database.set_max_bytes(5'000'000'000);
  database.set_full(true);
  EXPECT_EQ(DescribeLimit(database),
            "database 2: limit 4.66 GiB (5000000000 bytes), refuses writes when full");
  EXPECT_THAT(DatabasesTable({database}), ::testing::ContainsRegex("4.66 GiB  refuse +0  full"));
}

}  // namespace
}  // namespace kdb::ctl
