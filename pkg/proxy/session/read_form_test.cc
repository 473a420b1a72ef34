#include "pkg/proxy/session/read_form.h"

#include <gmock/gmock.h>

#include "pkg/proxy/proxy_fixture_test.h"
#include "pkg/redis/words.h"

namespace kdb::proxy {
namespace {

std::string_view NameToRun(std::string_view line) {
  const std::vector<std::string_view> args = redis::Words(line);
  return RowToRun(*redis::FindCommand(args[0]), args).name;
}

TEST(ReadForm, OnlyACallThatStoresNothingIsARead) {
  EXPECT_EQ(NameToRun("GEORADIUS k 1 2 3 km ASC COUNT 10"), "georadius_ro");
  EXPECT_EQ(NameToRun("georadiusbymember store store 3 km"), "georadiusbymember_ro");
  EXPECT_EQ(NameToRun("georadius k 1 2 3 km store k"), "georadius");
  EXPECT_EQ(NameToRun("georadiusbymember k m 3 km ASC STOREDIST d"), "georadiusbymember");
  EXPECT_EQ(NameToRun("set k v"), "set");
}

TEST_F(ProxyServerTest, ASearchThatStoresNothingStaysOutOfTheLog) {
  Start();
  Client client(server_->port());
  Expect(client, "GEORADIUS k 1 2 3 km\r\nMULTI\r\nGEORADIUSBYMEMBER k m 3 km\r\nEXEC",
         "$-1\r\n+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n");
  EXPECT_EQ(shard_.last_session, 0u);
  client.Send("INFO commandstats\r\n");
  EXPECT_THAT(client.ReadBulk(), ::testing::HasSubstr("cmdstat_georadius:calls=1,"));
  Expect(client, "GEORADIUS k 1 2 3 km STORE {k}to", "$-1\r\n");
  EXPECT_NE(shard_.last_session, 0u);
}

TEST(ReadForm, AnErrorHasTheClientsName) {
  std::string error = "-ERR the reply to 'georadius_ro' is too large\r\n";
  std::string members = "*1\r\n$12\r\ngeoradius_ro\r\n";
  for (std::string* reply : {&error, &members})
    RestoreName(*redis::FindCommand("georadius"), *reply);
  EXPECT_EQ(error, "-ERR the reply to 'georadius' is too large\r\n");
  EXPECT_EQ(members, "*1\r\n$12\r\ngeoradius_ro\r\n");
}

}  // namespace
}  // namespace kdb::proxy
