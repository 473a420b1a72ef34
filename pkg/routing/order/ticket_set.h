// Finds the op that another op meets, without a walk over a client's pipeline.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "pkg/routing/order/ticket.h"

namespace kdb::routing {

// Links tickets that others own. Each search returns an earlier ticket than its argument, or null.
class TicketSet {
 public:
  const TicketList& all() const { return all_; }

  void Insert(Ticket& ticket);
  void Remove(Ticket& ticket);

  Ticket* Before(const Ticket& ticket) const { return all_.Before(ticket.number); }
  // Finds one that `ticket` meets, whichever slots the two name.
  Ticket* MetBeyondSlots(const Ticket& ticket) const;
  // Finds one that `ticket` meets in any way.
  Ticket* Met(const Ticket& ticket) const;

 private:
  using SlotIndex = std::multimap<std::pair<shard::Slot, uint64_t>, Ticket*>;

  TicketList& WritesLike(const Ticket& ticket) { return ticket.stores ? storing_ : other_writes_; }
  void AddToIndex(Ticket& ticket) const;

  TicketList all_{ListKind::kAll};
  // A ticket that modifies is in one of these two.
  TicketList storing_{ListKind::kModifying};
  TicketList other_writes_{ListKind::kModifying};
  TicketList any_slot_{ListKind::kAnySlot};
  // By slot and number. Plain pipelines never search it, so the first search builds it.
  mutable std::unique_ptr<SlotIndex> by_slot_;
};

}  // namespace kdb::routing
