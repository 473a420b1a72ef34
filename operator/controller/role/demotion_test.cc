// spec.demote, and clusters that kdbctl or a fence has demoted.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/role/standby_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class DemotionTest : public StandbyFixture {
 protected:
  DemotionTest() { Start(WithStore("backup")); }

  static std::string DemoteSpec(const std::string& id) {
    return Json{{"demote", {{"clusterID", id}, {"successor", "east"}}}}.dump();
  }
  int64_t FinalMs() const { return Now() * 1000 - 250; }
  void StoreFinalPoint() { servers_.catalog.mutable_demotion()->set_final_ms(FinalMs()); }
  void Demote() {
    PatchSpec(DemoteSpec(OwnId()));
    Rounds(2);
    StoreFinalPoint();
    Pass();
    ASSERT_EQ(Condition("Demoted"), "True Demoted");
    servers_.calls.clear();
  }
  void Undo() {
    servers_.catalog.clear_demotion();
    servers_.catalog.set_reopened(servers_.catalog.reopened() + 10);
  }
};

TEST_F(DemotionTest, ItIsTrueOnceTheFinalPointIsStored) {
  EXPECT_EQ(Condition("Demoted"), "none");
  const auto pods = PodUids();
  PatchSpec(DemoteSpec(OwnId()));
  Rounds(3);
  EXPECT_THAT(servers_.calls, ElementsAre("demote east"));
  EXPECT_EQ(Condition("Demoted"), "False Demoting");
  EXPECT_EQ(TimeToNextPass(), std::chrono::seconds(1));
  StoreFinalPoint();
  Pass();
  EXPECT_EQ(Status()["demotion"],
            (Json{{"successor", "east"}, {"finalTime", MicroTimestamp(FinalMs())}}));
  PassAfter(std::chrono::hours(1));
  EXPECT_EQ(Condition("Demoted"), "True Demoted");
  EXPECT_EQ(Condition("Ready"), "True Demoted");
  EXPECT_EQ(Condition("Available"), "False Demoted");
  EXPECT_EQ(Condition("Progressing"), "False Done");
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  EXPECT_EQ(PodUids(), pods);
  EXPECT_TRUE(Has(kube::kPod, "my-archive-0"));
}

TEST_F(DemotionTest, AnotherClustersIdDoesNothing) {
  PatchSpec(DemoteSpec("earlier"));
  Rounds(3);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(Condition("Demoted"), "False DemotionIgnored");
  EXPECT_THAT(Message("Demoted"), HasSubstr("this is cluster " + OwnId()));
  EXPECT_EQ(CountEvents("DemotionIgnored"), 1);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
}

TEST_F(DemotionTest, ARefusalIsQuotedAndTriedAgain) {
  servers_.role_calls = absl::FailedPreconditionError("a demotion needs a running archiver");
  PatchSpec(DemoteSpec(OwnId()));
  Rounds(3);
  EXPECT_EQ(Condition("Demoted"), "False DemotionRefused");
  EXPECT_THAT(Message("Demoted"), HasSubstr("running archiver"));
  EXPECT_EQ(Condition("Available"), "True Serving");
  servers_.role_calls = absl::OkStatus();
  Rounds(1);
  EXPECT_THAT(servers_.calls, ElementsAre("demote east"));
}

TEST_F(DemotionTest, RemovingOrChangingTheFieldChangesNothing) {
  Demote();
  PatchSpec(R"({"demote": {"successor": "north"}})");
  Rounds(3);
  EXPECT_THAT(Message("Demoted"), HasSubstr("spec.demote.successor is ignored"));
  PatchSpec(R"({"demote": null})");
  Rounds(3);
  EXPECT_EQ(Condition("Demoted"), "True Demoted");
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(DemotionTest, AnUndoOutranksTheFieldUntilItIsSetAgain) {
  Demote();
  Undo();
  Restart();
  Rounds(3);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(Condition("Demoted"), "False DemotionUndone");
  EXPECT_EQ(Condition("Available"), "True Serving");
  EXPECT_EQ(CountEvents("DemotionUndone"), 1);
  PatchSpec(R"({"demote": null})");
  Rounds(1);
  EXPECT_EQ(Condition("Demoted"), "none");
  PatchSpec(DemoteSpec(OwnId()));
  Rounds(2);
  EXPECT_THAT(servers_.calls, ElementsAre("demote east"));
}

TEST_F(DemotionTest, AnUndoAlsoOutranksOldValuesOnKeptVolumes) {
  Demote();
  Undo();
  Reinstall(DemoteSpec(OwnId()));
  Rounds(6);
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(Condition("Demoted"), "False DemotionUndone");
}

TEST_F(DemotionTest, AFenceShowsWithoutTheField) {
  servers_.catalog.mutable_demotion()->set_successor("east");
  servers_.catalog.mutable_demotion()->set_fenced(true);
  StoreFinalPoint();
  Rounds(2);
  EXPECT_EQ(Condition("Demoted"), "True Fenced");
  EXPECT_EQ(CountEvents("Fenced"), 1);
  servers_.meta = absl::UnavailableError("no answer");
  Rounds(1);
  EXPECT_EQ(Condition("Demoted"), "True Fenced");
}

TEST_F(DemotionTest, ItRestartsAndRepairsButNeitherScalesNorSetsQuotas) {
  Demote();
  PatchSpec(R"({"shards": {"count": 2}, "databases": [{"number": 1, "maxSize": "1Gi"}]})");
  LoseVolume(AddressOf("my-shard-1-1"));
  Rounds(4);
  EXPECT_THAT(servers_.calls, ElementsAre("replace 1 2 " + AddressOf("my-shard-1-1")));
  EXPECT_FALSE(Has(kube::kStatefulSet, "my-shard-2"));
  EXPECT_EQ(Condition("DatabasesLimited"), "Unknown Demoted");
  PatchSpec(R"({"image": "eraftkdb/eraftkdb:next"})");
  Converge();
  EXPECT_EQ(Condition("Ready"), "True Demoted");
  for (const std::string& pod : api_.NamesOf(kube::kPod)) {
    EXPECT_EQ(Get(kube::kPod, pod)["spec"]["containers"][0]["image"], "eraftkdb/eraftkdb:next");
  }
}

}  // namespace
}  // namespace kdb::controller
