#include "e2e/harness/client.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

namespace kdb::e2e {
namespace {

// What a client is told by a server that says `bytes` and goes.
absl::StatusOr<Reply> ReplyTo(std::string_view bytes) {
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof(address);
  EXPECT_EQ(bind(listener, reinterpret_cast<sockaddr*>(&address), length), 0);
  EXPECT_EQ(listen(listener, 1), 0);
  EXPECT_EQ(getsockname(listener, reinterpret_cast<sockaddr*>(&address), &length), 0);
  auto client = Client::Connect(ntohs(address.sin_port));
  int server = accept(listener, nullptr, nullptr);
  EXPECT_EQ(send(server, bytes.data(), bytes.size(), 0), static_cast<ssize_t>(bytes.size()));
  close(server);
  close(listener);
  if (!client.ok()) return client.status();
  return (*client)->Receive(std::chrono::minutes(1));
}

TEST(Client, ReadsReplies) {
  EXPECT_EQ(ReplyTo("+OK\r\n")->text, "OK");
  EXPECT_EQ(ReplyTo("$2\r\nab\r\n")->text, "ab");
  EXPECT_EQ(ReplyTo(":7\r\n")->text, "7");
  EXPECT_EQ(ReplyTo("$-1\r\n")->type, Reply::Type::kNil);
  EXPECT_EQ(ReplyTo("-OOM full\r\n")->type, Reply::Type::kError);
}

TEST(Client, TellsABrokenConnectionFromAWrongReply) {
  for (const char* bytes : {"", "$5\r\nab"}) {
    EXPECT_TRUE(absl::IsUnavailable(ReplyTo(bytes).status())) << bytes;
  }
  for (const char* bytes : {"OK\r\n", "$x\r\n", "\xff\xff\r\n", "*1\r\n:1\r\n"}) {
    EXPECT_TRUE(absl::IsInternal(ReplyTo(bytes).status())) << bytes;
  }
}

}  // namespace
}  // namespace kdb::e2e
