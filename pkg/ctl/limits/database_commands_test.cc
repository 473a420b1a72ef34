#include "pkg/ctl/limits/database_commands.h"

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>

#include <atomic>
#include <memory>
#include <string>

#include "pkg/ctl/moves/move_test_util.h"
#include "pkg/rpc/channel.h"

namespace kdb::ctl {
namespace {

using ::testing::HasSubstr;

// Plays a database that holds 2 GB.
struct FakeLimits final : limitspb::Limits::Service {
  grpc::Status Get(grpc::ServerContext*, const limitspb::GetRequest*,
                   limitspb::Database* reply) override {
    reply->set_max_bytes(max_bytes);
    reply->set_evicts(evicts);
    if (refuses_after_read) evicts = false;
    return grpc::Status::OK;
  }
  grpc::Status Set(grpc::ServerContext*, const limitspb::SetRequest* request,
                   limitspb::SetReply* reply) override {
    if (busy_once.exchange(false)) return {grpc::StatusCode::UNAVAILABLE, "lent"};
    const limitspb::Change& change = request->change();
    if (!change.confirmed() && change.max_bytes() != 0 && change.max_bytes() < 2'000'000'000) {
      reply->set_outcome(limitspb::SetReply::BELOW_STORED);
    } else if (!change.confirmed() && change.evicts() && !evicts) {
      reply->set_outcome(limitspb::SetReply::HAS_KEYS);
    } else {
      max_bytes = change.max_bytes();
      evicts = change.evicts();
    }
    return grpc::Status::OK;
  }

  std::atomic<uint64_t> max_bytes = 9'000'000'000;
  std::atomic<bool> evicts = true;
  std::atomic<bool> refuses_after_read = false;  // another user changes the policy
  std::atomic<bool> busy_once = false;
};

// Group 1 owns all slots, and its server also plays meta.
class DatabaseCommandsTest : public ::testing::Test, metapb::Meta::Service {
 protected:
  DatabaseCommandsTest() {
    catalog_.mutable_slots(0)->set_epoch(1);
    grpc::ServerBuilder builder;
    builder.RegisterService(this).RegisterService(&limits_);
    int port = 0;
    server_ = *rpc::StartServer(builder, "127.0.0.1:0", &port);
    catalog_.mutable_groups(0)->add_members()->set_address("127.0.0.1:" + std::to_string(port));
  }

  std::string Set(const LimitArgs& args) {
    FakeTerminal terminal;
    terminal.speed = 100;
    return DatabaseCommands({.meta = {catalog_.groups(0).members(0).address()}, .cluster_id = ""},
                            terminal)
        .Set(args)
        .ToString();
  }

  FakeLimits limits_;

 private:
  grpc::Status Query(grpc::ServerContext*, const metapb::QueryRequest*,
                     metapb::QueryReply* reply) override {
    *reply->mutable_catalog() = catalog_;
    return grpc::Status::OK;
  }

  catalog::Catalog catalog_ = TwoGroups(1024).catalog();
  std::unique_ptr<grpc::Server> server_;
};

TEST_F(DatabaseCommandsTest, ACacheShrinksWithYesAndStaysACache) {
  EXPECT_THAT(Set({.database = "2", .max_size = "1G"}), HasSubstr("--yes"));
  EXPECT_EQ(Set({.database = "2", .max_size = "1G", .yes = true}), "OK");
  EXPECT_EQ(limits_.max_bytes, 1'000'000'000u);
  EXPECT_TRUE(limits_.evicts);
}

TEST_F(DatabaseCommandsTest, ANewSizeDoesNotUndoASwitchToRefuse) {
  limits_.refuses_after_read = true;
  for (const bool busy : {false, true}) {
    for (const char* size : {"5G", "1G"}) {
      limits_.evicts = true;
      limits_.busy_once = busy;
      EXPECT_EQ(Set({.database = "2", .max_size = size, .yes = true}), "OK");
      EXPECT_FALSE(limits_.evicts) << size << " " << busy;
    }
  }
}

TEST_F(DatabaseCommandsTest, AFirstLimitNeedsOnlyTheGroupOfItsDatabase) {
  EXPECT_EQ(Set({.database = "2", .max_size = "none"}), "OK");
  EXPECT_EQ(limits_.max_bytes, 0u);
  EXPECT_EQ(Set({.database = "2", .max_size = "5G", .when_full = "refuse"}), "OK");
  EXPECT_EQ(limits_.max_bytes, 5'000'000'000u);
}

}  // namespace
}  // namespace kdb::ctl
