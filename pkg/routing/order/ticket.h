// An op, as the order of its client sees it.
#pragma once

#include <array>
#include <cstdint>

#include "absl/container/inlined_vector.h"
#include "pkg/shard/slot.h"

namespace kdb::routing {

using Slots = absl::InlinedVector<shard::Slot, 2>;

// Says what an op may touch. A later op *meets* an earlier one if they may use a common slot, if it
// announces and the earlier one stores, or if it deletes and the earlier one modifies.
struct Footprint {
  Slots slots;             // that it names, sorted
  bool any_slot = false;   // it may also use others
  bool modifies = false;   // it may write
  bool stores = false;     // it writes something that a later push may announce
  bool announces = false;  // it may wake another client
  bool deletes = false;    // it may release a lock, or acknowledge a job
};

// Where an op is. Its client may have the answer before the op leaves its last place.
enum class Place : uint8_t {
  kNew,
  kParked,      // no group takes its slots now
  kDeferred,    // parked, because its group left it for a later entry; no later op passes it
  kBehind,      // waits for an earlier op that it meets; later ops that do not meet it pass
  kRound,       // with pkg/rounds
  kValidating,  // a read at several groups (parts/validated_reads.h)
  // The other places are at a group.
  kTurn,     // waits for the client's other ops there; no later op for that group passes it
  kReading,  // in a read batch: a read, or a script that is tried as one
  // The other places are in the group's log.
  kRiding,   // a read behind its client's writes
  kLogged,   // a write
  kAlone,    // a write that may well come back, so later ops do not follow it
  kExpired,  // a write that has timed out, and holds up nothing at other groups
};

inline bool IsParked(Place place) { return place == Place::kParked || place == Place::kDeferred; }
inline bool IsInLog(Place place) { return place >= Place::kRiding; }

struct Ticket;

// A ticket can be in one list of each kind.
enum class ListKind : uint8_t { kAll, kModifying, kAnySlot, kWaiting };

// Links tickets that others own, in the order of their numbers. A search starts where the last one
// ended, so a run of neighbours takes constant time each.
class TicketList {
 public:
  explicit TicketList(ListKind kind) : kind_(kind) {}

  bool empty() const { return first_ == nullptr; }
  Ticket* first() const { return first_; }
  Ticket* last() const { return last_; }
  Ticket* Next(const Ticket& ticket) const;
  Ticket* Previous(const Ticket& ticket) const;
  // Returns the last ticket with a lower number, or null.
  Ticket* Before(uint64_t number) const;

  void Insert(Ticket& ticket);
  void Remove(Ticket& ticket);

 private:
  size_t index() const { return static_cast<size_t>(kind_); }

  Ticket* first_ = nullptr;
  Ticket* last_ = nullptr;
  mutable Ticket* finger_ = nullptr;
  ListKind kind_;
};

// While a ClientOrder has the ticket, only that class changes it.
struct Ticket : Footprint {
  Place place = Place::kNew;
  uint32_t nth_step = 0;  // `number` is this far above the command's
  // In the order submitted. Parts share the command's number, but its steps count up from there.
  uint64_t number = 0;
  uint64_t gid = 0;  // 0 unless its place is at a group

  struct Link {
    Ticket* previous = nullptr;
    Ticket* next = nullptr;
  };
  std::array<Link, 4> links;  // by ListKind
  TicketList waiters{ListKind::kWaiting};
  TicketList* waits_in = nullptr;  // the waiters of another ticket, or the list of woken ones
};

inline Ticket* TicketList::Next(const Ticket& ticket) const { return ticket.links[index()].next; }

inline Ticket* TicketList::Previous(const Ticket& ticket) const {
  return ticket.links[index()].previous;
}

inline Ticket* TicketList::Before(uint64_t number) const {
  if (empty() || first_->number >= number) return nullptr;
  if (last_->number < number) return last_;
  Ticket* at = finger_ == nullptr ? first_ : finger_;
  while (at->number < number) at = Next(*at);
  while (at->number >= number) at = Previous(*at);
  return finger_ = at;
}

inline void TicketList::Insert(Ticket& ticket) {
  Ticket* previous = Before(ticket.number + 1);
  Ticket* next = previous == nullptr ? first_ : Next(*previous);
  ticket.links[index()] = {previous, next};
  (previous == nullptr ? first_ : previous->links[index()].next) = &ticket;
  (next == nullptr ? last_ : next->links[index()].previous) = &ticket;
}

inline void TicketList::Remove(Ticket& ticket) {
  const auto [previous, next] = ticket.links[index()];
  (previous == nullptr ? first_ : previous->links[index()].next) = next;
  (next == nullptr ? last_ : next->links[index()].previous) = previous;
  if (finger_ == &ticket) finger_ = previous;
}

}  // namespace kdb::routing
