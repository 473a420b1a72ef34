// Compares the commands of streams with Redis 7.4.
#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

class StreamDifferentialTest : public RedisComparison {
 protected:
  // Times differ, and so do the numbers about Redis's radix tree.
  static void Blank(resp::Reply& reply, bool has_pending) {
    using Type = resp::Reply::Type;
    std::vector<resp::Reply>& parts = reply.elements;
    const bool is_pending = has_pending && parts.size() >= 3 && parts.size() <= 4 &&
                            parts.back().type == Type::kInteger;
    if (is_pending) parts[parts.size() - 2].integer = 0;
    for (size_t i = 0; i < parts.size(); ++i) {
      const std::string_view name = i > 0 ? parts[i - 1].text : "";
      const bool varies = name.starts_with("radix") || name.ends_with("-time") || name == "idle" ||
                          name == "inactive";
      if (varies && parts[i].integer != -1) parts[i].integer = 0;
      Blank(parts[i], has_pending);
    }
  }

  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    resp::Reply blanked = reply;
    Blank(blanked, args[0] == "xpending" || args[0] == "xinfo");
    return Describe(blanked);
  }
};

TEST_F(StreamDifferentialTest, RepliesAndEventsAreThoseOfRedis) {
  PlayAll(FormsOf("streams"), 4000);
}

TEST_F(StreamDifferentialTest, RowsAreAsCommandInfoSays) {
  for (const redis::Command* container : redis::AllCommands()) {
    if (container->group != "stream" || container->level != kStreamLevel) continue;
    EXPECT_TRUE(Makes(FormsOf("streams"), container->name)) << container->name;
    if (container->subcommands.empty()) CompareRow(container->name);
    for (const redis::Command& command : container->subcommands) CompareRow(command.name);
  }
}

}  // namespace
}  // namespace kdb::exec
