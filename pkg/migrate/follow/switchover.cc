#include "pkg/migrate/follow/switchover.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/migrate/quote_key.h"
#include "pkg/redis/ascii.h"

namespace kdb::migrate::follow {
namespace {

constexpr Millis kWordInterval(100);
constexpr Millis kQuietTime(1000);
// The writers that waited in the pause get this long to show up.
constexpr Millis kLastWatch(1000);
// The lag lengthens the pause. The bound grows with each try, so that a slow target can switch too.
constexpr Millis kShortLag(250);
constexpr Millis kLongestLag(5000);
constexpr int kMaxComparisons = 10;

}  // namespace

Switchover::Switchover(const Parts& parts)
    : parts_(parts),
      runtime_(parts.runtime),
      verifier_(parts.runtime, parts.options, parts.links, parts.meter),
      pause_(parts.runtime, parts.links, parts.options.max_pause) {
  for (const Link& link : parts.links) sources_.push_back(link.NewPeer());
}

absl::Status Switchover::Run() {
  holding_ = parts_.hold.KeepRenewing();
  StartApplying();
  absl::Status status = AwaitRequest();
  if (status.ok()) status = Switch();
  if (status.ok()) return status;
  runtime_.Stop(status);
  // A Job retries after kStopped, and would pause the source again each time.
  if (ending_ == Ending::kStopped && pause_.reached_limit()) ending_ = Ending::kRejected;
  // Once clients may have moved, the source should acknowledge as little as possible.
  if (ending_ != Ending::kUnconfirmed && !pause_.End().ok()) {
    runtime_.Say("warning: cannot end the source's pause, which runs out by itself");
  }
  return status;
}

void Switchover::StartApplying() {
  applying_ = runtime_.Start([this] { return parts_.applier.Step(); });
}

bool Switchover::Heard(std::string_view wanted) {
  bool heard = false;
  while (const std::optional<std::string> word = runtime_.NextWord()) {
    if (redis::EqualsIgnoreCase(*word, wanted)) {
      heard = true;
    } else {
      runtime_.Say(fmt::format("ignored {}: first type switch, and then done when you are asked to",
                               QuoteKey(*word)));
    }
  }
  return heard;
}

absl::StatusOr<std::vector<SourceState>> Switchover::CatchUp() {
  std::vector<SourceState> states(sources_.size());
  for (size_t i = 0; i < states.size(); ++i) {
    KDB_ASSIGN_OR_RETURN(states[i], parts_.links[i].AwaitState(sources_[i]));
  }
  for (size_t i = 0; i < states.size(); ++i) {
    const Link& link = parts_.links[i];
    while (link.applied() < states[i].offset) {
      KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(5)));
      if (link.history() == states[i].history) continue;
      // The new primary may never reach the old one's offset.
      KDB_ASSIGN_OR_RETURN(states[i], link.AwaitState(sources_[i]));
    }
  }
  return states;
}

absl::Status Switchover::AwaitShortLag() {
  for (Millis bound = kShortLag;; bound = std::min(bound + bound / 4, kLongestLag)) {
    const SteadyTime start = runtime_.clock().Now();
    KDB_RETURN_IF_ERROR(CatchUp().status());
    if (runtime_.clock().Now() - start <= bound) return absl::OkStatus();
  }
}

absl::Status Switchover::AwaitQuiet() {
  while (true) {
    const uint64_t before = parts_.applier.client_writes();
    KDB_RETURN_IF_ERROR(runtime_.Sleep(kQuietTime));
    KDB_RETURN_IF_ERROR(CatchUp().status());
    if (parts_.applier.client_writes() == before) return absl::OkStatus();
  }
}

absl::Status Switchover::AwaitRequest() {
  parts_.meter.Enter(Phase::kFollowing);
  KDB_RETURN_IF_ERROR(AwaitShortLag());
  parts_.meter.Enter(Phase::kCaughtUp);
  runtime_.Say(parts_.options.switches
                   ? "caught up; switching"
                   : "caught up; type switch when the clients are ready to move");
  while (!Heard("switch") && !parts_.options.switches) {
    KDB_RETURN_IF_ERROR(runtime_.Sleep(kWordInterval));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<SourceState>> Switchover::CompareAndStop() {
  for (int tries = 0; tries < kMaxComparisons; ++tries) {
    if (tries > 0) runtime_.Say("a reply of the target was lost, which could hide an error");
    parts_.meter.Enter(Phase::kComparing);
    const uint64_t doubts = parts_.ledger.doubts();
    parts_.applier.inexact_keys().Clear();  // the full comparison covers earlier writes
    KDB_RETURN_IF_ERROR(AwaitShortLag());
    if (absl::Status status =
            verifier_.CompareRunning([this] { return CatchUp().status(); }, doubts == 0);
        !status.ok()) {
      if (verifier_.found_differences()) ending_ = Ending::kRejected;
      return status;
    }
    KDB_RETURN_IF_ERROR(RequireNoPromotion());
    KDB_RETURN_IF_ERROR(AwaitShortLag());
    if (parts_.ledger.doubts() != doubts) continue;

    parts_.meter.Enter(Phase::kPausing);
    paused_ = runtime_.clock().Now();
    KDB_ASSIGN_OR_RETURN(const bool is_paused, pause_.Begin());
    if (!is_paused) {
      KDB_RETURN_IF_ERROR(AwaitQuiet());
      paused_ = runtime_.clock().Now() - kQuietTime;
    }
    KDB_ASSIGN_OR_RETURN(std::vector<SourceState> states, CatchUp());
    applying_.reset();
    KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(0)));  // its last step may have failed
    if (parts_.ledger.doubts() == doubts) return states;
    KDB_RETURN_IF_ERROR(pause_.End());
    StartApplying();
  }
  return absl::AbortedError(
      "the target lost replies during each comparison; repeat the cutover when its servers are "
      "stable");
}

absl::Status Switchover::RequireNoPromotion() {
  for (const Link& link : parts_.links) {
    const absl::Status status = link.CheckReplicas();
    KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(0)));
    if (status.ok()) continue;
    // The next run does not know that replica, so a Job must not retry on its own.
    ending_ = Ending::kRejected;
    return absl::AbortedError(MessageOf(status) +
                              "; if your clients use it, pass it as --from. Use this source again "
                              "only if no client wrote to that replica");
  }
  return absl::OkStatus();
}

absl::Status Switchover::Switch() {
  KDB_ASSIGN_OR_RETURN(std::vector<SourceState> states, CompareAndStop());
  LateWrites late(runtime_, parts_.links, parts_.applier, std::move(states),
                  {parts_.options.target, parts_.options.target_access});
  const absl::Status compared = verifier_.CompareStopped(parts_.applier.inexact_keys());
  // A late write or a lapsed hold would explain a difference, so they come first.
  KDB_RETURN_IF_ERROR(late.Check());
  holding_.reset();
  KDB_RETURN_IF_ERROR(parts_.hold.Renew());
  KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(0)));
  if (verifier_.found_differences()) ending_ = Ending::kRejected;
  KDB_RETURN_IF_ERROR(compared);
  KDB_RETURN_IF_ERROR(pause_.Keep());
  KDB_RETURN_IF_ERROR(Release(late));
  return AwaitConfirmation(late);
}

// The marks go before the clients come, so --restart can never empty a target that is in use.
absl::Status Switchover::Release(LateWrites& late) {
  KDB_RETURN_IF_ERROR(
      parts_.ledger.SetObstacle("that import stopped while it ended the expiry pause"));
  ending_ = Ending::kNeedsRestart;
  KDB_RETURN_IF_ERROR(parts_.hold.Release());
  KDB_RETURN_IF_ERROR(late.Check());  // that can have taken long
  KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(0)));
  KDB_RETURN_IF_ERROR(parts_.ledger.Remove());
  ending_ = Ending::kUnconfirmed;
  return runtime_.Sleep(Millis(0));
}

absl::Status Switchover::AwaitConfirmation(LateWrites& late) {
  Heard("switch");  // drops a confirmation that came too early
  parts_.meter.Enter(Phase::kClientsMayMove);
  runtime_.Say(
      fmt::format("clients may move to {} ({:.1f} s after the pause began); type done when all "
                  "have left the source",
                  parts_.options.target, Seconds(runtime_.clock().Now() - paused_)));
  while (!Heard("done")) {
    KDB_RETURN_IF_ERROR(late.Check());
    KDB_RETURN_IF_ERROR(runtime_.Sleep(kWordInterval));
  }
  KDB_RETURN_IF_ERROR(pause_.End());
  KDB_RETURN_IF_ERROR(runtime_.Sleep(kLastWatch));
  for (const Link& link : parts_.links) KDB_RETURN_IF_ERROR(link.CheckReplicas());
  KDB_RETURN_IF_ERROR(late.Check());
  ending_ = Ending::kSwitched;
  runtime_.Say("switched: the target has every write of the source, which you can now shut down");
  return absl::OkStatus();
}

}  // namespace kdb::migrate::follow
