// The verbs that only read a store: list, find and verify.
#include <fmt/format.h>

#include <algorithm>

#include "cmd/kdb-backup/print.h"
#include "cmd/kdb-backup/scratch.h"
#include "cmd/kdb-backup/verbs.h"
#include "pkg/backup/complete_times.h"
#include "pkg/backup/find.h"
#include "pkg/backup/restore/verify.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/status.h"

namespace kdb {
namespace {

absl::Status ListCluster(backup::Repository& repository) {
  KDB_ASSIGN_OR_RETURN(const backup::Inventory inventory, backup::ReadInventory(repository));
  constexpr const char* kRow = "{:<20}  {:<24}  {:>6}  {:>12}  {:>12}  {:>12}\n";
  Print(stdout, "cluster {}\n", repository.cluster_id());
  Print(stdout, kRow, "BACKUP", "TIME", "GROUPS", "KEYS", "SIZE", "UPLOADED");
  for (const backup::BackupSummary& each : inventory.backups) {
    uint64_t keys = 0;
    for (const backuppb::GroupMark& group : each.mark.groups()) keys += group.keys();
    Print(stdout, kRow, each.id, backup::FormatTime(each.mark.time_ms()), each.mark.groups_size(),
          keys, Mebibytes(each.bytes), Mebibytes(each.uploaded_bytes));
  }
  for (const absl::Status& damage : inventory.damaged)
    Print(stdout, "{}\n", std::string(damage.message()));
  KDB_ASSIGN_OR_RETURN(auto complete, backup::CompleteTimes::Read(repository, inventory));
  for (const std::string& line : complete.incomplete()) Print(stdout, "{}\n", line);
  KDB_ASSIGN_OR_RETURN(const auto windows, complete.Windows());
  KDB_ASSIGN_OR_RETURN(const auto with_stale, complete.Windows(/*with_stale=*/true));
  if (windows != backup::WindowsOf(inventory))
    Print(stdout, "some times lack objects, and are left out; kdb-backup verify names them\n");
  Print(stdout, "restorable:\n{}", backup::DescribeWindows(windows));
  if (with_stale != windows) {
    Print(stdout,
          "with --allow-stale, which takes an older state of groups that did not answer "
          "(perhaps half of a transaction), and marks from a wrong clock:\n{}",
          backup::DescribeWindows(with_stale));
  }
  return absl::OkStatus();
}

absl::Status VerifyDeeply(Invocation& run, backup::Repository& repository,
                          const backup::Inventory& inventory) {
  KDB_ASSIGN_OR_RETURN(const backup::Choice choice, run.Choice());
  KDB_ASSIGN_OR_RETURN(const backup::Point point,
                       backup::PointFinder(repository, inventory).Find(choice));
  run.NotePoint(point);
  for (const std::string& warning : point.warnings) run.logger()->warn("{}", warning);
  KDB_ASSIGN_OR_RETURN(const auto scratch, Scratch::Open(run));
  const absl::StatusOr<backup::Verified> verified =
      backup::VerifyPoint(repository, point, scratch->options());
  if (absl::IsDataLoss(verified.status())) {
    return absl::DataLossError(
        fmt::format("{}. Run kdb-backup create --full: other backups use this one's files again",
                    std::string(verified.status().message())));
  }
  KDB_RETURN_IF_ERROR(verified.status());
  Print(stdout,
        "replayed backup {} to {}: {} keys match their counts; {} hashes match the replicas'\n",
        point.backup_id, backup::FormatTime(point.mark.time_ms()), verified->keys,
        verified->hashes_compared);
  return absl::OkStatus();
}

void PrintFinding(const backup::Finding& finding) {
  Print(stdout, "{} {} in group {}{}; {}\n", backup::FormatTime(finding.time_ms), finding.text,
        fmt::join(finding.groups, ", "), finding.unsure ? " (perhaps not executed)" : "",
        finding.before_ms
            ? fmt::format("before it: {}--at {}", finding.untimed ? "--allow-stale " : "",
                          backup::FormatTime(*finding.before_ms))
            : "nothing before it can be restored");
}

}  // namespace

absl::Status ListVerb(Invocation& run) {
  if (!run.flags().cluster.empty()) {
    KDB_ASSIGN_OR_RETURN(const auto repository, run.OpenRepository());
    return ListCluster(*repository);
  }
  KDB_ASSIGN_OR_RETURN(store::Store * store, run.OpenStore());
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> clusters, backup::ListClusters(*store));
  if (clusters.empty())
    Print(stdout,
          "the store has no backups; --store names the place above the clusters' folders\n");
  for (const std::string& cluster : clusters) {
    if (cluster != clusters.front()) Print(stdout, "\n");
    backup::Repository repository(*store, cluster);
    KDB_RETURN_IF_ERROR(ListCluster(repository));
  }
  return absl::OkStatus();
}

absl::Status FindVerb(Invocation& run) {
  backup::FindOptions options{
      .command = run.flags().command, .argument = run.flags().match, .progress = PrintedProgress()};
  if (!run.flags().since.empty()) {
    KDB_ASSIGN_OR_RETURN(const std::chrono::milliseconds since,
                         backup::ParseDuration(run.flags().since));
    options.since_ms = run.clock().WallMillis() - since.count();
  }
  KDB_ASSIGN_OR_RETURN(const auto repository, run.OpenRepository());
  KDB_ASSIGN_OR_RETURN(const backup::Inventory inventory,
                       backup::InventoryToSearch(*repository, options.since_ms));
  if (inventory.marks.empty())
    return absl::NotFoundError("the store has no archived log; kdb-backup archive writes it");
  options.found = PrintFinding;
  KDB_ASSIGN_OR_RETURN(const auto findings, backup::FindCommands(*repository, inventory, options));
  if (!findings.empty()) return absl::OkStatus();
  return absl::NotFoundError(
      fmt::format("no such command in the log up to {}. The commands of a script are not in it: "
                  "find EVAL, EVALSHA or FCALL",
                  backup::FormatTime(inventory.marks.back().last_ms)));
}

absl::Status VerifyVerb(Invocation& run) {
  constexpr size_t kMostLines = 50;
  const bool chosen = !run.flags().backup.empty() || !run.flags().at.empty();
  if (chosen && !run.flags().deep)
    return absl::InvalidArgumentError(
        "--backup and --at choose what --deep replays; without it, all backups are checked");
  KDB_ASSIGN_OR_RETURN(const auto repository, run.OpenRepository());
  KDB_ASSIGN_OR_RETURN(const backup::Inventory inventory, backup::ReadInventory(*repository));
  run.NoteWindow(inventory);
  if (chosen) return VerifyDeeply(run, *repository, inventory);
  KDB_ASSIGN_OR_RETURN(const std::vector<std::string> problems,
                       backup::VerifyObjects(*repository, inventory));
  for (size_t i = 0; i < std::min(problems.size(), kMostLines); ++i)
    Print(stdout, "{}\n", problems[i]);
  if (!problems.empty())
    return absl::DataLossError(
        fmt::format("{} problems; the first: {}", problems.size(), problems[0]));
  if (inventory.backups.empty())
    return absl::NotFoundError(fmt::format("cluster {} has no backup", repository->cluster_id()));
  Print(stdout, "{} backups have all their objects, and the log has no holes\n",
        inventory.backups.size());
  return run.flags().deep ? VerifyDeeply(run, *repository, inventory) : absl::OkStatus();
}

}  // namespace kdb
