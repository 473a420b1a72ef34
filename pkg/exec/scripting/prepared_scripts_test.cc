#include "pkg/exec/scripting/prepared_scripts.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/test_shard_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/script/cases_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

PreparedScript::Key KeyOfPrepared(std::string name, bool is_library = false) {
  return {.name = std::move(name), .is_library = is_library, .level = kNewestLevel};
}

std::unique_ptr<PreparedScript> MakePrepared(PreparedScript::Key key) {
  auto made = std::make_unique<PreparedScript>();
  made->key = std::move(key);
  made->program = script::Compile("return 1", "@s").value();
  script::AbsentHost host;
  std::string reply;
  resp::ReplyWriter writer(resp::Version::kResp2, reply);
  const script::Invocation invocation{.program = *made->program,
                                      .digest = {},
                                      .keys = {},
                                      .arguments = {},
                                      .prepared = &made->prepared};
  EXPECT_EQ(script::Interpreter({}).Run(invocation, host, writer), absl::OkStatus());
  return made;
}

TEST(PreparedScriptsTest, DropsTheLeastRecentlyUsedBeyondItsBytes) {
  const size_t each = MakePrepared({})->prepared->bytes();
  PreparedScripts scripts(2 * each);
  scripts.Keep(MakePrepared(KeyOfPrepared("a")));
  scripts.Keep(MakePrepared(KeyOfPrepared("b")));
  scripts.Keep(scripts.Take(KeyOfPrepared("a")));
  scripts.Keep(MakePrepared(KeyOfPrepared("c")));
  EXPECT_EQ(scripts.bytes(), 2 * each);
  EXPECT_EQ(scripts.Take(KeyOfPrepared("b"))->prepared, nullptr);
  EXPECT_NE(scripts.Take(KeyOfPrepared("a"))->prepared, nullptr);
  EXPECT_EQ(scripts.Take(KeyOfPrepared("a"))->prepared, nullptr) << "it serves one caller";
  PreparedScripts tiny(each - 1);
  tiny.Keep(MakePrepared(KeyOfPrepared("a")));
  EXPECT_EQ(tiny.bytes(), 0u);
}

TEST(PreparedScriptsTest, ForgetsOnlyLibraries) {
  PreparedScripts scripts;
  scripts.Keep(MakePrepared(KeyOfPrepared("script")));
  scripts.Keep(MakePrepared(KeyOfPrepared("library", /*is_library=*/true)));
  scripts.ForgetLibraries();
  EXPECT_NE(scripts.Take(KeyOfPrepared("script"))->prepared, nullptr);
  EXPECT_EQ(scripts.bytes(), 0u);
}

TEST(PreparedScriptsTest, ABatchPaysAgainForWhatACacheCouldNotKeep) {
  const std::unique_ptr<PreparedScript> script = MakePrepared(KeyOfPrepared("a"));
  const std::unique_ptr<PreparedScript> earlier = MakePrepared(KeyOfPrepared("b"));
  for (const size_t excess : {0, 1}) {
    Usage usage;
    NotePaid(*earlier, usage);
    usage.prepared_bytes = kMaxPreparedBytes - script->prepared->bytes() + excess;
    NotePaid(*script, usage);
    EXPECT_TRUE(HasPaidFor(usage, *script));
    EXPECT_EQ(HasPaidFor(usage, *earlier), excess == 0);
  }
}

class WarmLibraryTest : public ::testing::Test {
 protected:
  static std::string Library(int first, std::string_view more = {}) {
    return fmt::format(
        "#!lua name=a\nlocal n = {} {} redis.register_function('f', function() n = n + 1 return n "
        "end)",
        first, more);
  }
  void Load(const std::string& code) {
    ASSERT_EQ(shard_.Run({"function", "load", "replace", code}), "$1\r\na\r\n");
  }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(WarmLibraryTest, ACallDoesNotReadTheLibrary) {
  Load(Library(0, std::string(100'000, ' ')));
  shard_("fcall f 0");
  const uint64_t before = shard_.bytes_read();
  EXPECT_EQ(shard_("fcall f 0"), ":1\r\n");
  EXPECT_LT(shard_.bytes_read() - before, 100u);
}

TEST_F(WarmLibraryTest, CallsFollowEachChange) {
  Load(Library(10));
  const std::string dump = shard_("function dump");
  EXPECT_EQ(shard_("fcall f 0"), ":11\r\n");
  Load(Library(20));
  EXPECT_EQ(shard_("fcall f 0"), ":21\r\n");
  shard_("function delete a");
  EXPECT_EQ(shard_("fcall f 0"), "-ERR Function not found\r\n");
  shard_.Run({"function", "restore", std::string(resp::ReadReply(dump)->text)});
  EXPECT_EQ(shard_("fcall f 0"), ":11\r\n");
}

TEST_F(WarmLibraryTest, ALowerLimitOfMemoryHoldsForAWarmLibrary) {
  Load(Library(0, "local garbage = ('x'):rep(2e6)"));
  EXPECT_EQ(shard_("fcall f 0"), ":1\r\n");
  shard_.max_op_bytes() = 1 << 20;
  EXPECT_THAT(shard_("fcall f 0"), ::testing::HasSubstr("1 MiB of memory"));
}

}  // namespace
}  // namespace kdb::exec
