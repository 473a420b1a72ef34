#include "pkg/migrate/follow/follow.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/crc32c.h"
#include "pkg/base/status.h"
#include "pkg/migrate/compare/sources.h"
#include "pkg/migrate/follow/abandon.h"
#include "pkg/migrate/follow/snapshots.h"
#include "pkg/migrate/follow/switchover.h"
#include "pkg/migrate/import/target.h"

namespace kdb::migrate::follow {
namespace {

constexpr Millis kMeasureInterval(200);
constexpr std::string_view kAdviceToAbandon =
    " No key of the target expires until the import ends; to give it up, run kdb-backup import "
    "--abandon.";

std::string_view AdviceAfter(Ending ending) {
  switch (ending) {
    case Ending::kRejected:
      return "There was no cutover, and the source keeps serving. Delete or rewrite any named keys "
             "at the source and run the same command again, or pass --restart.";
    case Ending::kNeedsRestart:
      return "The import cannot resume. If the source still has its data, pass --restart to empty "
             "the target and start again.";
    case Ending::kUnconfirmed:
      return "The cutover is done, but the target gets no later write of the source. Stop the "
             "source's clients now, because its pause runs out. Then repeat such writes at the "
             "target; kdb-backup compare finds them.";
    default:
      return "This run made no cutover. Remove the cause, and run the same command again.";
  }
}

class LiveImport {
 public:
  LiveImport(const Options& options, Runtime& runtime)
      : options_(options),
        runtime_(runtime),
        meter_(runtime.clock()),
        ledger_(runtime, options.target, options.target_access, options.run_id),
        hold_(runtime, options.target, options.target_access) {}

  Result Run() {
    const absl::Status status = CopyAndSwitch();
    runtime_.Stop(status.ok() ? absl::CancelledError("the import has ended") : status);
    if (status.ok()) return {Ending::kSwitched, ""};
    const absl::Status cause = runtime_.Sleep(Millis(0));  // a worker may have failed first
    if (ending_ == Ending::kStopped && absl::IsDataLoss(cause)) ending_ = Ending::kNeedsRestart;
    const bool may_abandon = is_in_target_ && ending_ != Ending::kUnconfirmed;
    return {ending_, fmt::format("{}\n{}{}", MessageOf(cause), AdviceAfter(ending_),
                                 may_abandon ? kAdviceToAbandon : "")};
  }

 private:
  absl::Status CopyAndSwitch() {
    // A wrong address fails at once, but a target in a fail-over gets time.
    KDB_RETURN_IF_ERROR(options_.target_access.dial(options_.target).status());
    KDB_ASSIGN_OR_RETURN(limits_, RetryFor(runtime_, [this] { return AskLimits(nullptr); }));
    KDB_RETURN_IF_ERROR(FindPrimaries());
    KDB_ASSIGN_OR_RETURN(const std::vector<Mark> marks, ledger_.Read());
    if (marks.empty()) KDB_RETURN_IF_ERROR(RequireEmptyTarget());
    if (!marks.empty() && options_.restarts) KDB_RETURN_IF_ERROR(RequireNoOtherData(marks));
    is_in_target_ = !marks.empty();
    KDB_RETURN_IF_ERROR(marks.empty() || options_.restarts ? Copy() : Resume(marks));
    Applier applier(runtime_, links_, ledger_, limits_.argument_bytes);
    Switchover switchover({runtime_, options_, links_, ledger_, applier, hold_, meter_});
    absl::Status status = switchover.Run();
    ending_ = switchover.ending();
    return status;
  }

  absl::StatusOr<TargetLimits> AskLimits(const Survey* survey) const {
    const Access& access = options_.target_access;
    KDB_ASSIGN_OR_RETURN(const auto connection, access.dial(options_.target));
    Pipeline target(*connection);
    KDB_ASSIGN_OR_RETURN(const TargetLimits limits,
                         GreetTarget(target, access.password, access.user));
    if (limits.is_redis) {
      return absl::FailedPreconditionError(
          "the target is not an ERaftKDB, or some of its servers need an upgrade; only a file "
          "import "
          "can write to a Redis");
    }
    if (survey == nullptr) return limits;
    return ProbeLimits(target, *survey);
  }

  absl::Status FindPrimaries() {
    const Clock& clock = runtime_.clock();
    KDB_ASSIGN_OR_RETURN(const auto target, RetryFor(runtime_, [&] {
                           return compare::Server::Open(options_.target, options_.target_access,
                                                        clock);
                         }));
    auto opened = compare::OpenSources({options_.source}, options_.source_access, clock, *target);
    if (absl::IsInvalidArgument(opened.status())) {
      return absl::InvalidArgumentError(
          MessageOf(opened.status()) +
          "; pass the Redis as --from, and a proxy of ERaftKDB as --to");
    }
    KDB_ASSIGN_OR_RETURN(const auto sources, std::move(opened));
    std::vector<SourceState> primaries;
    for (const compare::Source& source : sources) {
      KDB_ASSIGN_OR_RETURN(primaries.emplace_back(),
                           PrimaryOf(source.server->address(), options_.source_access));
    }
    KDB_RETURN_IF_ERROR(RequireAllSlots(primaries));
    // The comparison needs this right, perhaps hours from now.
    KDB_ASSIGN_OR_RETURN(const Answer libraries,
                         sources[0].server->CallOrError({"FUNCTION", "LIST"}));
    if (libraries.text.starts_with("NOPERM")) {
      return sources[0].server->Named(absl::PermissionDeniedError("its user needs +function|list"));
    }
    std::ranges::sort(primaries, {}, &SourceState::slots);
    for (const SourceState& primary : primaries) {
      layout_ = ExtendCrc32c(layout_, primary.slots + ";");
      links_.emplace_back(runtime_, options_.source_access, primary,
                          options_.max_spool_bytes / primaries.size());
    }
    return absl::OkStatus();
  }

  absl::Status RequireEmptyTarget() {
    const auto refuse = [](const std::string& what) {
      return absl::FailedPreconditionError(fmt::format(
          "the target is not empty ({}), and has no unfinished import. If an earlier run made the "
          "cutover, keep this data, stop the source's clients, and run kdb-backup compare. If "
          "nobody needs the data, empty the target with FLUSHALL and FUNCTION FLUSH",
          what));
    };
    return Retry(runtime_, [&]() -> absl::Status {
      Peer target(options_.target, options_.target_access);
      for (uint64_t database = 0; database < kDatabases; ++database) {
        KDB_RETURN_IF_ERROR(target.Call({"SELECT", std::to_string(database)}).status());
        KDB_ASSIGN_OR_RETURN(const Answer keys, target.Call({"DBSIZE"}));
        if (keys.number > 0)
          return refuse(fmt::format("keys in database {}: {}", database, keys.number));
      }
      KDB_ASSIGN_OR_RETURN(const Answer libraries, target.Call({"FUNCTION", "LIST"}));
      return libraries.items.empty()
                 ? absl::OkStatus()
                 : refuse(fmt::format("function libraries: {}", libraries.number));
    });
  }

  // Otherwise --restart would delete the import's data, and only then find the target in use.
  absl::Status RequireNoOtherData(const std::vector<Mark>& marks) {
    return Retry(runtime_, [&]() -> absl::Status {
      Peer target(options_.target, options_.target_access);
      for (size_t database = 0; database < kDatabases; ++database) {
        if (DatabasesOf(marks)[database]) continue;
        KDB_RETURN_IF_ERROR(target.Call({"SELECT", std::to_string(database)}).status());
        KDB_ASSIGN_OR_RETURN(const Answer keys, target.Call({"DBSIZE"}));
        if (static_cast<size_t>(keys.number) <= (database == 0 ? marks.size() : 0)) continue;
        return absl::FailedPreconditionError(fmt::format(
            "database {} of the target has keys that the unfinished import has not written, and a "
            "live import needs the whole cluster",
            database));
      }
      return absl::OkStatus();
    });
  }

  absl::Status Copy() {
    StartWorkers();
    Snapshots snapshots(runtime_, meter_);
    KDB_RETURN_IF_ERROR(snapshots.Await(links_));
    KDB_RETURN_IF_ERROR(snapshots.Check(limits_, [this](const Survey& survey) {
      return RetryFor(runtime_, [&] { return AskLimits(&survey); });
    }));
    if (options_.restarts)
      KDB_RETURN_IF_ERROR(EmptyUnfinishedImport(options_, runtime_, ledger_).status());
    KDB_RETURN_IF_ERROR(RequireEmptyTarget());  // minutes may have passed
    KDB_RETURN_IF_ERROR(
        ledger_.Create({.layout = layout_,
                        .positions = std::vector<Position>(links_.size()),
                        .obstacle = "that import has not finished loading the snapshot"}));
    ending_ = Ending::kNeedsRestart;
    is_in_target_ = true;
    KDB_RETURN_IF_ERROR(hold_.Begin());
    const std::unique_ptr<Worker> holding = hold_.KeepRenewing();
    const SteadyTime start = runtime_.clock().Now();
    KDB_ASSIGN_OR_RETURN(const uint64_t keys, snapshots.Load(ledger_));
    KDB_RETURN_IF_ERROR(ledger_.Update([this](Mark& mark) {
      mark.obstacle.clear();
      mark.positions.clear();
      for (const Link& link : links_) mark.positions.push_back(link.start());
    }));
    runtime_.Say(
        fmt::format("loaded {} keys in {:.1f} s", keys, Seconds(runtime_.clock().Now() - start)));
    return absl::OkStatus();
  }

  absl::Status RequireResumable(const std::vector<Mark>& marks) const {
    const auto refuse = [](const std::string& why) {
      return absl::DataLossError("the target has an earlier import, but " + why);
    };
    if (marks.size() != kLanes) return refuse("some of its offsets were deleted");
    for (const Mark& mark : marks) {
      if (!mark.obstacle.empty()) return refuse(mark.obstacle);
      if (mark.layout != layout_ || mark.positions.size() != links_.size()) {
        return refuse("from another source, or from before a resharding");
      }
    }
    return absl::OkStatus();
  }

  static std::ranges::minmax_result<Position> RangeOf(const std::vector<Mark>& marks,
                                                      size_t source) {
    std::vector<Position> positions;
    for (const Mark& mark : marks) positions.push_back(mark.positions[source]);
    return std::ranges::minmax(positions, {}, &Position::offset);
  }

  absl::Status Resume(const std::vector<Mark>& seen) {
    // A run that cannot resume must not displace one that is still at work.
    KDB_RETURN_IF_ERROR(RequireResumable(seen));
    for (size_t source = 0; source < links_.size(); ++source) {
      const auto range = RangeOf(seen, source);
      KDB_RETURN_IF_ERROR(FindSuccessor({links_[source].address()}, options_.source_access,
                                        range.min.offset, range.max)
                              .status());
    }
    KDB_RETURN_IF_ERROR(hold_.Renew());
    KDB_RETURN_IF_ERROR(ledger_.TakeOver().status());
    KDB_ASSIGN_OR_RETURN(const std::vector<Mark> marks, ledger_.Read());
    KDB_RETURN_IF_ERROR(RequireResumable(marks));
    runtime_.Say("resuming an earlier import");
    for (size_t source = 0; source < links_.size(); ++source) {
      const auto range = RangeOf(marks, source);
      KDB_RETURN_IF_ERROR(links_[source].Resume(range.min, range.max));
    }
    StartWorkers();
    return absl::OkStatus();
  }

  void StartWorkers() {
    for (Link& link : links_) workers_.push_back(runtime_.Start([&link] { return link.Step(); }));
    workers_.push_back(runtime_.Start([this] {
      int64_t written = 0, applied = 0;
      for (const Link& link : links_) {
        if (!link.is_streaming()) continue;
        written += link.written() - link.start().offset;
        applied += link.applied() - link.start().offset;
      }
      // After the switch, the stream has only pings and expiry, which the target does not need.
      runtime_.Show(
          meter_.Measure(written, meter_.phase() == Phase::kClientsMayMove ? written : applied));
      return kMeasureInterval;
    }));
  }

  const Options& options_;
  Runtime& runtime_;
  Meter meter_;
  Ledger ledger_;
  Hold hold_;
  Links links_;
  uint32_t layout_ = 0;
  TargetLimits limits_;
  Ending ending_ = Ending::kStopped;  // if it fails now
  bool is_in_target_ = false;         // the target has marks
  std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace

Result Follow(const Options& options, Runtime& runtime) {
  return LiveImport(options, runtime).Run();
}

}  // namespace kdb::migrate::follow
