#include "pkg/backup/standby/replayer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/backup/fence.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/routing/router_options.h"

namespace kdb::backup {
namespace {

// A group refuses an op after its deadline, by a clock that may lag this much.
constexpr std::chrono::seconds kLateOpMargin{2};

// Such an error does not tell whether the store has a newer point.
bool MayPass(const absl::Status& status) {
  return !status.ok() && !absl::IsNotFound(status) && !absl::IsDataLoss(status) &&
         !absl::IsFailedPrecondition(status);
}

bool TakesNewest(const catalog::Standby& role) {
  return role.promotion() == catalog::Standby::FORCED ||
         role.promotion() == catalog::Standby::DRILL;
}

}  // namespace

Replayer::Replayer(const Parts& parts, ReplayOptions replay)
    : parts_(parts),
      replay_(std::move(replay)),
      mirror_({.repository = parts.repository,
               .cluster = parts.cluster,
               .volume = parts.volume,
               .clock = parts.clock,
               .replay = replay_,
               .threads = parts.threads}) {
  replay_.progress = [this, print = replay_.progress](std::string_view activity, uint64_t done,
                                                      uint64_t total) {
    const uint64_t percent = std::min<uint64_t>(100, done * 100 / std::max<uint64_t>(total, 1));
    NoteActivity(fmt::format("{}: {}%", activity, percent));
    print(activity, done, total);
  };
}

Replayer::Outcome Replayer::Step() {
  const absl::StatusOr<Outcome> outcome = TakeStep();
  const bool is_usual =
      absl::IsNotFound(outcome.status()) && parts_.clock.Monotonic() - advanced_at_ < kUsualWait;
  const Outcome result = outcome.value_or(Outcome::kWaits);
  const bool changed = NoteProblem(is_usual ? "" : outcome.status().message());
  if (changed && !is_usual && !outcome.ok()) {
    replay_.logger->warn("{}", std::string(outcome.status().message()));
  } else if (changed && result != Outcome::kPromoted) {
    replay_.logger->info("the standby follows the primary again");
  }
  return result;
}

metapb::StandbyProgress Replayer::progress() const {
  MutexLock lock(mu_);
  return progress_;
}

absl::StatusOr<Replayer::Outcome> Replayer::TakeStep() {
  KDB_ASSIGN_OR_RETURN(catalog::Standby role, parts_.cluster.Role());
  if (role.promoted()) return Outcome::kPromoted;
  if (role.point_ms() != 0) NotePoint(role.point_ms());
  // An op of a killed run could arrive after this run's ops, and overwrite or delete their records.
  const auto ops_end = started_at_ + routing::RouterOptions().deadline + kLateOpMargin;
  const bool was_sending = found_unsent_changes_ || role.point_ms() != 0;
  if (was_sending && parts_.clock.Monotonic() < ops_end) return Outcome::kWaits;
  if (role.point_ms() == 0) {
    KDB_RETURN_IF_ERROR(Sync());
    if (!TakesNewest(role)) requested_ms_ = 0;
    if (TakesNewest(role) && requested_ms_ == 0) requested_ms_ = parts_.clock.WallMillis();
    // One more try of a store that hangs would delay a failover by half a minute.
    const bool gives_up =
        TakesNewest(role) && StoreStaysAway() && MayPromote(role, last_try_).value_or(false);
    const absl::Status advanced =
        gives_up ? last_try_ : Advance(TakesNewest(role) && role.allow_stale());
    KDB_RETURN_IF_ERROR(Sync());
    KDB_ASSIGN_OR_RETURN(const bool promotes, MayPromote(role, advanced));
    if (!promotes) return advanced.ok() ? absl::StatusOr<Outcome>(Outcome::kAdvanced) : advanced;
    if (!advanced.ok()) replay_.logger->info("no newer point: {}", std::string(advanced.message()));
    KDB_RETURN_IF_ERROR(FixPoint(role));
    role.set_point_ms(parts_.volume.state().mark().time_ms());
  }
  KDB_RETURN_IF_ERROR(Promote(role));
  return Outcome::kPromoted;
}

absl::Status Replayer::Sync() {
  KDB_RETURN_IF_ERROR(mirror_.Sync());
  NotePoint(parts_.volume.state().mark().time_ms());
  NoteActivity("");
  return absl::OkStatus();
}

absl::Status Replayer::Advance(bool allow_stale) {
  if (absl::IsDataLoss(last_try_) && parts_.clock.Monotonic() < tried_at_ + kPauseAfterDamage) {
    return last_try_;
  }
  const bool was_failing = MayPass(last_try_);
  last_try_ = AdoptNextPoint(allow_stale);
  tried_at_ = parts_.clock.Monotonic();
  // A long try that ends in a first error is no long outage.
  if (!was_failing) failing_since_ = tried_at_;
  if (last_try_.ok()) advanced_at_ = tried_at_;
  return last_try_;
}

bool Replayer::StoreStaysAway() const {
  return MayPass(last_try_) && tried_at_ >= failing_since_ + kForcedPatience;
}

absl::Status Replayer::AdoptNextPoint(bool allow_stale) {
  KDB_ASSIGN_OR_RETURN(const Point* last, mirror_.RecordedPoint());
  KDB_ASSIGN_OR_RETURN(const NextPoint next, last == nullptr ? follower_.Start(0, allow_stale)
                                                             : follower_.After(*last, allow_stale));
  if (!next.restored.empty()) {
    replay_.logger->info("restoring the primary's group {} at {}, from backup {}",
                         fmt::join(next.restored, ", "), FormatTime(next.point.mark.time_ms()),
                         next.point.backup_id);
  }
  absl::Status adopted = mirror_.Adopt(next);
  if (!absl::IsNotFound(adopted) || last == nullptr) return adopted;
  KDB_ASSIGN_OR_RETURN(const NextPoint newer, follower_.AroundMissing(*last, allow_stale, adopted));
  return mirror_.Adopt(newer);
}

// A primary that still runs always has a newer point, so the time of the request is the limit.
absl::StatusOr<bool> Replayer::MayPromote(const catalog::Standby& role,
                                          const absl::Status& advanced) {
  if (!parts_.volume.state().has_mark()) return false;
  const backuppb::Mark& mark = parts_.volume.state().mark();
  const std::string& id = parts_.cluster.id();
  const catalog::Demotion& demotion = mark.demotion();
  const bool has_rival = !demotion.successor().empty() && demotion.successor() != id;
  if (has_rival && role.promotion() != catalog::Standby::DRILL) {
    return absl::FailedPreconditionError(fmt::format(
        "the primary is demoted for cluster {}, not for this standby, {}. Only if that cluster is "
        "gone for good, take over by a drill",
        demotion.successor(), id));
  }
  if (role.promotion() == catalog::Standby::NONE) return false;
  if (TakesNewest(role)) {
    if (advanced.ok() && mark.time_ms() < requested_ms_) return false;
    if (MayPass(advanced) && !StoreStaysAway()) return false;
    if (role.allow_stale() || !IsStale(mark)) return true;
    return absl::FailedPreconditionError(
        "the standby has taken a point at which a group did not answer: promote with "
        "--allow-stale");
  }
  if (demotion.index() > role.renounced()) {
    if (demotion.successor() == id) return true;
    return absl::FailedPreconditionError(
        "the primary is demoted for a restore, not for this standby, " + id);
  }
  NoteActivity(fmt::format(
      "waiting for the primary's final recovery point: run kdbctl demote --successor {} there",
      id));
  return false;
}

absl::Status Replayer::FixPoint(const catalog::Standby& role) {
  const backuppb::Mark& mark = parts_.volume.state().mark();
  catalog::RoleStep step;
  step.mutable_fix_point()->set_promotion(role.promotion());
  step.mutable_fix_point()->set_time_ms(mark.time_ms());
  step.mutable_fix_point()->set_demotion(mark.demotion().index());
  return parts_.cluster.ChangeRole(step);
}

// Meta decides the point. The volume has another one only if it was lost, or if the answer to
// FixPoint was.
absl::Status Replayer::Promote(const catalog::Standby& role) {
  NoteActivity("promoting to " + FormatTime(role.point_ms()));
  if (parts_.volume.state().mark().time_ms() != role.point_ms()) {
    KDB_ASSIGN_OR_RETURN(const NextPoint fixed,
                         follower_.Start(role.point_ms(), role.allow_stale()));
    KDB_RETURN_IF_ERROR(mirror_.Adopt(fixed));
  }
  KDB_RETURN_IF_ERROR(mirror_.Promote());
  if (role.promotion() == catalog::Standby::FORCED) {
    NoteActivity("fencing the primary");
    if (const absl::Status fenced = WriteFence(parts_.fences, parts_.cluster.id()); !fenced.ok()) {
      replay_.logger->warn("cannot fence the primary, so keep clients away from it: {}",
                           std::string(fenced.message()));
    }
  }
  catalog::RoleStep step;
  step.mutable_finish();
  return parts_.cluster.ChangeRole(step);
}

bool Replayer::NoteProblem(absl::string_view problem) {
  MutexLock lock(mu_);
  return std::exchange(*progress_.mutable_problem(), std::string(problem)) != problem;
}

void Replayer::NotePoint(int64_t time_ms) {
  MutexLock lock(mu_);
  progress_.set_time_ms(time_ms);
}

void Replayer::NoteActivity(std::string activity) {
  MutexLock lock(mu_);
  progress_.set_activity(std::move(activity));
}

}  // namespace kdb::backup
