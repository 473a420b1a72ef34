#include "pkg/backup/restore/whole_rounds.h"

#include <optional>

#include "pkg/base/status.h"
#include "pkg/kv/entry.h"

namespace kdb::backup {
namespace {

// Returns the kind of op that other groups have logged before an op of this kind was sent.
std::optional<LoanEvent::Kind> CauseOf(LoanEvent::Kind kind) {
  using Kind = LoanEvent::Kind;
  if (kind == Kind::kRun) return Kind::kLend;
  if (kind == Kind::kReturn) return Kind::kRun;
  if (kind == Kind::kForget) return Kind::kReturn;
  return std::nullopt;
}

}  // namespace

absl::Status WholeRounds::Read(const backuppb::GroupMark& from, const backuppb::GroupMark& to,
                               StoredLog& log) {
  const uint64_t gid = from.gid();
  KDB_ASSIGN_OR_RETURN(const std::vector<LogSpan> spans, log.Cover(gid, from.index(), to.index()));
  uint64_t read = from.index();
  for (const LogSpan& span : spans) {
    KDB_ASSIGN_OR_RETURN(const backuppb::Segment segment, log.Read(gid, span));
    for (const raftpb::Entry& entry : segment.entries()) {
      if (entry.index() <= read || entry.index() > to.index() || entry.type() != 0) continue;
      read = entry.index();
      const absl::StatusOr<kv::DecodedEntry> decoded = kv::DecodeEntry(entry.data());
      const std::optional<wire::Batch> batch = decoded.ok() ? BatchOf(*decoded) : std::nullopt;
      if (!batch) continue;
      for (const LoanEvent& event : LoanEventsOf(*batch)) {
        events_[gid].push_back({read, {event.id, event.kind}});
        last_[{event.id, event.kind}][gid] = {read, decoded->leader_time_ms};
      }
    }
  }
  return absl::OkStatus();
}

// A group may have refused an op, and executed a later copy. So the last copy must be in the cut.
void WholeRounds::Extend(Places& places) const {
  std::map<uint64_t, size_t> followed;  // by group: this many events have their causes
  for (bool moved = true; std::exchange(moved, false);) {
    for (const auto& [gid, events] : events_) {
      for (size_t& i = followed[gid]; i < events.size() && events[i].index <= places[gid].index;
           ++i) {
        const std::optional<LoanEvent::Kind> kind = CauseOf(events[i].key.second);
        const auto causes = kind ? last_.find({events[i].key.first, *kind}) : last_.end();
        if (causes == last_.end()) continue;
        for (const auto& [other, place] : causes->second) {
          if (place.index <= places[other].index) continue;
          places[other] = place;
          moved = true;
        }
      }
    }
  }
}

void WholeRounds::AddOpenLoans(backuppb::GroupMark& mark) const {
  const auto events = events_.find(mark.gid());
  if (events == events_.end()) return;
  for (const auto& [index, key] : events->second) {
    if (index > mark.index()) break;
    const auto& [id, kind] = key;
    if (kind == LoanEvent::Kind::kRun) mark.set_decisions(mark.decisions() + 1);
    if (kind != LoanEvent::Kind::kLend) continue;
    backuppb::OpenLoan& loan = *mark.add_loans();
    loan.set_home(id.home);
    loan.set_deadline_ms(id.deadline_ms);
    loan.set_high(id.high);
    loan.set_low(id.low);
  }
}

}  // namespace kdb::backup
