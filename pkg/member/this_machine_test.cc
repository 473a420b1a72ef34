#include "pkg/member/this_machine.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <array>

namespace kdb::member {
namespace {

// 203.0.113.0/24 and 2001:db8::/32 are reserved for documentation. Nothing is sent to them.
TEST(ThisMachineTest, OnlyANameCanDifferBetweenMachines) {
  EXPECT_TRUE(HasHostName("db1:1"));
  for (const char* address : {"203.0.113.9:1", "[2001:db8::9]:1", "localhost:1", "no port"}) {
    EXPECT_FALSE(HasHostName(address)) << address;
  }
}

TEST(ThisMachineTest, LoopbackAndTheHostNameLeadHere) {
  std::array<char, 256> host{};
  ASSERT_EQ(::gethostname(host.data(), host.size() - 1), 0);
  EXPECT_TRUE(LeadsToThisMachine(std::string(host.data()) + ":1"));
  for (const char* address : {"127.0.1.1:1", "[::1]:1", "localhost:1"}) {
    EXPECT_TRUE(LeadsToThisMachine(address)) << address;
  }
  for (const char* address : {"203.0.113.9:1", "[2001:db8::9]:1", "db.invalid:1", ""}) {
    EXPECT_FALSE(LeadsToThisMachine(address)) << address;
  }
}

TEST(ThisMachineTest, ACallerIsElsewhereOnlyWithAForeignIpAddress) {
  for (const char* peer :
       {"ipv4:203.0.113.9:4", "ipv6:[2001:db8::9]:4", "ipv6:%5B2001:db8::9%5D:4"}) {
    EXPECT_TRUE(IsOnAnotherMachine(peer)) << peer;
  }
  for (const char* peer : {"ipv4:127.0.0.1:4", "ipv6:[::1]:4", "ipv6:%5B::1%5D:4", "fd:7", ""}) {
    EXPECT_FALSE(IsOnAnotherMachine(peer)) << peer;
  }
}

}  // namespace
}  // namespace kdb::member
