#include "pkg/testing/sim/gray/cases.h"

#include <vector>

namespace kdb::sim {
namespace {

struct GrayCase {
  enum Group { kShard, kMeta, kShardOfOne };

  Course course;
  Ailment ailment = Ailment::kSlowSyncs;
  Group group = kShard;
  int delay_ms = 300;
};

// `make test` runs only the first cases.
constexpr GrayCase kGrayCases[] = {
    {Course::kLeader},
    {Course::kCopy},
    {.course = Course::kStorm, .delay_ms = 100},
    {Course::kLeader, Ailment::kHungApply, GrayCase::kMeta},
    {Course::kLeader, Ailment::kLargeLost},
    {.course = Course::kAll, .delay_ms = 600},
    {.course = Course::kDeadGroup, .delay_ms = 100},
    {Course::kFollows},
    {Course::kLeader, Ailment::kHungSync},
    {Course::kLeader, Ailment::kHungApply},
    {Course::kLeader, Ailment::kHungReads},
    {Course::kLeader, Ailment::kStarved},
    {Course::kLeader, Ailment::kDeaf},
    {Course::kLeader, Ailment::kMute},
    {Course::kLeader, Ailment::kSlowSyncs, GrayCase::kMeta},
    {Course::kLeader, Ailment::kHungSync, GrayCase::kMeta},
    {Course::kLeader, Ailment::kStarved, GrayCase::kMeta},
    {Course::kLeader, Ailment::kLargeLost, GrayCase::kMeta},
    {Course::kLeader, Ailment::kDeaf, GrayCase::kMeta},
    {Course::kFollower},
    {Course::kFollower, Ailment::kHungSync},
    {Course::kFollower, Ailment::kHungApply},
    {Course::kFollower, Ailment::kHungReads},
    {Course::kFollower, Ailment::kDeaf},
    {Course::kFollower, Ailment::kHungApply, GrayCase::kMeta},
    {Course::kTwo},
    {.course = Course::kTwo, .delay_ms = 1200},
    {Course::kTwo, Ailment::kHungApply},
    {Course::kTwo, Ailment::kHungReads},
    {Course::kOneDown},
    {Course::kOneDown, Ailment::kHungApply},
    {Course::kAll},
    {.course = Course::kAll, .delay_ms = 1200},
    {Course::kAll, Ailment::kSlowSyncs, GrayCase::kShardOfOne, 1200},
    {Course::kAll, Ailment::kSlowSyncs, GrayCase::kMeta, 600},
    {Course::kFollows, Ailment::kStarved},
    {Course::kFlaps},
    {Course::kFlaps, Ailment::kHungApply},
    {Course::kFlaps, Ailment::kHungSync},
    {Course::kNoise},
    {Course::kCopy, Ailment::kSlowSyncs, GrayCase::kMeta},
    {.course = Course::kOverload, .delay_ms = 100},
    {Course::kNoMeta},
};

GrayCase GrayCaseOf(uint64_t seed, std::optional<Course> course) {
  std::vector<GrayCase> cases;
  for (const GrayCase& one : kGrayCases) {
    if (course.value_or(one.course) == one.course) cases.push_back(one);
  }
  return cases[seed % cases.size()];
}

// The lasting fault takes about a minute, so the load is light and the other faults are brief.
void Lighten(Scenario& s) {
  s.quiet = s.upgrades = s.moves = s.flushes = s.queues = s.drawn = s.lulls = s.copies = false;
  s.bank = s.order = s.rollbacks = s.deliveries = s.router.strict_order = false;
  s.ttls = false;
  s.clock_case = ClockCase::kNone;
  s.metas = Scenario().metas;
  s.spare_servers = 0;
  s.clients_per_proxy = 2;
  s.think = std::chrono::milliseconds(150);
  s.fault_time = std::chrono::seconds(2);
  s.calls = 0;
  for (Fault fault : {Fault::kClock, Fault::kMembers, Fault::kLostDisk})
    std::erase(s.faults, fault);
  if (s.faults.empty()) s.faults.push_back(Fault::kKill);
}

}  // namespace

Scenario WithGrayCase(Scenario scenario, std::optional<Course> course) {
  const GrayCase chosen = GrayCaseOf(scenario.seed, course);
  Lighten(scenario);
  scenario.gray = true;
  scenario.lasting = {.course = chosen.course,
                      .ailment = chosen.ailment,
                      .in_meta = chosen.group == GrayCase::kMeta,
                      .delay = std::chrono::milliseconds(chosen.delay_ms)};
  scenario.servers = chosen.group == GrayCase::kShardOfOne ? 1 : 3;
  scenario.shards = chosen.course == Course::kDeadGroup ? 2 : 1;
  // No command may fail, so the limits are those of real servers.
  const Scenario defaults;
  scenario.router.deadline = defaults.router.deadline;
  scenario.replica.expiry = defaults.replica.expiry;
  scenario.replica.shard.rules.batch_budget_bytes = defaults.replica.shard.rules.batch_budget_bytes;
  // With syncs of 100 ms, two such batches in flight serve under 80 requests a second.
  scenario.router.max_batch_ops = scenario.lasting.has_crowds() ? 4 : defaults.router.max_batch_ops;
  return scenario;
}

}  // namespace kdb::sim
