// Commands of the databases 1 to 15 go to the one slot of their database.
#include <gmock/gmock.h>

#include "pkg/redis/words.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Group 1 has the slots of the databases 1 to 7, and group 2 those of the others.
class RouterDatabases : public RouterFixture {
 protected:
  void SendIn(uint8_t database, std::string_view line) {
    const std::vector<std::string_view> args = redis::Words(line);
    router_->Submit(*redis::FindCommand(args[0]), args, {resp::Version::kResp2, database}, client_,
                    [this](const std::string& reply) { replies_.push_back(Flat(reply)); });
    Settle();
  }
  void Open() {
    links_.Of(2)->Opened(7);
    Settle();
  }
  void SetUp() override {
    RouterFixture::SetUp();
    router_->SetCatalog(TableOf(1, {{1, 0, 511}, {2, 512, 1023}}));
  }
};

TEST_F(RouterDatabases, AllKeysAndWholeDatabasesAreInOneSlot) {
  SendIn(9, "set a 1");
  Open();
  links_.Of(2)->Executed(0);
  for (const char* line : {"mset a 1 b 2 c 3", "flushdb", "eval x 0", "swapdb 9 9"}) {
    SendIn(9, line);
    const wire::Batch batch = wire::DecodeBatch(links_.Of(2)->writes.back()).value();
    EXPECT_TRUE(std::string_view(line).starts_with(batch.ops.at(0).commands[0][0]));
    EXPECT_THAT(batch.ops[0].slots, ElementsAre(9 * 64));
    EXPECT_EQ(batch.ops[0].database(0), 9);
    links_.Of(2)->Executed(links_.Of(2)->writes.size() - 1);
  }
}

TEST_F(RouterDatabases, TwoDatabasesMustBeInOneGroup) {
  for (const char* line : {"move a 1", "copy a b db 1", "swapdb 1 9", "swapdb 0 9"}) {
    SendIn(9, line);
    EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("CROSSSLOT"))) << line;
  }
}

TEST_F(RouterDatabases, AWithdrawnCommandIsAnsweredOnlyIfItWasSent) {
  SendIn(9, "blpop a 0");
  client_.Withdraw();
  Open();
  EXPECT_TRUE(router_->idle());
  client_ = ClientHandle();
  SendIn(9, "blpop a 0");
  client_.Withdraw();
  links_.Of(2)->Executed(0);
  Settle();
  EXPECT_EQ(TakeReplies().size(), 1u);
}

}  // namespace
}  // namespace kdb::routing
