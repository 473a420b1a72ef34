#include "pkg/routing/order/ticket_set.h"

namespace kdb::routing {
namespace {

Ticket* LaterOf(Ticket* a, Ticket* b) {
  return a == nullptr || (b != nullptr && b->number > a->number) ? b : a;
}

}  // namespace

void TicketSet::Insert(Ticket& ticket) {
  all_.Insert(ticket);
  if (ticket.modifies) WritesLike(ticket).Insert(ticket);
  if (ticket.any_slot) any_slot_.Insert(ticket);
  if (by_slot_ != nullptr) AddToIndex(ticket);
}

void TicketSet::AddToIndex(Ticket& ticket) const {
  if (ticket.any_slot) return;
  for (const shard::Slot slot : ticket.slots) by_slot_->insert({{slot, ticket.number}, &ticket});
}

void TicketSet::Remove(Ticket& ticket) {
  all_.Remove(ticket);
  if (ticket.modifies) WritesLike(ticket).Remove(ticket);
  if (ticket.any_slot) return any_slot_.Remove(ticket);
  if (by_slot_ == nullptr) return;
  for (const shard::Slot slot : ticket.slots) {
    auto entry = by_slot_->lower_bound({slot, ticket.number});
    while (entry->second != &ticket) ++entry;
    by_slot_->erase(entry);
  }
}

Ticket* TicketSet::MetBeyondSlots(const Ticket& ticket) const {
  if (ticket.any_slot) return Before(ticket);
  Ticket* met = any_slot_.Before(ticket.number);
  if (!ticket.announces && !ticket.deletes) return met;
  // The steps of a wide DEL do not wait for its steps at other groups.
  const uint64_t command = ticket.number - ticket.nth_step;
  met = LaterOf(met, storing_.Before(command));
  return ticket.deletes ? LaterOf(met, other_writes_.Before(command)) : met;
}

Ticket* TicketSet::Met(const Ticket& ticket) const {
  if (all_.empty() || all_.first()->number >= ticket.number) return nullptr;
  Ticket* met = MetBeyondSlots(ticket);
  if (met != nullptr) return met;
  if (by_slot_ == nullptr) {
    by_slot_ = std::make_unique<SlotIndex>();
    for (Ticket* each = all_.first(); each != nullptr; each = all_.Next(*each)) AddToIndex(*each);
  }
  for (const shard::Slot slot : ticket.slots) {
    auto entry = by_slot_->lower_bound({slot, ticket.number});
    if (entry == by_slot_->begin()) continue;
    --entry;
    if (entry->first.first == slot) met = LaterOf(met, entry->second);
  }
  return met;
}

}  // namespace kdb::routing
