#include "pkg/testing/sim/backups.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/backup/take/archiver.h"
#include "pkg/backup/take/create.h"
#include "pkg/base/status.h"
#include "pkg/testing/sim/client.h"
#include "pkg/testing/sim/standby/standby_run.h"

namespace kdb::sim {
namespace {

// The product's intervals, shortened for runs of some seconds.
constexpr uint64_t kLongestBackupGapMs = 1500;
constexpr std::chrono::milliseconds kArchiveMarkEvery{100};
constexpr uint64_t kMarksPerUpload = 5;  // these four are means
constexpr uint64_t kMarksPerKeep = 50;
constexpr uint64_t kMarksPerArchiveLife = 40;
constexpr uint64_t kStoreCallsPerError = 100;
// A backup that began under faults may first use up its patience.
constexpr std::chrono::seconds kLastBackupLimit{60};
constexpr int kRestoredTimes = 5;
constexpr uint64_t kMostRestoredGroups = 3;

}  // namespace

Backups::Backups(World& world, Bank& bank, testing::EndpointId endpoint)
    : world_(world),
      bank_(bank),
      random_(world.loop.random().Next()),
      clock_(world.loop, kEpochMs),
      servers_(world, endpoint, clock_),
      archive_servers_(world, endpoint, clock_) {
  store_.before = [this](std::string_view, std::string_view) {
    return random_.OneIn(kStoreCallsPerError) ? absl::UnavailableError("the store is away")
                                              : absl::OkStatus();
  };
  archiving_.Post([this] { KeepArchiving(); });
  creating_.Post([this] { KeepCreating(); });
}

void Backups::KeepCreating() {
  const backup::CreateOptions options{.piece_bytes = 32 << 10,
                                      .logger = world_.trace.LoggerOf("create")};
  while (servers_.Pause(std::chrono::milliseconds(random_.Uniform(kLongestBackupGapMs))).ok()) {
    const absl::StatusOr<backuppb::Manifest> manifest =
        backup::CreateBackup(servers_, repository_, clock_, Random(random_.Next()), options);
    world_.trace.Note("create", "{}",
                      manifest.ok() ? manifest->id() : manifest.status().ToString());
    if (manifest.ok()) holds_[manifest->mark().time_ms()] = servers_.held_at();
  }
}

// A new archiver has lost the marks that waited, as after a kill.
void Backups::KeepArchiving() {
  obs::Registry registry;
  backup::ArchiveMetrics metrics(registry);
  const backup::Archiver::Parts parts{archive_servers_, repository_, clock_, metrics,
                                      world_.trace.LoggerOf("archive")};
  std::optional<backup::Archiver> archiver;
  do {
    if (!archiver.has_value() || random_.OneIn(kMarksPerArchiveLife)) {
      world_.trace.Note("archive", "starts");
      archiver.emplace(parts, Random(random_.Next()));
      archiver->KeepLog();
    }
    absl::Status status = archiver->TakeMark();
    if (random_.OneIn(kMarksPerKeep)) archiver->KeepLog();
    if (random_.OneIn(kMarksPerUpload)) status.Update(archiver->Upload());
    if (!status.ok()) world_.trace.Note("archive", "{}", status.ToString());
  } while (archive_servers_.Pause(kArchiveMarkEvery).ok());
}

void Backups::Stop() {
  servers_.Cancel();
  archive_servers_.Cancel();
  creating_.Stop();
  archiving_.Stop();
  store_.before = nullptr;
}

bool Backups::Finish() {
  auto taken = [this, before = holds_.size()] { return holds_.size() > before; };
  const bool done = world_.loop.RunUntil(taken, kLastBackupLimit);
  Stop();
  return done;
}

std::vector<Call> Backups::CheckRestores() {
  Stop();
  const backup::Inventory inventory = backup::ReadInventory(repository_).value();
  std::vector<backup::Choice> choices;
  for (const backup::BackupSummary& each : inventory.backups)
    choices.push_back({.backup = each.id});
  std::vector<backup::Window> windows = backup::WindowsOf(inventory);
  std::erase_if(windows, [](const auto& window) { return window.from_ms == window.to_ms; });
  for (int i = 0; i < kRestoredTimes && !windows.empty(); ++i) {
    const backup::Window& window = windows[random_.Uniform(windows.size())];
    const auto length = static_cast<uint64_t>(window.to_ms - window.from_ms);
    choices.push_back({.at_ms = window.to_ms - static_cast<int64_t>(random_.Uniform(length))});
  }
  for (backup::Choice& choice : choices) {
    // A time at which slots moved or a leader changed is refused, and the mark before it is not.
    backup::PointFinder finder(repository_, inventory);
    const std::optional<int64_t> wanted_ms = choice.at_ms;  // only such a restore counts
    if (choice.at_ms && absl::IsNotFound(finder.Find(choice).status())) {
      const absl::StatusOr<backup::Point> last = finder.LastUpTo(*choice.at_ms);
      if (last.ok()) choice.at_ms = last->mark.time_ms();
    }
    const absl::Status status = CheckRestore(inventory, choice);
    if (choice.at_ms == wanted_ms)
      ++(choice.at_ms ? world_.restored_times : world_.restored_backups);
    if (status.ok()) continue;
    world_.Problem(fmt::format(
        "the restore of {}: {}",
        choice.at_ms ? fmt::format("time {} ms", *choice.at_ms - kEpochMs) : choice.backup,
        std::string(status.message())));
  }
  if (const absl::Status status = RunStandby(world_, store_, random_.Next()); !status.ok()) {
    world_.Problem(fmt::format("the standby: {}", std::string(status.message())));
  }
  return std::move(reads_);
}

// The history has the records with their groups' log times. A restore converts those that were
// ahead, unless the mark has no time.
absl::StatusOr<SlotDigests> Backups::StoredDigests(backup::Point point,
                                                   const RestoredCluster& restored) {
  auto is_right = [&point](const backup::GroupPoint& group) {
    return backup::CalendarAt(point.mark, group.mark.gid()).right();
  };
  if (std::ranges::all_of(point.groups, is_right)) return restored.Digests();
  point.mark.set_untimed(true);
  KDB_ASSIGN_OR_RETURN(
      const auto unconverted,
      RestoredCluster::Restore(repository_, point, 1, world_.scenario.engine, clock_));
  return unconverted->Digests();
}

absl::Status Backups::CheckRestore(const backup::Inventory& inventory,
                                   const backup::Choice& choice) {
  KDB_ASSIGN_OR_RETURN(const backup::Point point,
                       backup::PointFinder(repository_, inventory).Find(choice));
  const bool exact = !choice.at_ms.has_value();
  if (!exact && point.mark.time_ms() != *choice.at_ms) return absl::InternalError("another time");
  KDB_ASSIGN_OR_RETURN(
      const auto restored,
      RestoredCluster::Restore(repository_, point, 1 + random_.Uniform(kMostRestoredGroups),
                               world_.scenario.engine, clock_));
  const Time began = exact ? holds_.at(point.mark.time_ms())
                           : Time(std::chrono::milliseconds(*choice.at_ms - kEpochMs));
  // An exact mark does not store how long its calls took. A cut beside it may be that much late.
  const Time ended = std::chrono::milliseconds(point.mark.ended_ms() + 1 - kEpochMs) +
                     (exact ? Time(0) : archive_servers_.slowest_hold());
  if (exact) {
    KDB_ASSIGN_OR_RETURN(const SlotDigests digests, StoredDigests(point, *restored));
    const std::string difference = world_.history.Compare(digests, began, ended);
    if (!difference.empty()) return absl::DataLossError(difference);
  }
  const Call mark{.client = fmt::format("restore{}", reads_.size()),
                  .args = {},
                  .call = began.count(),
                  .ret = ended.count(),
                  .outcome = Outcome::kDone,
                  .answered = true};
  KDB_RETURN_IF_ERROR(ReadKeys(*restored, mark));
  KDB_RETURN_IF_ERROR(bank_.JudgeRestore(*restored, mark, exact));
  if (on_restored) KDB_RETURN_IF_ERROR(on_restored(*restored, mark));
  KDB_ASSIGN_OR_RETURN(const uint64_t open_copies, restored->AuditAndCollect());
  if (open_copies > 0) ++world_.restored_copies;
  return absl::OkStatus();
}

// The checker's model has no values that scripts make up, and keys expire by another clock here.
absl::Status Backups::ReadKeys(RestoredCluster& restored, const Call& pattern) {
  const std::vector<std::string> keys = Client::Keys(world_.scenario);
  for (size_t i = 0; i < keys.size();) {
    const char kind = keys[i][0];
    const bool twins = kind == 'p' || kind == 'x';
    Call read = pattern;
    read.args = {twins ? "mget" : "get"};
    for (const size_t end = i + (twins ? 2 : 1); i < end; ++i) {
      read.args.push_back(keys[i]);
      KDB_ASSIGN_OR_RETURN(read.results.emplace_back(), restored.Get(keys[i]));
    }
    if (kind != 's' && kind != 't') reads_.push_back(std::move(read));
  }
  return absl::OkStatus();
}

}  // namespace kdb::sim
