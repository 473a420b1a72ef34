// testdata/*.txt (pkg/testing/golden.h): commands, each with its result and the state behind it.
// The log index counts the commands from 2.
#include "pkg/meta/catalog_rules.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <sstream>

#include "pkg/meta/catalog_text_test.h"
#include "pkg/shard/slot_table.h"
#include "pkg/testing/golden.h"

namespace kdb::meta {
namespace {

class Log {
 public:
  // The result, and the state when it changed. Every command is applied twice: repeating changes
  // nothing but the index. A cordon is not: it would be another lease.
  std::string Apply(const std::string& line) {
    if (line == "three groups") return JoinThree();
    absl::StatusOr<metalog::Command> command = ParseCommand(line);
    if (!command.ok()) return command.status().ToString() + "\n";
    const std::string before = StateText(state_);
    metalog::Result result = ApplyCommand(*command, ++index_, &state_);
    const std::string after = StateText(state_);
    if (result.code() != 0) {
      EXPECT_EQ(after, before) << line << ": a refusal changed something";
    }
    if (command->has_cordon()) return ResultText(result) + (after == before ? "" : after);
    metalog::Result again = ApplyCommand(*command, index_ + 1000, &state_);
    // But for a group that was only registered and is forgotten.
    if (line.rfind("leave", 0) != 0) {
      EXPECT_EQ(again.code(), result.code()) << line << ": repeated";
    }
    EXPECT_EQ(StateText(state_), after) << line << ": repeated";
    EXPECT_TRUE(shard::SlotTable::Build(state_.catalog()).ok()) << line;
    return ResultText(result) + (after == before ? "" : Shown(after));
  }

 private:
  // Groups 1 to 3 join, at level 2. From then on the output leaves their servers out.
  std::string JoinThree() {
    Apply("raise level=2");
    for (int gid = 1; gid <= 3; ++gid) {
      Apply(fmt::format("register gid={0} servers=h:{0}/u{0}", gid));
      Apply(fmt::format("birth gid={0} cluster=c1 seed=1,2 servers=h:{0}/u{0}", gid));
      Apply(fmt::format("joined gid={}", gid));
    }
    brief_ = true;
    return Shown(StateText(state_));
  }

  std::string Shown(const std::string& state) const {
    if (!brief_) return state;
    std::string groups = "groups", rest;
    for (const catalog::Group& group : state_.catalog().groups()) {
      groups += fmt::format(" {}={}", group.gid(), catalog::Group::State_Name(group.state()));
    }
    std::istringstream lines(state);
    for (std::string line; std::getline(lines, line);) {
      const bool left_out = line.starts_with("cluster") || line.starts_with("group") ||
                            line.starts_with("birth") || line == "level 2, retired []";
      if (!left_out) rest += line + "\n";
    }
    return groups + "\n" + rest;
  }

  bool brief_ = false;
  metalog::State state_ = InitialState(MetaBirth());
  uint64_t index_ = 1;
};

class CatalogGoldenTest : public ::testing::TestWithParam<std::string> {};

TEST_P(CatalogGoldenTest, Matches) {
  Log log;
  testing::CheckGolden(GetParam(), [&log](const std::string& line) { return log.Apply(line); });
}

INSTANTIATE_TEST_SUITE_P(Scenario, CatalogGoldenTest, ::testing::ValuesIn(testing::GoldenFiles()),
                         [](const auto& param) { return param.param; });

TEST(CatalogRulesTest, ABornClusterKnowsItsMetaGroup) {
  metalog::State state = InitialState(MetaBirth());
  EXPECT_EQ(state.catalog().cluster_id(), "c1");
  EXPECT_EQ(state.catalog().version(), kBirthVersion);
  EXPECT_EQ(state.catalog().hash_seed_size(), 2);
  EXPECT_EQ(AddressOf(state.catalog().meta(), 3), "10.0.0.3:8088");
  EXPECT_EQ(AddressOf(state.catalog().meta(), 4), "");
  EXPECT_EQ(FindGroup(state, 0), nullptr);
}

}  // namespace
}  // namespace kdb::meta
