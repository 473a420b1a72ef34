#include "pkg/net/move_counter.h"

#include <gtest/gtest.h>

#include "pkg/net/scripted_names_test.h"

namespace kdb::net {
namespace {

TEST(MoveCounterTest, OnlyALostAddressIsAMove) {
  NameScript script;
  MoveCounter counter(std::make_unique<ScriptedNames>(script));
  int answers = 0;
  const auto moves_after = [&](const std::vector<std::string>& found) {
    counter.LookUp("kv-0", [&](const absl::StatusOr<IpAddresses>&) { ++answers; });
    found.empty() ? script.Fail("no answer") : script.Find(found);
    return counter.MovesOf("kv-0");
  };
  EXPECT_EQ(moves_after({"10.0.0.1", "fd00::1"}), 0u);
  EXPECT_EQ(moves_after({"10.0.0.2", "10.0.0.1"}), 0u);
  EXPECT_EQ(moves_after({}), 0u);
  EXPECT_EQ(moves_after({"10.0.0.2"}), 1u);
  EXPECT_EQ(counter.MovesOf("kv-1"), 0u);
  EXPECT_EQ(answers, 4);
}

}  // namespace
}  // namespace kdb::net
