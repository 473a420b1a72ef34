#include "pkg/testing/sim/standby/standby_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pkg/backup/marks.h"
#include "pkg/backup/standby/replayer.h"
#include "pkg/base/status.h"
#include "pkg/routing/router_options.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim/standby/same_state.h"
#include "pkg/testing/sim/standby/sim_standby.h"

namespace kdb::sim {
namespace {

bool HasOpenDecision(const backuppb::Mark& mark) {
  auto decided = [](const backuppb::GroupMark& group) { return group.decisions() > 0; };
  auto locked = [](const backuppb::GroupMark& group) { return group.loans_size() > 0; };
  return std::ranges::any_of(mark.groups(), decided) && std::ranges::any_of(mark.groups(), locked);
}

class StandbyRun {
 public:
  StandbyRun(World& world, testing::MemoryStore& store, uint64_t seed)
      : world_(world), store_(store), loop_(seed) {}

  absl::Status Run() {
    KDB_ASSIGN_OR_RETURN(inventory_, backup::ReadInventory(primary_));
    if (inventory_.backups.empty()) return absl::OkStatus();
    KDB_ASSIGN_OR_RETURN(auto groups,
                         RestoredCluster::Empty(world_.catalog, 1 + random_.Uniform(kMostGroups)));
    standby_ = std::make_unique<SimStandby>(primary_.cluster_id(), std::move(groups));
    KDB_RETURN_IF_ERROR(StartReplayer());
    KDB_ASSIGN_OR_RETURN(const int64_t lost_ms, DrawTimeOfLoss());
    KDB_RETURN_IF_ERROR(Follow(lost_ms));
    if (!random_.OneIn(3)) KDB_RETURN_IF_ERROR(CatchUp(lost_ms));
    KDB_RETURN_IF_ERROR(Promote());
    return Compare();
  }

 private:
  using Outcome = backup::Replayer::Outcome;

  static constexpr uint64_t kMostGroups = 3;
  static constexpr int64_t kStepEveryMs = 300;  // of the primary's time
  static constexpr uint64_t kUsualDelayMs = 200;
  static constexpr uint64_t kLongestDelayMs = 2500;
  static constexpr int kPromotionStepsWithFaults = 6;
  static constexpr int kCalmSteps = 10;  // enough for any archive of a run

  // Returns a time well after the first backup. Few points have a committed transaction that a
  // group still lacks, so their uploads are preferred.
  absl::StatusOr<int64_t> DrawTimeOfLoss() {
    const int64_t first_ms = inventory_.backups.front().mark.time_ms();
    std::vector<int64_t> times;
    for (const backup::MarkSpan& span : inventory_.marks) {
      if (span.last_ms <= first_ms + static_cast<int64_t>(kLongestDelayMs)) continue;
      const std::string name = backup::Repository::NameOf(span);
      backuppb::Marks marks;
      KDB_RETURN_IF_ERROR(primary_.Read(name, &marks));
      if (marks.marks().empty() || !HasOpenDecision(*marks.marks().rbegin())) continue;
      times.push_back(store_.Objects(primary_.cluster_id() + "/" + name).at(0).modified_ms);
    }
    if (!times.empty() && !random_.OneIn(4)) return times[random_.Uniform(times.size())];
    const int64_t end_ms = kEpochMs + world_.loop.Now() / std::chrono::milliseconds(1);
    const auto half = static_cast<uint64_t>(std::max<int64_t>(0, end_ms - first_ms) / 2);
    return end_ms - static_cast<int64_t>(random_.Uniform(1 + half));
  }

  absl::Status Follow(int64_t lost_ms) {
    for (const store::Object& object : store_.Objects()) {
      const uint64_t delay_ms = random_.Uniform(random_.OneIn(6) ? kLongestDelayMs : kUsualDelayMs);
      under_way_.push_back({object, object.modified_ms + static_cast<int64_t>(delay_ms)});
    }
    for (int64_t now_ms = kEpochMs; now_ms <= lost_ms; now_ms += kStepEveryMs) {
      KDB_RETURN_IF_ERROR(Deliver([&](const Late& late) { return late.arrives_ms <= now_ms; }));
      KDB_RETURN_IF_ERROR(StepWithFaults(/*one_in=*/6));
    }
    return absl::OkStatus();
  }

  // Once all stored objects have arrived, the standby must reach the archive's newest point.
  absl::Status CatchUp(int64_t lost_ms) {
    KDB_RETURN_IF_ERROR(
        Deliver([&](const Late& late) { return late.object.modified_ms <= lost_ms; }));
    StepCalmly();
    // A quorum-loss recovery takes the primary back in time, and a standby stops there.
    if (world_.scenario.rescue) return absl::OkStatus();
    KDB_ASSIGN_OR_RETURN(const backup::Inventory arrived, backup::ReadInventory(replicated_));
    int64_t newest_ms = 0;
    for (const backup::MarkSpan& span : arrived.marks) {
      if (!span.stale) newest_ms = std::max(newest_ms, span.last_ms);
    }
    const auto newest = backup::PointFinder(replicated_, arrived).LastUpTo(newest_ms);
    const bool is_due = newest.ok() && newest->mark.time_ms() == newest_ms &&
                        backup::CheckFollowable(*newest, Options()).ok();
    if (!is_due) return absl::OkStatus();
    ++world_.standbys["caught up"];
    if (replayer_->progress().time_ms() >= newest_ms) return absl::OkStatus();
    return Stuck(fmt::format("it has not reached time {} ms", newest_ms - kEpochMs));
  }

  absl::Status Promote() {
    catalog::RoleStep step;
    step.mutable_promote()->set_promotion(random_.OneIn(2) ? catalog::Standby::FORCED
                                                           : catalog::Standby::DRILL);
    KDB_RETURN_IF_ERROR(standby_->ChangeRole(step));
    for (int i = 0; i < kPromotionStepsWithFaults && !IsPromoted(); ++i) {
      KDB_RETURN_IF_ERROR(StepWithFaults(/*one_in=*/2));
    }
    // A volume with a point needs no store. Any other may need the objects that were lost.
    if (!volume_->state().has_mark()) {
      KDB_RETURN_IF_ERROR(Deliver([](const Late&) { return true; }));
    }
    StepCalmly();
    return IsPromoted() ? absl::OkStatus() : Stuck("it is not promoted");
  }

  absl::Status Compare() {
    KDB_ASSIGN_OR_RETURN(const catalog::Standby role, standby_->Role());
    KDB_ASSIGN_OR_RETURN(const backup::Point point, PointAt(role.point_ms()));
    RestoredCluster& promoted = standby_->groups();
    KDB_ASSIGN_OR_RETURN(const auto restored,
                         RestoredCluster::Empty(point.catalog, promoted.size()));
    restored->set_owners(promoted.owners());
    KDB_RETURN_IF_ERROR(restored->Fill(primary_, point, world_.scenario.engine, clock_));
    const exec::SlotSet converted = ConvertedSlots(point);
    ++world_.standbys["promoted"];
    if (converted.any()) ++world_.standbys["promoted with converted times"];
    if (HasOpenDecision(point.mark)) ++world_.standbys["promoted with an open transaction"];
    KDB_RETURN_IF_ERROR(CheckSameState(promoted, *restored, converted));
    return promoted.AuditAndCollect().status();
  }

  // A backup may have the same millisecond as a point of the archive, and another state.
  absl::StatusOr<backup::Point> PointAt(int64_t time_ms) {
    std::erase_if(inventory_.backups, [&](const backup::BackupSummary& each) {
      const backuppb::Mark& taken = volume_->state().mark();
      return each.mark.time_ms() == time_ms &&
             !(backup::Precedes(each.mark, taken) && backup::Precedes(taken, each.mark));
    });
    KDB_ASSIGN_OR_RETURN(backup::Point point,
                         backup::PointFinder(primary_, inventory_).LastUpTo(time_ms));
    if (point.mark.time_ms() == time_ms) return point;
    return absl::NotFoundError(fmt::format("no restore has its time, {} ms", time_ms - kEpochMs));
  }

  exec::SlotSet ConvertedSlots(const backup::Point& point) const {
    std::map<uint64_t, int64_t> right_from_ms;
    for (const backuppb::StandbyCopy& copy : volume_->state().copies()) {
      right_from_ms[copy.gid()] = copy.right_from_ms();
    }
    exec::SlotSet slots;
    for (const backup::GroupPoint& group : point.groups) {
      const uint64_t gid = group.mark.gid();
      if (right_from_ms[gid] == 0 && backup::CalendarAt(point.mark, gid).right()) continue;
      for (const shard::Slot slot : group.slots) slots.set(slot);
    }
    return slots;
  }

  // The store, the disk and the standby each fail in one of `one_in` steps, from a random call on.
  absl::Status StepWithFaults(uint64_t one_in) {
    auto draw_calls = [&](uint64_t few, uint64_t many) {
      return random_.OneIn(one_in) ? random_.Uniform(random_.OneIn(3) ? many : few) : UINT64_MAX;
    };
    if (const uint64_t calls = draw_calls(40, 400); calls != UINT64_MAX) {
      disk_.faults().StopAfter(calls);
    }
    standby_->LoseAfter(draw_calls(40, 500));
    replica_.before = [left = draw_calls(10, 40)](std::string_view, std::string_view) mutable {
      if (left == 0) return absl::UnavailableError("the store is away");
      --left;
      return absl::OkStatus();
    };
    Step(random_.OneIn(20) ? std::chrono::seconds(backup::ArchiveFollower::kPatience)
                           : std::chrono::seconds(1));
    const bool is_killed = (disk_.faults().stopped() || standby_->unreachable()) && !IsPromoted();
    disk_.faults().Clear();
    standby_->LoseAfter(UINT64_MAX);
    replica_.before = nullptr;
    return is_killed && !random_.OneIn(3) ? KillReplayer() : absl::OkStatus();
  }

  // Each step outlasts every pause of the replayer.
  void StepCalmly() {
    for (int i = 0; i < kCalmSteps && !IsPromoted(); ++i) Step(backup::ArchiveFollower::kPatience);
  }

  void Step(std::chrono::seconds pause) {
    loop_.RunFor(pause);
    if (replayer_->Step() != Outcome::kAdvanced) return;
    ++world_.standbys["points taken"];
    world_.trace.Note("standby", "has time {} ms", replayer_->progress().time_ms() - kEpochMs);
  }

  absl::Status KillReplayer() {
    disk_.faults().StopAfter(0);  // a killed process cleans nothing up
    replayer_.reset();
    volume_.reset();
    disk_.faults().Clear();
    std::string how = "kills";
    if (random_.OneIn(12)) {
      how = "lost volumes";
      KDB_RETURN_IF_ERROR(RemoveTree(disk_, "/standby"));
      KDB_RETURN_IF_ERROR(disk_.SyncDir("/"));
    } else if (random_.OneIn(2)) {
      how = "power failures";
      disk_.Crash(random_);
    }
    ++world_.standbys[how];
    world_.trace.Note("standby", "{}: {}", how, world_.standbys[how]);
    return StartReplayer();
  }

  absl::Status StartReplayer() {
    KDB_ASSIGN_OR_RETURN(volume_, backup::StandbyVolume::Open(disk_, "/standby"));
    replayer_ = std::make_unique<backup::Replayer>(
        backup::Replayer::Parts{replicated_, replicated_, *standby_, *volume_, clock_}, Options());
    loop_.RunFor(2 * routing::RouterOptions().deadline);  // it waits for a killed run's ops
    return absl::OkStatus();
  }

  backup::ReplayOptions Options() {
    return {.fs = disk_,
            .dir = {},
            .open_engine = ScratchEngines(disk_, world_.scenario.engine, clock_),
            .logger = world_.trace.LoggerOf("standby")};
  }

  struct Late {
    store::Object object;
    int64_t arrives_ms = 0;
    bool arrived = false;
  };

  absl::Status Deliver(absl::FunctionRef<bool(const Late&)> arrives) {
    for (Late& late : under_way_) {
      if (late.arrived || !arrives(late)) continue;
      KDB_ASSIGN_OR_RETURN(const std::string content, store_.Get(late.object.name, SIZE_MAX));
      KDB_RETURN_IF_ERROR(replica_.Put(late.object.name, content));
      late.arrived = true;
    }
    return absl::OkStatus();
  }

  bool IsPromoted() { return standby_->Role().value().promoted(); }
  absl::Status Stuck(const std::string& what) const {
    return absl::InternalError(fmt::format("{}: {}", what, replayer_->progress().problem()));
  }

  World& world_;
  testing::MemoryStore& store_;
  backup::Repository primary_{store_, world_.catalog.cluster_id()};
  backup::Inventory inventory_;  // of the primary's store

  testing::SimLoop loop_;
  Random& random_ = loop_.random();
  testing::FakeClock clock_{loop_, kEpochMs};
  std::vector<Late> under_way_;
  testing::MemoryStore replica_{clock_};
  backup::Repository replicated_{replica_, primary_.cluster_id()};
  std::unique_ptr<SimStandby> standby_;
  MemoryFileSystem disk_;
  std::unique_ptr<backup::StandbyVolume> volume_;
  std::unique_ptr<backup::Replayer> replayer_;
};

}  // namespace

absl::Status RunStandby(World& world, testing::MemoryStore& store, uint64_t seed) {
  return StandbyRun(world, store, seed).Run();
}

}  // namespace kdb::sim
