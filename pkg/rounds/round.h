// One attempt to execute some ops: lend, run, return.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "pkg/base/random.h"
#include "pkg/rounds/member.h"
#include "pkg/rounds/messenger.h"
#include "pkg/rounds/round_metrics.h"
#include "pkg/rounds/stuck_locks.h"

namespace kdb::rounds {

// Returns the op's deadline in a group's log time, which orders those that wait for a lock there.
wire::Claimant ClaimantAt(routing::Router& router, uint64_t gid, uint64_t id,
                          Clock::Duration until_deadline);

// Returns the first of these groups that is abandoned, or 0.
uint64_t FindAbandoned(const routing::Router& router, std::span<const uint64_t> groups);

// Not thread-safe. It must be in a shared_ptr: answers that come after its end are dropped.
class Round : public std::enable_shared_from_this<Round> {
 public:
  static constexpr uint32_t kMaxRuns = 100;  // for one op
  // A round fetches at most this many names by their prefix. Guessed keys count separately.
  static constexpr uint64_t kMaxListedKeys = 200'000;
  static constexpr uint64_t kMaxGuessedKeys = 50'000;

  // All outlive the round.
  struct Parts {
    routing::Router& router;
    Messenger& messenger;
    const Clock& clock;
    RoundMetrics& metrics;
    StuckLocks& stuck;
  };
  struct Plan {
    std::vector<uint64_t> groups;  // they ascend, have leaders, and own all slots of the members
    uint64_t home = 0;
    Locking locking = Locking::kSlots;
  };
  struct Listener {
    // The next round may have its locks. It gives back the members that it has not executed.
    absl::AnyInvocable<void(std::list<Member>)> released;
    absl::AnyInvocable<void(const Round*)> ended;
  };

  // `members` are in the order submitted.
  Round(const Parts& parts, std::list<Member> members, Plan plan, Listener listener);

  // The claimant's id is `claimant_base` plus the first op's number, so it outlasts a restart.
  void Start(Random& random, uint64_t claimant_base);

  bool released() const { return phase_ >= Phase::kReturning; }
  // Whether it has lasted for longer than a round waits for a lock.
  bool IsOverdue(Clock::Duration now) const;
  void ForEachMember(absl::FunctionRef<void(const Member&)> visit) const;
  const std::vector<uint64_t>& groups() const { return plan_.groups; }
  uint64_t home() const { return plan_.home; }
  Locking locking() const { return plan_.locking; }

 private:
  enum class Phase : uint8_t { kGathering, kRunning, kReturning, kEnded };

  struct Lender {
    bool lacks_locks() const { return lent != slots || !keys.empty(); }
    bool has_loan() const { return lent.any() || !locked.empty(); }

    SlotSet slots;                // that the round needs
    SlotSet lent;                 // that it has
    shard::KeySet keys;           // that it needs, until a lend is answered
    shard::KeySet locked;         // that it has
    std::deque<OwnedWant> wants;  // not served yet
    std::string next;             // where the first of them goes on, if it is a prefix
    bool asked = false;           // a lend is under way, or has had no definite answer
    std::string outcome;          // until its return is answered
    bool guessing = false;        // the prefixes of its last fetch are guesses
    // All prefixes that were wanted, served or not.
    std::set<std::tuple<shard::Slot, uint8_t, wire::WantKind, std::string>> prefixes;
  };

  // Wraps a member function as a callback that does nothing once the phase has changed.
  template <typename... Args, typename Function>
  auto While(Phase phase, Function function) {
    return [self = weak_from_this(), phase, function](Args... args) {
      const std::shared_ptr<Round> round = self.lock();
      if (round != nullptr && round->phase_ == phase) function(*round, args...);
    };
  }
  bool locks_keys() const { return locking() != Locking::kSlots; }
  // Returns one of its groups that is abandoned, or 0.
  uint64_t AbandonedGroup() const { return FindAbandoned(parts_.router, groups()); }
  wire::Claimant ClaimantAt(uint64_t gid) const;

  // --- Gathering, in round.cc.
  void AddSlot(shard::Slot slot);
  void AddWant(const wire::Want& want);
  void Gather();
  void Ask(uint64_t gid, Lender& lender);
  void OnParcel(uint64_t gid, bool lends, const absl::StatusOr<wire::LoanAnswer>& answer);
  // Follows a lend. False: the group has granted nothing, and is no lender any more.
  bool NoteLoan(uint64_t gid, const wire::LoanAnswer& answer);
  bool HasRoomFor(size_t bytes);
  void OnRefused(wire::LoanCode code, std::span<const wire::MovedSlot> moved,
                 const Refused& refused);
  void OnError(const absl::Status& error);
  void Wait(const Refused& refused);
  // Gives all locks back, and the members to the coordinator. No run is in doubt.
  void Restart(Clock::Duration pause = {});
  void RestartLate();
  void RestartAfterDisagreement();
  // Only a lone op fails. Several are tried again in smaller rounds.
  void FailOrHalve(std::string_view reply,
                   routing::ReplyKind kind = routing::ReplyKind::kRoundFailed);
  void Fail(const Member& member, std::string_view reply,
            routing::ReplyKind kind = routing::ReplyKind::kRoundFailed);
  void End();

  // --- Key locks, in round_keys.cc.
  void AddKeys();
  wire::KeyRequest RequestFor(const shard::KeySet& keys) const;
  // Moves the members that need one of the keys to left_out_.
  void LeaveOut(const shard::KeySet& refused);
  static void NoteRefusal(Member& member);
  shard::KeySet KeysOfHome() const;
  // Returns wire::Run::clients.
  std::vector<uint32_t> NumberClients() const;

  // --- Names and prefixes, in round_prefixes.cc.
  // Follows a fetch. False: the round's prefixes have too many keys.
  bool NoteProgress(Lender& lender, const wire::LoanAnswer& answer);
  // Takes the first key that the member has missed in a run, and may want its relatives.
  void Guess(Member& member, const wire::Want& missed);
  // As FailOrHalve, but a lone op with a guess starts again without it.
  void DropGuessesOrFail(std::string_view reply);

  // --- Running and returning, in round_commit.cc.
  void SendRun();
  void OnRun(const absl::StatusOr<wire::RunAnswer>& answer);
  void OnNeeds(const wire::RunAnswer& answer);
  // False: this round cannot get the record.
  bool Learn(Member& member, const wire::Want& want);
  void OnCommitted(const wire::RunAnswer& answer);
  std::list<Member> TakeUnexecuted();
  // False: the result does not tell of a lock.
  bool NoteLock(Member& member, const wire::Result& result) const;
  void SendReturn(uint64_t gid);
  void OnReturned(uint64_t gid, const absl::StatusOr<wire::LoanAnswer>& answer);
  void Finish();
  // The leaders settle the loans, and the ops get -UNKNOWN.
  void GiveUp();

  const Parts parts_;
  std::list<Member> members_;
  std::list<Member> left_out_;  // they lack keys, and go back once the round's locks end
  const Plan plan_;
  Listener listener_;

  Phase phase_ = Phase::kGathering;
  wire::LoanId id_;
  uint64_t claimant_ = 0;
  Clock::Duration began_{};
  Clock::Duration patience_{};
  std::map<uint64_t, Lender> lenders_;
  SlotSet home_slots_;
  std::deque<std::string> parcels_;
  size_t parcel_bytes_ = 0;
  uint64_t listed_keys_ = 0;
  uint64_t guessed_keys_ = 0;
  routing::ReplyRoom::Claim room_;      // for large parcels
  size_t pending_ = 0;                  // lends, fetches or returns without an answer
  uint32_t waits_ = 0;                  // in a row
  bool missed_ = false;                 // the home has a hold, and the round never waits again
  bool expires_in_order_ = false;       // the last run has asked for that
  std::string results_;                 // the committed run's BatchReply
  std::vector<wire::Result> executed_;  // one for each member; they point into results_
};

}  // namespace kdb::rounds
