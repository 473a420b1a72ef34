#include "pkg/routing/order/client_order.h"

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"

namespace kdb::routing {
namespace {

// Null ends the wait.
void WaitIn(TicketList* list, Ticket& ticket) {
  if (ticket.waits_in != nullptr) ticket.waits_in->Remove(ticket);
  ticket.waits_in = list;
  if (list != nullptr) list->Insert(ticket);
}

}  // namespace

const ClientOrder::PlaceSet* ClientOrder::Find(Place place, uint64_t gid) const {
  for (const PlaceSet& set : sets_) {
    if (set.place == place && set.gid == gid) return &set;
  }
  return nullptr;
}

ClientOrder::PlaceSet* ClientOrder::Find(Place place, uint64_t gid) {
  return const_cast<PlaceSet*>(std::as_const(*this).Find(place, gid));
}

const TicketList* ClientOrder::In(Place place, uint64_t gid) const {
  const PlaceSet* set = Find(place, gid);
  return set == nullptr ? nullptr : &set->tickets.all();
}

uint64_t ClientOrder::ReadBatchAt(uint64_t gid) const {
  const PlaceSet* set = Find(Place::kReading, gid);
  return set == nullptr ? 0 : set->read_batch;
}

ClientOrder::Verdict ClientOrder::Judge(const Ticket& ticket, const Way& way) const {
  if (const PlaceSet* turn = Find(Place::kTurn, way.gid)) {
    if (Ticket* earlier = turn->tickets.Before(ticket)) return {Place::kTurn, earlier};
  }
  if (Ticket* met = MetElsewhere(ticket, way.place, way.gid)) return {Place::kBehind, met};
  return way.gid == 0 ? Verdict{way.place} : JudgeAtGroup(ticket, way);
}

Ticket* ClientOrder::MetElsewhere(const Ticket& ticket, Place place, uint64_t gid) const {
  for (const PlaceSet& set : sets_) {
    const bool same_way = gid == 0 ? set.place == place : set.gid == gid;
    if (same_way || set.place == Place::kExpired) continue;
    Ticket* met = nullptr;
    if (set.place == Place::kDeferred) {
      met = set.tickets.Before(ticket);
    } else if (gid != 0 && set.gid != 0) {  // two groups have no slot in common
      met = set.tickets.MetBeyondSlots(ticket);
    } else {
      met = set.tickets.Met(ticket);
    }
    if (met != nullptr) return met;
  }
  return nullptr;
}

// Later ops count too: a read that is done again must outlast the answers that it outdates.
ClientOrder::Verdict ClientOrder::JudgeAtGroup(const Ticket& ticket, const Way& way) const {
  auto in_its_log = [&](const PlaceSet& set) { return set.gid == way.gid && IsInLog(set.place); };
  const bool rides = way.may_ride && std::ranges::any_of(sets_, in_its_log);
  const Place place = rides ? Place::kRiding : way.place;
  for (const PlaceSet& set : sets_) {
    if (set.gid != way.gid || set.place == Place::kTurn) continue;
    if (!MayGoBeside(set, ticket, place, way)) return {Place::kTurn, set.tickets.all().last()};
  }
  return {place};
}

bool ClientOrder::MayGoBeside(const PlaceSet& sent, const Ticket& ticket, Place place,
                              const Way& way) {
  if (place == Place::kReading) {
    if (sent.place == Place::kReading) return sent.read_batch == way.read_batch;
    return ticket.stores && KDB_MUTANT(try_overtakes_write);
  }
  if (sent.place == Place::kReading) return KDB_MUTANT(write_overtakes_read);
  if (way.is_step || sent.place == Place::kAlone) return false;
  // A riding read may have to be done again, and must not see a later write then.
  return sent.place != Place::kRiding || place == Place::kRiding ||
         sent.tickets.Met(ticket) == nullptr;
}

bool ClientOrder::WouldAdmit(const Ticket& ticket, const Way& way) const {
  return woken_.Before(ticket.number) == nullptr && Judge(ticket, way).awaited == nullptr;
}

Ticket* ClientOrder::Before(const Ticket& ticket) const {
  Ticket* latest = nullptr;
  for (const PlaceSet& set : sets_) {
    Ticket* earlier = set.place == Place::kExpired ? nullptr : set.tickets.Before(ticket);
    if (earlier == nullptr) continue;
    if (latest == nullptr || earlier->number > latest->number) latest = earlier;
  }
  return latest;
}

bool ClientOrder::Admit(Ticket& ticket, const Way& way) {
  if (woken_.Before(ticket.number) != nullptr) {  // they ask first
    Move(ticket, Place::kBehind);
    return false;
  }
  const auto [place, awaited] = Judge(ticket, way);
  Put(ticket, place, place == Place::kBehind ? 0 : way.gid).read_batch = way.read_batch;
  if (awaited != nullptr) WaitIn(&awaited->waiters, ticket);
  return awaited == nullptr;
}

void ClientOrder::Move(Ticket& ticket, Place place, uint64_t gid) {
  Put(ticket, place, gid);
  if (place == Place::kBehind || place == Place::kTurn) WaitIn(&woken_, ticket);
}

// An op that stays where it is wakes nobody.
ClientOrder::PlaceSet& ClientOrder::Put(Ticket& ticket, Place place, uint64_t gid) {
  if (ticket.place == place && ticket.gid == gid) return *Find(place, gid);
  End(ticket);
  PlaceSet* set = Find(place, gid);
  if (set == nullptr) set = &sets_.emplace_back(PlaceSet{.place = place, .gid = gid});
  ticket.place = place;
  ticket.gid = gid;
  set->tickets.Insert(ticket);
  return *set;
}

void ClientOrder::End(Ticket& ticket) {
  if (ticket.place == Place::kNew) return;
  PlaceSet& set = *Find(ticket.place, ticket.gid);
  set.tickets.Remove(ticket);
  if (set.chained == ticket.number) set.chained = 0;
  if (set.tickets.all().empty()) {
    if (&set != &sets_.back()) set = std::move(sets_.back());
    sets_.pop_back();
  }
  ticket.place = Place::kNew;
  ticket.gid = 0;
  WaitIn(nullptr, ticket);
  while (!ticket.waiters.empty()) WaitIn(&woken_, *ticket.waiters.first());
}

Ticket* ClientOrder::TakeWoken() {
  Ticket* first = woken_.first();
  if (first != nullptr) WaitIn(nullptr, *first);
  return first;
}

bool ClientOrder::Overtakes(const Ticket& ticket) const {
  if (sets_.size() == 1) return false;
  if (MetElsewhere(ticket, ticket.place, ticket.gid) != nullptr) return true;
  const PlaceSet* turn = Find(Place::kTurn, ticket.gid);
  if (turn == nullptr) return false;
  if (ticket.place != Place::kReading) return turn->tickets.Met(ticket) != nullptr;
  return turn->tickets.Before(ticket) != nullptr && !KDB_MUTANT(read_overtakes_failed_try);
}

Slots ClientOrder::Chain(const Ticket& ticket) {
  PlaceSet* log = Find(Place::kLogged, ticket.gid);
  if (log == nullptr || KDB_MUTANT(op_follows_nothing)) return {};
  if (ticket.number <= log->chained) log->chained = 0;  // that op has passed this one
  if (log->tickets.MetBeyondSlots(ticket) == nullptr) return {};
  Slots slots;
  const Ticket* earlier = log->tickets.Before(ticket);
  for (; earlier != nullptr && earlier->number >= log->chained;
       earlier = log->tickets.all().Previous(*earlier)) {
    if (!earlier->slots.empty()) slots.push_back(earlier->slots.front());
  }
  if (ticket.place == Place::kLogged && !ticket.slots.empty()) log->chained = ticket.number;
  std::ranges::sort(slots);
  slots.erase(std::unique(slots.begin(), slots.end()), slots.end());
  return slots;
}

}  // namespace kdb::routing
