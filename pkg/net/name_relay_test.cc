#include "pkg/net/name_relay.h"

#include <gtest/gtest.h>

namespace kdb::net {
namespace {

// For the name "kv.db."; type 1 is A, and 28 is AAAA.
std::string PacketOfType(char type) {
  return std::string("id\1\0\0\1\0\0\0\0\0\0\2kv\2db\0\0", 20) + type + std::string("\0\1", 2);
}

TEST(NameRelayTest, AHostSurvivesTheTripWithOrWithoutItsFinalDot) {
  for (const std::string host : {"kv", "kv.db", "kv.db."}) {
    EXPECT_TRUE(RelayedName(host).ends_with('.'));
    EXPECT_EQ(HostOfRelayed(RelayedName(host)), host);
  }
}

TEST(NameRelayTest, RepliesWithTheAddressesOfTheQuerysFamily) {
  const IpAddresses found{asio::ip::make_address("10.0.0.1"), asio::ip::make_address("fd00::1")};
  const RelayedQuery v4 = RelayedQuery::Parse(PacketOfType(1)).value();
  EXPECT_EQ(v4.host(), "kv.db");
  EXPECT_EQ(v4.Reply(found), std::string("id\x81\x80\0\1\0\1\0\0\0\0\2kv\2db\0\0\1\0\1"
                                         "\xc0\x0c\0\1\0\1\0\0\0\0\0\4\x0a\0\0\1",
                                         39));
  const std::string v6 = RelayedQuery::Parse(PacketOfType(28)).value().Reply(found);
  EXPECT_EQ(v6.substr(34), std::string("\x10\xfd\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1", 17));
}

TEST(NameRelayTest, AReplyFitsOnePacket) {
  const IpAddresses many(100, asio::ip::make_address("10.0.0.1"));
  const std::string reply = RelayedQuery::Parse(PacketOfType(1)).value().Reply(many);
  EXPECT_EQ(reply[7], 30);
  EXPECT_EQ(reply.size(), 23 + 30 * 16u);
}

TEST(NameRelayTest, TellsAMissingNameFromAFailure) {
  const RelayedQuery query = RelayedQuery::Parse(PacketOfType(1)).value();
  EXPECT_EQ(query.Reply(absl::UnavailableError("Domain name not found"))[3], '\x83');
  EXPECT_EQ(query.Reply(absl::UnavailableError("no answer"))[3], '\x82');
}

TEST(NameRelayTest, IgnoresOtherPackets) {
  const std::string good = PacketOfType(1);
  for (size_t size = 0; size < good.size(); ++size) {
    EXPECT_FALSE(RelayedQuery::Parse(good.substr(0, size)).has_value()) << size;
  }
  EXPECT_FALSE(RelayedQuery::Parse(PacketOfType(16)).has_value());
  for (const size_t at : {2, 5, 12}) {  // a reply, many questions, a compressed name
    std::string bad = good;
    bad[at] = '\xc0';
    EXPECT_FALSE(RelayedQuery::Parse(bad).has_value()) << at;
  }
}

}  // namespace
}  // namespace kdb::net
