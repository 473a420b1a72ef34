// TIME in scripts goes on rising after a restore.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <string>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/restore/fill.h"

namespace kdb::backup {
namespace {

// The fake cluster takes a script's text for its key, so a comment has the hash tag.
int64_t ScriptTimeAt(FakeCluster& cluster, std::string_view tag) {
  const std::string reply =
      cluster.Run(fmt::format("EVAL local\tt=redis.call('time')return\tt[1]*1e6+t[2]--{} 0", tag));
  return std::stoll(reply.substr(1));
}

class ScriptTimeRestoreTest : public BackupFixture {};

// Group 1 has the tag {b}, and group 2 has {a}.
TEST_F(ScriptTimeRestoreTest, ScriptsReadALaterTimeThanAnyGroupBeforeTheBackup) {
  cluster_.group(1).lag_ms = -2000;
  ScriptTimeAt(cluster_, "{b}");
  const int64_t latest_us = ScriptTimeAt(cluster_, "{b}");
  ASSERT_LT(ScriptTimeAt(cluster_, "{a}"), latest_us);
  ASSERT_EQ(Create().status(), absl::OkStatus());
  FakeCluster target(clock_, 1, /*serving=*/false);
  FillPlan plan;
  plan.owners.fill(1);
  ASSERT_EQ(Fill(repository_, Find().value(), replay_, target, plan), absl::OkStatus());
  EXPECT_EQ(ScriptTimeAt(target, "{b}"), latest_us + 1);
}

}  // namespace
}  // namespace kdb::backup
