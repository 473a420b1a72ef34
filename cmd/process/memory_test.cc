#include "cmd/process/memory.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "pkg/testing/temporary_directory.h"

namespace kdb::process {
namespace {

class UsableMemoryTest : public ::testing::Test {
 protected:
  void Write(const std::string& name, const std::string& text) {
    const std::filesystem::path path = root_ / name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text;
  }
  Memory Look() { return UsableMemory(root_.path()); }

  testing::TemporaryDirectory root_;
};

TEST_F(UsableMemoryTest, WithoutALimitItIsTheMachines) {
  const Memory machine = Look();
  EXPECT_FALSE(machine.limited);
  EXPECT_GT(machine.bytes, 100u << 20);
  Write("proc/self/cgroup", "0::/user.slice\n");
  Write("sys/fs/cgroup/user.slice/memory.max", "max\n");
  EXPECT_FALSE(Look().limited);
  EXPECT_EQ(Look().bytes, machine.bytes);
}

TEST_F(UsableMemoryTest, TheLowestLimitAroundItCounts) {
  Write("proc/self/cgroup", "0::/pods/one\n");
  Write("sys/fs/cgroup/pods/one/memory.max", "50000000\n");
  Write("sys/fs/cgroup/pods/memory.max", "40000000\n");
  EXPECT_TRUE(Look().limited);
  EXPECT_EQ(Look().bytes, 40'000'000u);
}

TEST_F(UsableMemoryTest, ReadsTheOlderControlGroups) {
  Write("proc/self/cgroup", "11:cpu,cpuacct:/docker/a\n4:memory:/docker/a\n0::/\n");
  Write("sys/fs/cgroup/memory/memory.limit_in_bytes", "30000000\n");
  EXPECT_EQ(Look().bytes, 30'000'000u);
}

TEST(ShareOfTest, IsInWholeMebibytesWithinBounds) {
  const Memory pod{.bytes = 512 << 20, .limited = true};
  EXPECT_EQ(ShareOf(pod, 25, 8, 1024), 128u << 20);
  EXPECT_EQ(ShareOf(pod, 1, 8, 1024), 8u << 20);
  EXPECT_EQ(ShareOf(pod, 50, 8, 64), 64u << 20);
  EXPECT_EQ(ShareOf({.bytes = 8ull << 30, .limited = false}, 25, 8, 1024), 256u << 20);
}

TEST_F(UsableMemoryTest, ResidentMemoryLeavesOutFiles) {
  EXPECT_EQ(ResidentBytes(root_.path()), std::nullopt);
  Write("proc/self/statm", "9000 700 200 10 0 800 0\n");
  EXPECT_EQ(ResidentBytes(root_.path()), 500 * static_cast<uint64_t>(sysconf(_SC_PAGESIZE)));
}

TEST(WithLimitTest, TheVariableCanOnlyLowerTheLimit) {
  const Memory machine{.bytes = 1 << 30, .limited = false};
  EXPECT_FALSE(WithLimit(machine, nullptr)->limited);
  EXPECT_TRUE(WithLimit(machine, "512MiB")->limited);
  EXPECT_EQ(WithLimit(machine, "512MiB")->bytes, 512U << 20);
  EXPECT_EQ(WithLimit(machine, "2GiB")->bytes, 1U << 30);
  EXPECT_EQ(WithLimit(machine, "512mb")->bytes, 512U << 20);
  EXPECT_EQ(WithLimit(machine, "9223372036854771712")->bytes, 1U << 30);
  EXPECT_TRUE(absl::IsInvalidArgument(WithLimit(machine, "much").status()));
}

}  // namespace
}  // namespace kdb::process
