// Plays the person who rescues the lost groups: runs backup::RunRescue until no group needs it,
// and adds the flags that a refusal asks for. Runs get killed, and two may overlap.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "pkg/backup/rescue/rescue.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim/rescue/loss.h"

namespace kdb::sim {

// Not thread-safe.
class Rescuer {
 public:
  // All outlive it. `repository` is null without a store.
  Rescuer(World& world, Cluster& cluster, const std::deque<Loss>& losses,
          backup::Repository* repository, Cases& cases);
  ~Rescuer();
  Rescuer(const Rescuer&) = delete;
  Rescuer& operator=(const Rescuer&) = delete;

  // Starts and ends runs. Call it every few milliseconds.
  void Look();
  // No run is killed from now on.
  void Heal() { healed_ = true; }
  // No run is under way, and no group needs one.
  bool idle() const;

  // These two are as Aftermath has them.
  testing::SimLoop::Duration planned_at() const { return planned_at_.value_or(world_.loop.Now()); }
  const std::optional<std::set<std::string>>& heard_proxies() const { return heard_proxies_; }

 private:
  struct Process;

  void FollowCatalog();
  void ReportProxies();
  void OnSurvey(rescuepb::SurveyReply& survey);
  backup::RescueOptions Options() const;
  std::unique_ptr<Process> Start();
  void OnExit(const absl::Status& status);

  World& world_;
  Cluster& cluster_;
  const std::deque<Loss>& losses_;
  backup::Repository* const repository_;
  Cases& cases_;
  Random random_;
  const bool overlaps_;
  const bool one_target_each_;
  const bool skips_waits_;
  testing::FakeClock clock_;
  std::array<std::unique_ptr<Process>, 2> processes_;
  testing::SimLoop::Duration next_start_{0};
  testing::SimLoop::Duration next_report_{0};
  int failures_ = 0;  // since the heal
  bool accept_empty_ = false;
  bool choose_again_ = false;
  bool healed_ = false;
  int abandoned_ = 0;  // groups
  std::optional<testing::SimLoop::Duration> planned_at_{0};
  std::optional<std::set<std::string>> heard_proxies_;
};

}  // namespace kdb::sim
