#include "pkg/backup/take/demotion_watch.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/backup/fence.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"
#include "pkg/shard/cluster_role.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::backup {

void DemotionWatch::NoteUpload(bool succeeded) {
  uploads_work_ = succeeded;
  has_uploaded_ = true;
}

void DemotionWatch::Step() {
  const catalog::Catalog catalog = parts_.servers.Catalog();
  // The archiver also runs below the floor, where meta would refuse these calls.
  if (!shard::Supports(0, catalog.apply_level(), shard::kFloor)) return;
  const Clock::Duration now = parts_.clock.Monotonic();
  if (catalog.has_demotion() && catalog.demotion().final_ms() == 0 && now >= next_note_) {
    Warn("tell meta of the final recovery point", NoteFinal(catalog.demotion()),
         notes_quiet_until_);
  }
  // Without a backup, the clients of a demoted cluster would wait for one.
  const bool restorable = uploads_work_ && parts_.archiver.HasBaseBackup();
  const bool has_changed = std::exchange(was_restorable_, restorable) != restorable;
  if (!has_uploaded_.exchange(false) && !has_changed && now < next_look_) return;
  next_look_ = now + kLookEvery;
  if (!catalog.demotion().fenced()) {
    Warn("follow the fences of promoted standbys", FollowFences(catalog), fences_quiet_until_);
  }
  if (restorable) {
    Warn("tell meta that the archive runs", parts_.servers.ReportArchive(), reports_quiet_until_);
  }
}

absl::Status DemotionWatch::NoteFinal(const catalog::Demotion& demotion) {
  const int64_t time_ms = parts_.archiver.FinalPointMs(demotion.index());
  if (time_ms == 0) return absl::OkStatus();
  next_note_ = parts_.clock.Monotonic() + std::chrono::seconds(1);
  catalog::RoleStep step;
  step.mutable_note_final()->set_demotion(demotion.index());
  step.mutable_note_final()->set_time_ms(time_ms);
  KDB_RETURN_IF_ERROR(parts_.servers.ChangeRole(step));
  parts_.logger->info("the cluster is demoted, and its final recovery point {} is stored",
                      FormatTime(time_ms));
  return absl::OkStatus();
}

absl::Status DemotionWatch::FollowFences(const catalog::Catalog& catalog) {
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> names, ListFences(parts_.repository));
  for (const std::string& name : names) {
    // An object of another name is no fence, and must not hide one.
    const absl::StatusOr<std::string> id = shard::ParseClusterId(name);
    if (!id.ok() || *id == catalog.cluster_id()) continue;
    if (std::ranges::binary_search(catalog.voided(), *id)) {
      if (!ignored_.insert(*id).second) continue;
      parts_.logger->warn("cluster {} was promoted, but kdbctl demote --undo has voided its fence",
                          *id);
      continue;
    }
    // Meta must know of the successor's fence, so that an undo voids it.
    if (catalog.has_demotion() && *id != catalog.demotion().successor()) {
      if (!ignored_.insert(*id).second) continue;
      parts_.logger->warn(
          "cluster {} was promoted by force, but this cluster is demoted for another successor: "
          "keep clients on one of them",
          *id);
      continue;
    }
    parts_.logger->warn("cluster {} was promoted by force, so this cluster is demoted", *id);
    catalog::RoleStep step;
    step.mutable_demote()->set_successor(*id);
    step.mutable_demote()->set_fenced(true);
    return parts_.servers.ChangeRole(step);
  }
  return absl::OkStatus();
}

void DemotionWatch::Warn(const char* step, const absl::Status& status,
                         Clock::Duration& quiet_until) {
  constexpr std::chrono::seconds kRepeatAfter{60};
  if (status.ok() || absl::IsCancelled(status) || parts_.clock.Monotonic() < quiet_until) return;
  quiet_until = parts_.clock.Monotonic() + kRepeatAfter;
  parts_.logger->warn("the archive goes on, but cannot {}: {}", step,
                      std::string(status.message()));
}

}  // namespace kdb::backup
