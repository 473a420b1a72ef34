#include "pkg/migrate/follow/switchover.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {
namespace {

constexpr Millis kQuietTime(1000);
// The lag lengthens the pause. The bound grows with each try, so that a slow target can switch too.
constexpr Millis kShortLag(250);
constexpr Millis kLongestLag(5000);
constexpr int kMaxComparisons = 10;

}  // namespace

Switchover::Switchover(const Parts& parts)
    : parts_(parts),
      runtime_(parts.runtime),
      verifier_(parts.runtime, parts.options, parts.links, parts.meter),
      pause_(parts.runtime, primaries_, parts.options.max_pause) {
  for (const Link& link : parts.links) sources_.push_back(link.NewPeer());
}

absl::Status Switchover::Run() {
  holding_ = parts_.hold.KeepRenewing();
  StartApplying();
  absl::Status status = CutOver();
  while (!status.ok() && FollowAgain(status)) status = CutOver();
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

// Another run would need the source's backlog to cover the time in which the user removes the
// cause.
bool Switchover::FollowAgain(const absl::Status& failure) {
  if (!parts_.dialog.is_attended() || !can_follow_ || ending_ != Ending::kRejected) return false;
  if (!runtime_.Sleep(Millis(0)).ok() || !pause_.End().ok()) return false;
  ending_ = Ending::kStopped;
  if (holding_ == nullptr) holding_ = parts_.hold.KeepRenewing();
  if (applying_ == nullptr) StartApplying();
  runtime_.Say(fmt::format(
      "there was no cutover: {}. The source keeps serving, and the import keeps following. Rewrite "
      "any named keys at the source, or delete extra keys at the target, and try again",
      MessageOf(failure)));
  return true;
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

absl::Status Switchover::CutOver() {
  const auto idle = [] { return absl::OkStatus(); };
  parts_.meter.Enter(Phase::kFollowing);
  KDB_RETURN_IF_ERROR(AwaitShortLag());
  KDB_ASSIGN_OR_RETURN(Dialog::Word asked, parts_.dialog.AwaitRequest(idle));
  do {
    KDB_RETURN_IF_ERROR(Compare());
    runtime_.Say(ForecastOfStop(kShortLag + verifier_.EstimateStopped()));
    KDB_ASSIGN_OR_RETURN(asked, parts_.dialog.AwaitWorkers(asked, primaries_, idle));
  } while (asked == Dialog::Word::kPrepare);
  KDB_ASSIGN_OR_RETURN(std::vector<SourceState> states, Stop());
  return Switch(std::move(states));
}

absl::Status Switchover::Compare() {
  parts_.meter.Enter(Phase::kComparing);
  doubts_ = parts_.ledger.doubts();
  parts_.applier.inexact_keys().Clear();  // the full comparison covers earlier writes
  KDB_RETURN_IF_ERROR(AwaitShortLag());
  absl::Status status =
      verifier_.CompareRunning([this] { return CatchUp().status(); }, doubts_ == 0);
  if (verifier_.found_differences()) ending_ = Ending::kRejected;
  return status;
}

absl::StatusOr<std::vector<SourceState>> Switchover::Stop() {
  for (int comparisons = 1;; ++comparisons) {
    const absl::Status promotion = RequireNoPromotion(primaries_);
    KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(0)));
    if (!promotion.ok()) {
      ending_ = Ending::kRejected;
      can_follow_ = false;
      return promotion;
    }
    KDB_RETURN_IF_ERROR(AwaitShortLag());
    if (parts_.ledger.doubts() == doubts_) {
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
      if (parts_.ledger.doubts() == doubts_) return states;
      KDB_RETURN_IF_ERROR(pause_.End());
      StartApplying();
    }
    if (comparisons == kMaxComparisons) {
      return absl::AbortedError(
          "the target lost replies during each comparison; repeat the cutover when its servers are "
          "stable");
    }
    runtime_.Say("a reply of the target was lost, which could hide an error");
    KDB_RETURN_IF_ERROR(Compare());
  }
}

absl::Status Switchover::Switch(std::vector<SourceState> states) {
  LateWrites late(runtime_, parts_.links, parts_.applier, std::move(states),
                  {parts_.options.target, parts_.options.target_access});
  const absl::Status compared = verifier_.CompareStopped(parts_.applier.inexact_keys());
  // A late write or a lapsed hold would explain a difference, so they come first.
  KDB_RETURN_IF_ERROR(late.Check());
  can_follow_ = !late.has_consumed();
  holding_.reset();
  KDB_RETURN_IF_ERROR(parts_.hold.Renew());
  KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(0)));
  if (verifier_.found_differences()) ending_ = Ending::kRejected;
  KDB_RETURN_IF_ERROR(compared);
  KDB_RETURN_IF_ERROR(pause_.Keep());
  KDB_RETURN_IF_ERROR(Release(late));
  return parts_.dialog.AwaitConfirmation(primaries_, pause_, paused_, [&] { return late.Check(); });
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

}  // namespace kdb::migrate::follow
