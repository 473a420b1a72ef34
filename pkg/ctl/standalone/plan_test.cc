#include "pkg/ctl/standalone/plan.h"

#include <gmock/gmock.h>

namespace kdb::ctl {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

TEST(StandalonePlan, PrefersGivenPortsThenTheLastOnes) {
  EXPECT_EQ(InternalPortChoices(12306, 12700, 6379)[0].meta(), "127.0.0.1:12326");
  EXPECT_EQ(InternalPortChoices(0, 12700, 6379)[0].base, 12700);
  EXPECT_EQ(InternalPortChoices(0, 0, 6379)[0].base, 12600);
  EXPECT_EQ(InternalPortChoices(0, 0, 12620)[0].base, 12601);
}

TEST(StandalonePlan, SharesTheMemoryLimit) {
  constexpr uint64_t kLimit = 128 << 20;
  const MemoryShares shares = *ShareMemory(kLimit, 0);
  EXPECT_EQ(shares.kv, 78u << 20);
  EXPECT_EQ(shares.proxy, 26u << 20);
  EXPECT_EQ(shares.max_value, 1u << 20);
  EXPECT_EQ(ShareMemory(2 * kLimit, 0)->max_value, 5u << 20);
  EXPECT_EQ(ShareMemory(8 * kLimit, 0)->max_value, 0u);
  EXPECT_EQ(ShareMemory(kLimit, 2 * kLimit)->kv, shares.kv);
  EXPECT_EQ(ShareMemory(0, kLimit)->kv, shares.kv);
  EXPECT_EQ(ShareMemory(0, kLimit)->max_value, 0u);
  EXPECT_EQ(ShareMemory(0, 0)->kv, 0u);
  EXPECT_GT(ShareMemory(0, 1)->proxy, 0u);
  EXPECT_THAT(ShareMemory(kLimit / 2, 0).status().ToString(), HasSubstr("raise it"));
}

TEST(StandalonePlan, DisablesCommandsOnlyForClients) {
  StandalonePlan plan;
  plan.options.disabled_commands = {"config", "restore"};
  EXPECT_THAT(plan.Proxy("id").argv, Contains("--disable-commands=config,restore"));
  EXPECT_THAT(plan.SetupProxy("id").argv, Not(Contains(HasSubstr("disable"))));
  EXPECT_THAT(plan.ImportProxy("id", "secret").argv, Not(Contains(HasSubstr("disable"))));
  plan.variables = {{"KDB_DISABLE_COMMANDS", "config"}};
  EXPECT_THAT(*plan.SetupProxy("id").environment, ElementsAre());
}

TEST(StandalonePlan, GivesFinalizeAfterToMeta) {
  StandalonePlan plan;
  EXPECT_THAT(plan.Meta().argv, Not(Contains(HasSubstr("finalize"))));
  plan.options.finalize_after = "never";
  EXPECT_THAT(plan.Meta().argv, Contains("--finalize-after=never"));
}

TEST(StandalonePlan, ImportsThroughAProxyThatClientsDoNotReach) {
  StandalonePlan plan;
  plan.ports = {12600};
  plan.listen = {"0.0.0.0:6379"};
  plan.password_path = "password";
  plan.options.proxy_flags = {"--client-tls-dir=tls", "--max-bulk=32MiB"};
  plan.variables = {{"KDB_USER", "app"}, {"TZ", "UTC"}};
  const std::vector<std::string> argv = plan.ImportProxy("id", "secret").argv;
  EXPECT_THAT(argv, Contains("--listen=127.0.0.1:12610"));
  EXPECT_THAT(argv, Contains("--max-bulk=32MiB"));
  EXPECT_THAT(argv, Not(Contains(HasSubstr("tls"))));
  EXPECT_THAT(argv, Not(Contains(HasSubstr("kv-listen"))));
  EXPECT_THAT(argv, Contains("--password-file=secret"));
  const ChildSpec import = plan.Import("dump.rdb", "k3x9");
  EXPECT_THAT(import.argv, Contains("--to=127.0.0.1:12610"));
  EXPECT_THAT(import.argv, Not(Contains(HasSubstr("k3x9"))));
  EXPECT_THAT(*import.environment, ElementsAre("KDB_PASSWORD=k3x9", "TZ=UTC"));
}

TEST(StandalonePlan, OnlyTheOptionTurnsProtectedModeOff) {
  StandalonePlan plan;
  plan.variables = {{"KDB_PROTECTED_MODE", "false"}};
  EXPECT_THAT(plan.Proxy("id").argv, Not(Contains(HasSubstr("protected"))));
  EXPECT_THAT(*plan.Proxy("id").environment, ElementsAre());
  plan.options.protected_mode = false;
  EXPECT_THAT(plan.Proxy("id").argv, Contains("--protected-mode=false"));
}

TEST(StandalonePlan, LetsTheProxyTakeTheReplyOfAnyWrite) {
  StandalonePlan plan;
  plan.memory = *ShareMemory(512 << 20, 0);
  EXPECT_THAT(plan.Kv().argv, Contains("--op-memory=" + std::to_string(39 << 20)));
  EXPECT_THAT(plan.Proxy("id").argv, Contains("--max-output=" + std::to_string(42 << 20)));
}

TEST(StandalonePlan, KeepsTheLimitsOfCommandsUnderALowMaxmemory) {
  StandalonePlan plan;
  plan.memory = *ShareMemory(0, 128 << 20);
  EXPECT_THAT(plan.Kv().argv, Contains("--op-memory=48MiB"));
}

TEST(StandalonePlan, UsesMoreOfALargeDisk) {
  EXPECT_EQ(DiskFullPercent({.total_bytes = 0, .available_bytes = 0}), 92u);
  EXPECT_EQ(DiskFullPercent({.total_bytes = 50ull << 30, .available_bytes = 0}), 96u);
  EXPECT_EQ(DiskFullPercent({.total_bytes = 1ull << 40, .available_bytes = 0}), 99u);
}

TEST(StandalonePlan, GivesServersTheirShareAndFlagsButNoPassword) {
  StandalonePlan plan;
  plan.variables = {{"KDB_PASSWORD", "secret"}, {"KDB_MEMORY_LIMIT", "1GiB"}, {"TZ", "UTC"}};
  plan.memory.kv = 100;
  plan.options.kv_flags = {"--tick", "1s"};
  const ChildSpec kv = plan.Kv();
  EXPECT_THAT(kv.environment.value_or(kv.argv), ElementsAre("KDB_MEMORY_LIMIT=100", "TZ=UTC"));
  EXPECT_THAT(kv.argv, Contains("--tick"));
  EXPECT_THAT(kv.argv, Not(Contains("--tick=20ms")));
}

}  // namespace
}  // namespace kdb::ctl
