// A round fetches keys by their prefix: for KEYS and SCAN, or as a guess.
#include <algorithm>

#include "pkg/rounds/round.h"
#include "pkg/shard/prefix.h"

namespace kdb::rounds {
namespace {

bool IsGuess(const OwnedWant& want) { return want.kind == wire::WantKind::kKeys; }

bool HasGuess(const Member& member) { return std::ranges::any_of(member.missed, IsGuess); }

void DropGuess(Member& member) {
  std::erase_if(member.missed, IsGuess);
  member.guess.GiveUp();
  member.slots &= ~member.guessed_slots;
  for (const OwnedWant& want : member.missed) member.slots.set(want.slot);
}

}  // namespace

bool Round::NoteProgress(Lender& lender, const wire::LoanAnswer& answer) {
  constexpr size_t kFetchesOfLargestRound = 16;
  const wire::Progress progress = answer.progress.value_or(wire::Progress());
  lender.next = progress.next;
  uint64_t& keys = lender.guessing ? guessed_keys_ : listed_keys_;
  keys += progress.keys;
  if (keys > (lender.guessing ? kMaxGuessedKeys : kMaxListedKeys)) return false;
  if (!lender.guessing || lender.next.empty()) return true;
  // Keys spread evenly over the slots, so the first fetch shows a hopeless guess.
  const auto left = static_cast<size_t>(std::ranges::count_if(lender.wants, IsGuess));
  return left <= (answer.served + 1) * kFetchesOfLargestRound;
}

// A guess leaves out the groups that would make the round wait or fail.
void Round::Guess(Member& member, const wire::Want& missed) {
  const std::optional<std::string> prefix = member.guess.Note(missed.key);
  if (!prefix) return;
  const shard::SlotSpan slots = shard::SlotsOfPrefix(*prefix, missed.database);
  SlotSet wanted;
  for (const OwnedWant& want : member.missed) {
    if (IsGuess(want) && want.database == missed.database && prefix->starts_with(want.key)) {
      wanted.set(want.slot);
    }
  }
  for (shard::Slot slot = slots.first; slot < slots.end; ++slot) {
    const uint64_t owner = parts_.router.OwnerOf(slot);
    if (wanted[slot] || owner == 0 || owner >= home() || parts_.router.IsAbandoned(owner)) continue;
    if (!parts_.router.ViewOf(owner).lends()) continue;
    if (!member.slots[slot]) member.guessed_slots.set(slot);
    Learn(member, {slot, missed.database, wire::WantKind::kKeys, *prefix});
  }
}

void Round::DropGuessesOrFail(std::string_view reply) {
  if (std::ranges::none_of(members_, HasGuess))
    return FailOrHalve(reply, routing::ReplyKind::kTooLarge);
  if (members_.size() == 1) {
    DropGuess(members_.front());
  } else {
    // Each guess may fit alone. The ops keep their misses, because finding them again costs runs.
    for (Member& member : members_) member.max_company = members_.size() / 2;
  }
  Restart();
}

}  // namespace kdb::rounds
