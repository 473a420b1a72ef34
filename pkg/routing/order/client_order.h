// Keeps one client's ops in the order sent.
//
// The rule: an op waits for an earlier one that it meets (ticket.h), unless one session, read
// batch, round or line of validated reads keeps their order.
//
// At one group, the client's ops also go in the order sent, and one way at a time: through the log,
// or in one read batch. The caller sends no op to a slot's new owner while the former has ops of
// it.
#pragma once

#include <cstdint>

#include "absl/container/inlined_vector.h"
#include "pkg/routing/order/ticket.h"
#include "pkg/routing/order/ticket_set.h"

namespace kdb::routing {

// Where an op wants to go.
struct Way {
  Place place = Place::kLogged;  // kLogged, kAlone, kReading, kRound or kValidating
  uint64_t gid = 0;
  uint64_t read_batch = 0;  // that would take it
  bool may_ride = false;    // a read may follow its client's writes through the log
  bool is_step = false;     // it waits until its client has nothing in the log
};

// Not thread-safe. It owns no ticket. Its cost for an op does not grow with the pipeline, except
// for a search by slot, which is logarithmic.
class ClientOrder {
 public:
  ClientOrder() = default;
  ClientOrder(const ClientOrder&) = delete;
  ClientOrder& operator=(const ClientOrder&) = delete;

  bool empty() const { return sets_.empty(); }

  // True: the op goes now, and its place says how. False: it waits for one other op, in kBehind or
  // kTurn. TakeWoken returns it when that op has moved.
  bool Admit(Ticket& ticket, const Way& way);
  bool WouldAdmit(const Ticket& ticket, const Way& way) const;
  // Returns the latest op before this one that has neither ended nor timed out, or null.
  Ticket* Before(const Ticket& ticket) const;
  // Puts the op into a place without asking. In kBehind and kTurn it counts as woken.
  void Move(Ticket& ticket, Place place, uint64_t gid = 0);
  // The op holds up no other any more. Its place becomes kNew.
  void End(Ticket& ticket);

  bool any_woken() const { return !woken_.empty(); }
  // Returns the earliest op that should ask again, or null. The caller admits, moves or ends it.
  Ticket* TakeWoken();

  // Whether an earlier op that this one meets has come back since this one was admitted. Then it
  // must not be sent, and a read's answer does not count.
  bool Overtakes(const Ticket& ticket) const;

  // After a refusal, a group refuses the session's later ops on the same slots. An op that meets
  // earlier ones beyond its slots has to tell the group which: this returns a slot of each, back to
  // the last op that has told. Call it for every op in a log, in the order in which they are sent.
  Slots Chain(const Ticket& ticket);

  // Returns the ops in a place, or null. The list is valid until the next change.
  const TicketList* In(Place place, uint64_t gid = 0) const;
  // Returns the id of the batch that has its reads at this group, or 0.
  uint64_t ReadBatchAt(uint64_t gid) const;

 private:
  struct PlaceSet {
    Place place;
    uint64_t gid;
    uint64_t read_batch = 0;  // kReading: all of its ops are in this one
    uint64_t chained = 0;     // kLogged: the number of an op that follows all earlier ones
    TicketSet tickets = {};
  };
  struct Verdict {
    Place place = Place::kNew;
    Ticket* awaited = nullptr;
  };

  Verdict Judge(const Ticket& ticket, const Way& way) const;
  Verdict JudgeAtGroup(const Ticket& ticket, const Way& way) const;
  // Returns an earlier op that holds the ticket up, and that does not go the same way.
  Ticket* MetElsewhere(const Ticket& ticket, Place place, uint64_t gid) const;
  static bool MayGoBeside(const PlaceSet& sent, const Ticket& ticket, Place place, const Way& way);

  const PlaceSet* Find(Place place, uint64_t gid) const;
  PlaceSet* Find(Place place, uint64_t gid);
  PlaceSet& Put(Ticket& ticket, Place place, uint64_t gid);

  absl::InlinedVector<PlaceSet, 1> sets_;  // none is empty; a few for each group
  TicketList woken_{ListKind::kWaiting};
};

}  // namespace kdb::routing
