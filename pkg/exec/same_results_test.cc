// Results must not depend on the build, on a cache, on the documentation or on the engine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "pkg/base/apply_levels.h"
#include "pkg/base/crc32c.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/redis/ascii.h"
#include "pkg/testing/engine/forwarding_engine.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

using ::testing::HasSubstr;

// Returns the least op-memory with which `command` succeeds after `setup`.
size_t LeastOpMemory(std::initializer_list<std::string_view> setup, std::string_view command) {
  size_t refused = 0, enough = 1 << 16;
  while (refused + 1 < enough) {
    TestShard shard(storage::NewMemoryEngine());
    shard.set_level(kUserLevel);
    for (const std::string_view line : setup) shard(line);
    const size_t bytes = shard.max_op_bytes() = (refused + enough) / 2;
    (shard(command).find("op-memory") == std::string::npos ? enough : refused) = bytes;
  }
  return enough;
}

TEST(SameResultsTest, XreadgroupCountsTheBytesOfItsLevel) {
  // The stream counts 720 bytes. The rest is for the two names and the consumer's changed page.
  EXPECT_EQ(LeastOpMemory({"XGROUP CREATE s group $ MKSTREAM", "XGROUP CREATECONSUMER s group me"},
                          "XREADGROUP GROUP group me STREAMS s >"),
            1034u);
}

TEST(SameResultsTest, AGeoSearchCountsTheBytesOfItsLevel) {
  EXPECT_EQ(LeastOpMemory({"GEOADD k 1 1 a 1.1 1 b 1 1.1 c"},
                          "GEOSEARCH k FROMLONLAT 1 1 BYRADIUS 100 km"),
            3 * 16u);
}

TEST(SameResultsTest, HelpThatShardsAnswerKeepsItsText) {
  TestShard shard(storage::NewMemoryEngine());
  shard.set_level(kUserLevel);
  EXPECT_EQ(Crc32c(shard("SCRIPT HELP")), 807435659u) << "another text needs a new level";
  EXPECT_EQ(Crc32c(shard("FUNCTION HELP")), 4051400381u) << "another text needs a new level";
}

TEST(SameResultsTest, HelpThatShardsAnswerNamesEverySubcommand) {
  TestShard shard(storage::NewMemoryEngine());
  for (const std::string container : {"script", "function"}) {
    const std::string help = shard(container + " help");
    for (const redis::Command& below : redis::FindCommand(container)->subcommands) {
      EXPECT_THAT(help, HasSubstr("\n+" + redis::ToUpper(below.name.substr(container.size() + 1))));
    }
  }
}

TEST(SameResultsTest, TwoTextsWithOneDigestAreTwoPrograms) {
  ScriptRunner runner;
  const auto first = runner.Compile("digest", "return 1", kNewestLevel).value().program;
  EXPECT_EQ(runner.Compile("digest", "return 2", kNewestLevel).value().program->source, "return 2");
  EXPECT_FALSE(runner.Compile("digest", "no Lua", kNewestLevel).ok());
  EXPECT_EQ(runner.Compile("digest", "return 1", kNewestLevel).value().program, first)
      << "the cache still has the first";

  EXPECT_EQ(runner.CompileLibrary("other", "#!lua\nf()").value().program->source, "\nf()");
  EXPECT_EQ(runner.CompileLibrary("other", "#!lua\ng()").value().program->source, "\ng()");
}

TEST(SameResultsTest, AClientsErrorIsTheReplyWhateverItsFirstWord) {
  TestShard shard(storage::NewMemoryEngine());
  EXPECT_EQ(shard("SCRIPT KILL"), "-NOTBUSY No scripts in execution right now.\r\n");
}

// Its error has the code and the text of a client's.
class RefusingEngine final : public storage::ForwardingEngine {
 public:
  using ForwardingEngine::ForwardingEngine;
  absl::StatusOr<bool> Get(std::string_view /*key*/, std::string* /*value*/) const override {
    return absl::InvalidArgumentError("ERR from the engine");
  }
};

TEST(SameResultsTest, AnEnginesErrorIsNeverTheReply) {
  const auto memory = storage::NewMemoryEngine();
  TestShard shard(std::make_unique<RefusingEngine>(*memory));
  for (const char* command : {"GET k", "INCR k", "HGET k f", "FUNCTION LIST"}) {
    EXPECT_EQ(shard(command), "STATUS INVALID_ARGUMENT: ERR from the engine") << command;
  }
  EXPECT_EQ(shard.Read({"EVAL_RO", "return redis.pcall('get', 'k')", "0"}),
            "STATUS INVALID_ARGUMENT: ERR from the engine");
}

}  // namespace
}  // namespace kdb::exec
