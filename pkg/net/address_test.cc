#include "pkg/net/address.h"

#include <gtest/gtest.h>

namespace kdb::net {
namespace {

TEST(AddressTest, MappedAddressesPrintAsIpv4) {
  EXPECT_EQ(FormatAddress({asio::ip::make_address("::ffff:10.0.0.1"), 80}), "10.0.0.1:80");
  EXPECT_EQ(FormatAddress({asio::ip::make_address("fd00::1"), 80}), "[fd00::1]:80");
}

TEST(AddressTest, APortWithoutAHostTakesEveryFamilyOfTheMachine) {
  asio::io_context io;
  auto acceptor = Bind(io, ":0");
  ASSERT_TRUE(acceptor.ok()) << acceptor.status();
  const uint16_t port = acceptor->local_endpoint().port();
  for (const char* host : {"127.0.0.1", Bind(io, "[::1]:0").ok() ? "::1" : "127.0.0.1"}) {
    asio::ip::tcp::socket client(io);
    client.connect({asio::ip::make_address(host), port});
    EXPECT_EQ(PeerHost(acceptor->accept().native_handle()), host);
  }
  EXPECT_FALSE(Bind(io, std::string(":").append(std::to_string(port))).ok());
}

}  // namespace
}  // namespace kdb::net
