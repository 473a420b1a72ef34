#include "pkg/ctl/standalone/formation.h"

#include <gmock/gmock.h>

#include <vector>

#include "pkg/ctl/limits/limit_text.h"

namespace kdb::ctl {
namespace {

using ::testing::HasSubstr;

TEST(FormationTest, AFailedLimitStopsTheStartOnlyIfACacheMayRemain) {
  absl::StatusOr<std::vector<limitspb::Database>> stored = std::vector<limitspb::Database>(1);
  const auto check = [&](const char* setting, LimitSource source = LimitSource::kDatabaseLimit) {
    return CheckNoUnwantedCache(source, ParseLimitSetting(setting).value(),
                                absl::ResourceExhaustedError("disk full"), stored)
        .ToString();
  };
  stored->front().set_number(2);
  EXPECT_EQ(check("2 5gb refuse"), "OK");
  stored->front().set_evicts(true);
  EXPECT_THAT(check("2 5gb refuse"), HasSubstr("--database-limit: database 2 is still a cache"));
  EXPECT_THAT(check("2 none", LimitSource::kMaxMemory),
              HasSubstr("--maxmemory-policy: database 2"));
  EXPECT_THAT(check("2 none"), HasSubstr("disk full"));
  EXPECT_EQ(check("2 5gb evict"), "OK");
  EXPECT_EQ(check("3 none"), "OK");
  stored = absl::UnavailableError("no leader");
  EXPECT_THAT(check("3 none"), HasSubstr("may still be a cache"));
}

}  // namespace
}  // namespace kdb::ctl
