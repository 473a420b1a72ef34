#include "pkg/migrate/follow/link.h"

#include <fmt/format.h>

#include <optional>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {
namespace {

constexpr Millis kLookInterval(500);
// Each one costs the source a fork.
constexpr int kMaxSnapshots = 3;
// After a shorter read the link waits a moment, so that the next one takes many writes.
constexpr size_t kBusyReadBytes = 8 << 10;

}  // namespace

Link::Link(Runtime& runtime, const Access& access, const SourceState& primary,
           uint64_t max_spool_bytes)
    : Primary(runtime, access, primary),
      runtime_(runtime),
      access_(access),
      first_(primary),
      spool_(runtime, max_spool_bytes),
      watcher_(primary.address, access),
      relatives_(primary.relatives) {
  RememberReplicas(relatives_);
}

void Link::Adopt(const std::string& address) {
  watcher_.Close();
  watcher_.MoveTo(address);
  reported_ = 0;
  MoveTo(address, psync_->start().history);
}

absl::StatusOr<SourceState> Link::AwaitState(Peer& peer) const {
  return RetryFor(runtime_, [&]() -> absl::StatusOr<SourceState> {
    peer.MoveTo(address());
    KDB_ASSIGN_OR_RETURN(SourceState state, Inspect(peer));
    KDB_RETURN_IF_ERROR(RequireUnchanged(state, peer));
    return state;
  });
}

absl::Status Link::RequireUnchanged(const SourceState& state, Peer& peer) const {
  if (!state.is_primary || state.history != history()) {
    peer.Close();  // the name may lead to the new primary by now
    return absl::UnavailableError(fmt::format("source {}: the primary has changed", state.address));
  }
  if (state.slots == first_.slots) return absl::OkStatus();
  return absl::DataLossError(
      fmt::format("source {}: a resharding has changed its slots; let it finish, and move no slots "
                  "until the cutover",
                  state.address));
}

absl::Status Link::RequestSnapshot() {
  absl::StatusOr<std::unique_ptr<File>> file = runtime_.NewFile();
  KDB_RETURN_IF_ERROR(ScratchError(file.status()));
  snapshot_ = *std::move(file);
  KDB_RETURN_IF_ERROR(ScratchError(runtime_.CheckRoom(0)));  // before the source forks
  KDB_ASSIGN_OR_RETURN(const SourceState primary, PrimaryOf(first_.address, access_));
  if (snapshots_ == kMaxSnapshots) {
    return absl::FailedPreconditionError(
        fmt::format("source {}: {} snapshots were interrupted; see its log, which may name its "
                    "disk or client-output-buffer-limit",
                    primary.address, kMaxSnapshots));
  }
  KDB_ASSIGN_OR_RETURN(psync_, Psync::Open(runtime_, {primary.address, access_}, std::nullopt));
  runtime_.Say(fmt::format("source {}: snapshot requested", primary.address));
  ++snapshots_;
  Adopt(primary.address);
  return absl::OkStatus();
}

absl::Status Link::FetchSnapshot() {
  if (psync_ == nullptr) KDB_RETURN_IF_ERROR(RequestSnapshot());
  const absl::Status status =
      psync_->ReceiveSnapshot(*snapshot_, [&](uint64_t bytes, uint64_t total) {
        snapshot_bytes_ = bytes;
        snapshot_total_ = total;
      });
  if (!status.ok()) psync_.reset();
  KDB_RETURN_IF_ERROR(status);
  start_ = psync_->start();
  received_ = applied_ = start_.offset;
  is_streaming_ = true;
  return absl::OkStatus();
}

absl::Status Link::Resume(const Position& oldest, const Position& newest) {
  start_ = oldest;
  received_ = applied_ = oldest.offset;
  newest_in_target_ = newest.offset;
  KDB_RETURN_IF_ERROR(Reconnect(newest));
  is_streaming_ = true;
  return absl::OkStatus();
}

absl::Status Link::Reconnect(const Position& newest) {
  std::vector<std::string> candidates = {address(), first_.address};
  candidates.insert(candidates.end(), relatives_.begin(), relatives_.end());
  return Retry(runtime_, [&]() -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const SourceState primary,
                         FindSuccessor(candidates, access_, received_, newest));
    const Position from{primary.history, received_, 0};
    KDB_ASSIGN_OR_RETURN(psync_, Psync::Open(runtime_, {primary.address, access_}, from));
    Adopt(primary.address);
    runtime_.Say(fmt::format("source {}: resumed at offset {}", primary.address, from.offset));
    return absl::OkStatus();
  });
}

absl::Status Link::Pump() {
  KDB_ASSIGN_OR_RETURN(const std::string bytes, psync_->Receive());
  KDB_RETURN_IF_ERROR(spool_.Append(bytes));
  received_ += std::ssize(bytes);
  if (runtime_.clock().Now() < next_look_) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(psync_->Acknowledge(applied_));
  absl::StatusOr<SourceState> state = Inspect(watcher_);
  next_look_ = runtime_.clock().Now() + kLookInterval;
  // The source may be in a long script, whose writes would not fit into its backlog.
  if (absl::IsUnavailable(state.status())) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(state.status());
  KDB_RETURN_IF_ERROR(RequireUnchanged(*state, watcher_));
  reported_ = state->offset;
  relatives_ = std::move(state->relatives);
  RememberReplicas(relatives_);
  return absl::OkStatus();
}

absl::StatusOr<Millis> Link::Step() {
  if (!is_streaming_) KDB_RETURN_IF_ERROR(Retry(runtime_, [&] { return FetchSnapshot(); }));
  const int64_t before = received_;
  absl::Status status = Pump();
  if (absl::IsUnavailable(status)) {
    runtime_.Say(fmt::format("source {}: lost the link ({})", address(), MessageOf(status)));
    psync_.reset();
    status = Reconnect({history(), std::max<int64_t>(received_, newest_in_target_), 0});
  }
  KDB_RETURN_IF_ERROR(status);
  return Millis(std::cmp_less(received_ - before, kBusyReadBytes) ? 2 : 0);
}

}  // namespace kdb::migrate::follow
