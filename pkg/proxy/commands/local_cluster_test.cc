#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/sha1.h"
#include "pkg/proxy/commands/local_fixture_test.h"
#include "pkg/shard/slot.h"

namespace kdb::proxy {
namespace {

using ::testing::HasSubstr;

class ClusterModeTest : public LocalCommandTest {
 protected:
  ClusterModeTest() { info_.cluster_mode = true; }
};

TEST_F(ClusterModeTest, IsRefusedAsInAStandaloneRedisWhileItIsOff) {
  info_.cluster_mode = false;
  for (const std::vector<std::string_view>& args : std::vector<std::vector<std::string_view>>{
           {"cluster", "slots"}, {"cluster", "keyslot", "a"}, {"readonly"}, {"asking"}}) {
    EXPECT_EQ(Run(args), "-ERR This instance has cluster support disabled\r\n");
  }
}

TEST_F(ClusterModeTest, InfoAndHelloShowIt) {
  EXPECT_THAT(Run({"info", "server"}), HasSubstr("redis_mode:cluster\r\n"));
  EXPECT_THAT(Run({"info", "cluster"}), HasSubstr("cluster_enabled:1\r\n"));
  EXPECT_THAT(Run({"hello"}), HasSubstr("mode\r\n$7\r\ncluster\r\n"));
  EXPECT_THAT(Run({"cluster", "info"}), HasSubstr("cluster_slots_assigned:16384\r\n"));
  EXPECT_EQ(Run({"readonly"}), "+OK\r\n");
}

TEST_F(ClusterModeTest, TheAddressOfTheConnectionOwnsAllSlots) {
  const std::string id = Sha1Hex("10.0.0.2:6379");
  for (const char* address : {"10.0.0.2:6379", "[::ffff:10.0.0.2]:6379"}) {
    client_.local_address = address;
    EXPECT_EQ(
        Run({"cluster", "slots"}),
        "*1\r\n*3\r\n:0\r\n:16383\r\n*4\r\n$8\r\n10.0.0.2\r\n:6379\r\n$40\r\n" + id + "\r\n*0\r\n");
  }
  EXPECT_EQ(Run({"cluster", "replicas", id}), "*0\r\n");
  EXPECT_EQ(Run({"cluster", "replicas", "x"}), "-ERR Unknown node x\r\n");
  client_.local_address = "[fd00::2]:7000";
  EXPECT_THAT(Run({"cluster", "nodes"}),
              HasSubstr(" fd00::2:7000@0 myself,master - 0 0 1 connected 0-16383\n"));
}

TEST_F(ClusterModeTest, ProxiesBehindOneAnnouncedAddressAreOneNode) {
  info_.cluster_announce = "db.example:30379";
  const std::string shards = Run({"cluster", "shards"}), id = Run({"cluster", "myid"});
  EXPECT_THAT(shards, HasSubstr(id + "$4\r\nport\r\n:30379\r\n$2\r\nip\r\n$10\r\ndb.example\r\n"));
  client_.local_address = "10.0.0.3:6379";
  info_.run_id = std::string(40, 'b');
  EXPECT_EQ(Run({"cluster", "shards"}), shards);
}

TEST_F(ClusterModeTest, TheKeysOfASlotComeFromItsGroup) {
  EXPECT_EQ(Run({"cluster", "keyslot", "x{a}"}), ":15495\r\n");
  told_reply_ = ":3\r\n";
  for (const int slot : {0, 15495, 16383}) {
    told_.clear();
    EXPECT_EQ(Run({"cluster", "countkeysinslot", std::to_string(slot)}), ":3\r\n");
    EXPECT_EQ(shard::SlotOf(told_.at(1)), slot / 16);
    EXPECT_EQ(told_.at(2), std::to_string(slot));
  }
  EXPECT_EQ(Run({"cluster", "countkeysinslot", "16384"}), "-ERR Invalid slot\r\n");
  EXPECT_THAT(Run({"cluster", "countkeysinslot", "x"}), HasSubstr("not an integer"));
  EXPECT_EQ(Run({"cluster", "getkeysinslot", "0", "-1"}),
            "-ERR Invalid slot or number of keys\r\n");
}

}  // namespace
}  // namespace kdb::proxy
