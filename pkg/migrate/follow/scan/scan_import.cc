#include "pkg/migrate/follow/scan/scan_import.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pkg/migrate/follow/scan/libraries.h"
#include "pkg/migrate/follow/scan/scanner.h"

namespace kdb::migrate::follow {
namespace {

constexpr Millis kShowInterval(200);
constexpr Millis kStillTime(1000);
constexpr int kMaxStoppedPasses = 5;

class ScanImport {
 public:
  explicit ScanImport(const Start& start) : start_(start) {
    const DatabaseChoice chosen = start.options.databases.Spelled();
    for (const auto& [source, target] : chosen.targets()) {
      databases_.try_emplace(source, start, source, target);
    }
  }

  Outcome Run() {
    const std::unique_ptr<Worker> showing = runtime_.Start([this] { return Show(); });
    absl::Status status = Copy();
    if (status.ok()) {
      do {
        status = CutOver();
      } while (!status.ok() && TryAgain(status));
    }
    runtime_.Stop(status.ok() ? absl::CancelledError("the import has ended") : status);
    if (pause_ && ending_ != Ending::kUnconfirmed && !pause_->End().ok()) {
      runtime_.Say("warning: cannot end the source's pause, which runs out by itself");
    }
    const auto is_claimed = [](const auto& each) { return each.second.is_claimed(); };
    return {status, ending_, std::ranges::any_of(databases_, is_claimed)};
  }

 private:
  Millis Show() {
    Progress progress = start_.meter.Measure(0, 0);
    if (progress.phase != Phase::kClientsMayMove) {
      progress.lag_seconds = Seconds(runtime_.clock().Now() - copied_.load());
    }
    runtime_.Show(progress);
    return kShowInterval;
  }

  absl::Status TakeDatabases() {
    KDB_RETURN_IF_ERROR(Retry(runtime_, [this] { return source_.Find(); }));
    std::vector<TargetDatabase*> unfinished;
    for (auto& [number, database] : databases_) {
      KDB_ASSIGN_OR_RETURN(const bool has_import, database.Examine());
      if (!has_import) continue;
      unfinished.push_back(&database);
      KDB_ASSIGN_OR_RETURN(const int64_t keys, database.CountKeys());
      if (options_.restarts && source_.KeysIn(number) == 0 && std::cmp_greater(keys, kLanes)) {
        return absl::FailedPreconditionError(fmt::format(
            "the source has no keys in database {}, so the target may have the only copy; if "
            "nobody needs that copy, run kdb-backup import --abandon first",
            number));
      }
    }
    const bool takes_all = options_.databases.takes_all();
    if (takes_all && unfinished.empty()) KDB_RETURN_IF_ERROR(RequireNoLibraries(start_));
    for (TargetDatabase* database : unfinished) KDB_RETURN_IF_ERROR(database->Adopt());
    KDB_RETURN_IF_ERROR(
        Retry(runtime_, [this] { return RequireDump(source_.primaries()[0]->NewPeer()); }));
    // Without --db, the marks of database 0 also stand for the libraries.
    for (auto& [number, database] : databases_) {
      if (!takes_all || number == 0) KDB_RETURN_IF_ERROR(database.Claim());
    }
    return absl::OkStatus();
  }

  absl::Status RunPass(Pass pass, std::string_view verb) {
    const SteadyTime began = runtime_.clock().Now();
    KDB_ASSIGN_OR_RETURN(last_, scanner_.Run(pass));
    copied_ = began;
    runtime_.Say(fmt::format("compared {} keys in {:.1f} s, and {} {}", last_.keys,
                             Seconds(last_.time), verb, last_.repairs));
    return absl::OkStatus();
  }

  void NameLeftOut(bool is_final) {
    std::vector<std::string> lines;
    for (const auto& [reason, obstacle] : last_.left_out) {
      lines.push_back(fmt::format("left out {} {}, such as {}", obstacle.count, reason,
                                  fmt::join(obstacle.examples, ", ")));
    }
    if (source_.other_database() && options_.databases.takes_all()) {
      lines.emplace_back("left out the databases above 15");
    }
    for (const std::string& line : lines) {
      is_final ? start_.dialog.Warn(line) : runtime_.Say("warning: " + line);
    }
  }

  absl::Status Copy() {
    KDB_RETURN_IF_ERROR(TakeDatabases());
    runtime_.Say("copying by SCAN; later writes reach the target at prepare and at switch");
    start_.meter.Enter(Phase::kLoading);
    KDB_RETURN_IF_ERROR(RunPass(Pass::kFirst, "copied"));
    NameLeftOut(/*is_final=*/false);
    return absl::OkStatus();
  }

  // Returns why the tool must not or cannot pause the source, or nothing.
  std::string ObstacleToPause() const {
    if (const std::optional<uint64_t> other = source_.other_database()) {
      return fmt::format("database {} has keys too", *other);
    }
    if (ForecastTime() > options_.max_pause) return "the passes take longer than --max-pause";
    for (const Primary* primary : source_.primaries()) {
      const auto answer = primary->NewPeer().CallOrError({"CLIENT", "PAUSE", "0", "WRITE"});
      if (answer.ok() && answer->is_error()) return "the source refuses CLIENT PAUSE";
    }
    return "";
  }

  // Without counts of writes, a second pass must confirm the first.
  Clock::Duration ForecastTime() const {
    return source_.shows_writes() ? last_.time : 2 * last_.time + kStillTime;
  }

  absl::Status CutOver() {
    const auto keep_claims = [this] { return scanner_.KeepClaims(); };
    KDB_ASSIGN_OR_RETURN(Dialog::Word asked, start_.dialog.AwaitRequest(keep_claims));
    std::string obstacle;
    do {
      start_.meter.Enter(Phase::kComparing);
      KDB_RETURN_IF_ERROR(RunPass(Pass::kInterim, "repaired"));
      obstacle = ObstacleToPause();
      runtime_.Say(ForecastOfStop(ForecastTime()));
      if (!obstacle.empty()) {
        runtime_.Say(fmt::format(
            "warning: the tool will not pause the source, because {}; stop all writers yourself",
            obstacle));
      }
      KDB_ASSIGN_OR_RETURN(asked,
                           start_.dialog.AwaitWorkers(asked, source_.primaries(), keep_claims));
    } while (asked == Dialog::Word::kPrepare);

    const SteadyTime stopped = runtime_.clock().Now();
    const absl::Status status = RepairStopped(/*pauses=*/obstacle.empty());
    // A Job retries after kStopped, and would stop the writes again each time.
    const bool is_stopped = !runtime_.Sleep(Millis(0)).ok() && !(pause_ && pause_->reached_limit());
    if (!status.ok() && !is_stopped && !absl::IsDataLoss(status)) ending_ = Ending::kRejected;
    KDB_RETURN_IF_ERROR(status);
    return Switch(stopped);
  }

  absl::Status RepairStopped(bool pauses) {
    start_.meter.Enter(Phase::kPausing);
    KDB_RETURN_IF_ERROR(Retry(runtime_, [this] { return source_.Find(); }));
    promotion_ = RequireNoPromotion(source_.primaries());
    KDB_RETURN_IF_ERROR(promotion_);
    pause_.emplace(runtime_, source_.primaries(), options_.max_pause);
    if (pauses) KDB_RETURN_IF_ERROR(pause_->Begin().status());
    std::string change;
    for (int passes = 0; passes < kMaxStoppedPasses; ++passes) {
      if (!pause_->is_on()) KDB_RETURN_IF_ERROR(AwaitNoWrites());
      const bool confirms = passes > 0 && !source_.shows_writes();
      // A short pass could fit between two writes.
      if (confirms) KDB_RETURN_IF_ERROR(runtime_.Sleep(kStillTime));
      KDB_RETURN_IF_ERROR(RunPass(confirms ? Pass::kConfirming : Pass::kLast, "repaired"));
      const absl::StatusOr<std::string> described = source_.DescribeChange();
      change = described.ok() ? *described : MessageOf(described.status());
      if (change.empty() && !source_.shows_writes() && !confirms) continue;
      if (change.empty() && confirms && last_.repairs > 0) {
        change = fmt::format("{} keys differed", last_.repairs);
      }
      if (change.empty()) return absl::OkStatus();
      runtime_.Say(change + "; that needs another pass");
    }
    return absl::AbortedError(fmt::format(
        "the source kept changing through {} passes ({}); stop all of its writers and workers",
        kMaxStoppedPasses, change));
  }

  absl::Status AwaitNoWrites() {
    const SteadyTime deadline = runtime_.clock().Now() + runtime_.patience();
    for (bool told = false; source_.shows_writes(); told = true) {
      KDB_ASSIGN_OR_RETURN(const std::string change,
                           RetryFor(runtime_, [this]() -> absl::StatusOr<std::string> {
                             KDB_RETURN_IF_ERROR(source_.Find());
                             KDB_RETURN_IF_ERROR(runtime_.Sleep(kStillTime));
                             return source_.DescribeChange();
                           }));
      if (change.empty()) break;
      if (runtime_.clock().Now() >= deadline) {
        return absl::AbortedError(change +
                                  " in the last second; stop all of its writers and workers");
      }
      if (!told) runtime_.Say("waiting until the source's writers have stopped");
      KDB_RETURN_IF_ERROR(scanner_.KeepClaims());
    }
    return absl::OkStatus();
  }

  // The marks go before the clients come, so no later run can change a database that is in use.
  absl::Status Switch(SteadyTime stopped) {
    KDB_RETURN_IF_ERROR(pause_->Keep());
    NameLeftOut(/*is_final=*/true);
    if (!source_.shows_writes()) {
      start_.dialog.WarnOfBlindness(
          "the tool cannot see writes at this source after its last pass; kdb-backup compare finds "
          "them");
    }
    for (auto& [number, database] : databases_) KDB_RETURN_IF_ERROR(database.Release());
    ending_ = Ending::kUnconfirmed;
    const auto check = [this]() -> absl::Status {
      KDB_ASSIGN_OR_RETURN(const std::string change,
                           RetryFor(runtime_, [this] { return source_.DescribeChange(); }));
      if (change.empty()) return absl::OkStatus();
      return absl::AbortedError(change + " since the last pass; a client may still use the source");
    };
    KDB_RETURN_IF_ERROR(check());
    return start_.dialog.AwaitConfirmation(source_.primaries(), *pause_, stopped, check);
  }

  bool TryAgain(const absl::Status& failure) {
    if (!start_.dialog.is_attended() || ending_ != Ending::kRejected || !promotion_.ok())
      return false;
    if (!runtime_.Sleep(Millis(0)).ok() || (pause_ && !pause_->End().ok())) return false;
    pause_.reset();
    ending_ = Ending::kStopped;
    runtime_.Say(fmt::format(
        "there was no cutover: {}. The source keeps serving. Remove the cause, and try again",
        MessageOf(failure)));
    return true;
  }

  const Start& start_;
  const Options& options_ = start_.options;
  Runtime& runtime_ = start_.runtime;
  TargetDatabases databases_;
  ScannedSource source_{start_, databases_};
  Scanner scanner_{start_, source_, databases_};
  Scanner::Report last_;
  std::atomic<SteadyTime> copied_ = runtime_.clock().Now();  // the target has all earlier writes
  absl::Status promotion_;
  std::optional<Pause> pause_;
  Ending ending_ = Ending::kStopped;  // if it fails now
};

}  // namespace

Outcome ImportByScan(const Start& start) { return ScanImport(start).Run(); }

}  // namespace kdb::migrate::follow
