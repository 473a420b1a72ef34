// For tests that script what happens to a simulated cluster.
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "operator/simulation/person.h"
#include "operator/simulation/pods.h"
#include "operator/simulation/rig.h"

namespace kdb::simulation {

using ::testing::AllOf;
using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::Not;

class ScriptedTest : public ::testing::Test {
 protected:
  static constexpr char kStore[] =
      R"({"backup": {"store": {"url": "s3://b/p"}, "archive": false}})";

  void Install(const std::string& settings = "{}", uint64_t nodes = 3,
               const char* default_class = kLocalClass) {
    Json spec = Json::parse(
        R"({"meta": {"storage": {"size": "1Gi"}}, "shards": {"storage": {"size": "10Gi"}}})");
    spec["image"] = kGoodImage;
    spec["tls"] = Json::parse(kWithoutTls);
    spec.merge_patch(Json::parse(settings));
    ASSERT_EQ(rig_.Install(nodes, default_class, spec), Rig::State::kAtRest);
    person_.emplace(world_, rig_.controllers());
  }
  void TearDown() override {
    EXPECT_EQ(world_.violation, "");
    if (HasFailure()) fmt::print("{}\n", fmt::join(world_.trace, "\n"));
  }

  void Change(const std::string& spec) {
    ASSERT_EQ(world_.PatchSpec(Json::parse(spec)), absl::OkStatus());
  }
  void Ticks(int ticks) {
    for (int i = 0; i < ticks; ++i) rig_.BusyTick();
  }
  // Returns the reason of Stalled, or else that of Ready.
  std::string Settle() {
    const char* type = rig_.Settle() == Rig::State::kStalled ? "Stalled" : "Ready";
    message_ = kube::TextAt(rig_.Condition(type), "/message");
    return kube::TextAt(rig_.Condition(type), "/reason");
  }
  // Runs until the condition holds, which must not take long.
  void Await(const std::function<bool()>& condition) {
    for (int i = 0; i < 200 && !condition(); ++i) Ticks(1);
    ASSERT_TRUE(condition());
  }
  void Obey() { ASSERT_EQ(person_->Act(Json(rig_.Condition("Stalled"))), absl::OkStatus()); }
  void LoseVolume(const std::string& pod) {
    world_.Delete(kube::kVolumeClaim, "data-" + pod);
    world_.Delete(kube::kPod, pod);
  }
  std::string NodeOf(const std::string& pod) {
    return kube::TextAt(*world_.Find(kube::kPod, pod), "/spec/nodeName");
  }
  // Returns this field of the claims of all shard groups.
  std::vector<std::string> OfClaims(const char* pointer) {
    std::vector<std::string> values;
    for (const Json* claim : world_.All(kube::kVolumeClaim)) {
      if (kube::NameOf(*claim).starts_with("data-my-shard-"))
        values.push_back(kube::TextAt(*claim, pointer));
    }
    return values;
  }
  int64_t Lines(const std::string& words) const {
    return std::ranges::count_if(
        world_.trace, [&](const std::string& line) { return line.find(words) != line.npos; });
  }
  int64_t VolumesDeleted() const {
    return Lines("the operator deletes PersistentVolumeClaim data-");
  }
  int64_t CountPods(const std::function<bool(const Json&)>& counts) const {
    return std::ranges::count_if(world_.All(kube::kPod),
                                 [&](const Json* pod) { return counts(*pod); });
  }
  std::string Tolerance() { return kube::TextAt(rig_.Condition("FaultTolerant"), "/reason"); }
  bool Serves() const { return world_.servers.AllSlotsAreServed(); }

  Rig rig_;
  World& world_ = rig_.world();
  std::optional<Person> person_;
  std::string message_;  // of the condition that Settle has returned
};

}  // namespace kdb::simulation
