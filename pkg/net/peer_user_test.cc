#include "pkg/net/peer_user.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <sstream>

#include "pkg/net/address.h"

namespace kdb::net {
namespace {

// Both ends of a connection. They are closed if this machine lacks the address family.
struct LoopbackPair {
  LoopbackPair(const std::string& listen, const std::string& dial) {
    auto acceptor = Bind(io, listen);
    if (!acceptor.ok()) return;
    asio::error_code error;
    client.connect({asio::ip::make_address(dial), acceptor->local_endpoint().port()}, error);
    if (!error) acceptor->accept(server);
  }

  asio::io_context io;
  asio::ip::tcp::socket client{io};
  asio::ip::tcp::socket server{io};
};

TEST(PeerUser, IsTheOwnerOfTheOtherEndInEveryFamily) {
  const uid_t user = ::geteuid() == 0 ? 4321 : ::geteuid();
  for (const auto& [listen, dial] :
       {std::pair("127.0.0.1:0", "127.0.0.1"), std::pair("127.0.0.1:0", "::ffff:127.0.0.1"),
        std::pair("[::ffff:127.0.0.1]:0", "127.0.0.1"), std::pair("[::1]:0", "::1")}) {
    SCOPED_TRACE(std::string(dial) + " to " + listen);
    LoopbackPair ends(listen, dial);
    if (!ends.server.is_open()) continue;
    ASSERT_EQ(::fchown(ends.client.native_handle(), user, static_cast<gid_t>(-1)), 0);
    ends.client.shutdown(asio::socket_base::shutdown_send);
    EXPECT_EQ(PeerUser(ends.server.native_handle()), absl::StatusOr<uid_t>(user));
  }
}

TEST(PeerUser, ACallerThatHasClosedDoesNotPassForRoot) {
  for (const bool reset : {false, true}) {
    LoopbackPair ends("127.0.0.1:0", "127.0.0.1");
    ends.client.set_option(asio::socket_base::linger(reset, 0));
    ends.client.close();
    ends.server.wait(asio::socket_base::wait_read);
    EXPECT_TRUE(absl::IsCancelled(PeerUser(ends.server.native_handle()).status())) << reset;
  }
}

TEST(PeerUser, TheSocketTablesGiveTheSameAnswer) {
  const std::string rest = " 01 00000000:00000000 00:00000000 00000000 ";
  const std::string text =
      "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid\n"
      "   0: 0100007F:1F90 0100007F:C350" +
      rest + "  999 0 71 1\n" + "   1: 0100007F:C350 0100007F:1F90" + rest + " 1000 0 72 1\n" +
      "   2: 0100007F:C351 0100007F:1F90" + rest + "    0 0 0 1\n" +
      "   3: 0000000000000000FFFF00000100007F:C352 0000000000000000FFFF00000100007F:1F90" + rest +
      " 1001 0 73 1\n" +
      "   4: 00000000000000000000000001000000:C353 00000000000000000000000001000000:1F90" + rest +
      " 1002 0 74 1\n";
  const auto find = [&text](const char* host, uint16_t port) {
    std::istringstream table(text);
    const asio::ip::address address = asio::ip::make_address(host);
    return UserInSocketTable(table, {address, port}, {address, 8080});
  };
  EXPECT_EQ(find("127.0.0.1", 50000).value_or(0), 1000u);
  EXPECT_TRUE(absl::IsCancelled(find("127.0.0.1", 50001).status()));
  EXPECT_EQ(find("127.0.0.1", 50002).value_or(0), 1001u);
  EXPECT_EQ(find("::1", 50003).value_or(0), 1002u);
  EXPECT_TRUE(absl::IsNotFound(find("127.0.0.1", 50003).status()));
}

}  // namespace
}  // namespace kdb::net
