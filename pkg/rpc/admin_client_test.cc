#include "pkg/rpc/admin_client.h"

#include <gtest/gtest.h>

#include <future>

#include "pkg/net/fixture_test.h"

namespace kdb::rpc {
namespace {

constexpr std::chrono::milliseconds kCallPatience{60'000};

TEST(AdminClientTest, CancelEndsTheCallsUnderWayAndAllLaterOnes) {
  // Connections to it are made, and hear nothing.
  net::RawSocket server;
  const std::string address = net::OnLoopback(server.Listen());
  AdminClient client;
  auto identify = [&] { return client.Identify({address}, kCallPatience)[0].status(); };
  std::string hint;
  auto transfer = [&] { return client.TransferLeader(address, {}, kCallPatience, &hint); };
  auto under_way = std::async(std::launch::async, identify);
  client.Cancel();
  EXPECT_TRUE(absl::IsCancelled(under_way.get()));
  EXPECT_TRUE(absl::IsCancelled(identify()));
  EXPECT_TRUE(absl::IsCancelled(transfer()));
}

TEST(ConnectionsTest, MakesOneAnewThatKeepsFailing) {
  net::RawSocket server;
  const std::string address = net::OnLoopback(server.Listen());
  Connections<shardpb::Admin> connections("test", 2, /*tls=*/{}, /*renew_after=*/{});
  const auto first = connections.To(address);
  EXPECT_EQ(connections.To(address), first);
  server.Close();
  EXPECT_TRUE(AwaitAttempt(*first->channel, std::chrono::system_clock::now() + kCallPatience));
  EXPECT_NE(connections.To(address), first);
}

}  // namespace
}  // namespace kdb::rpc
