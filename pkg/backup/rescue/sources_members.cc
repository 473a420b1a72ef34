// The part of Sources that reads and ranks the members of a lost group.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/backup/rescue/checks.h"
#include "pkg/backup/rescue/sources.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {
namespace {

// Ends the version of a state that was made from a directory.
constexpr char kOnlyFiles[] = " files";

MemberCopy CopyOfAnswer(const rescue::Answer& member, uint64_t last_index) {
  using Kind = MemberCopy::Kind;
  const Kind served = member.state.quarantined() ? Kind::kQuarantined : Kind::kRunning;
  return {.kind = member.stopped ? Kind::kStopped : served,
          .gid = member.state.gid(),
          .address = member.address,
          .min_index = member.state.applied_index(),
          .last_index = last_index};
}

}  // namespace

std::string Sources::NameOf(uint64_t gid, uint64_t member) {
  return fmt::format("member-{}-{}", gid, member);
}

const Sources::State* Sources::Known(uint64_t gid, const catalog::Copy& copy) const {
  const auto known = states_.find(NameOf(gid, copy.member().id()));
  return copy.kind() != catalog::Copy::MEMBER || known == states_.end() ? nullptr : &known->second;
}

bool Sources::HasLostEntries(uint64_t gid, const catalog::Copy& copy) const {
  const State* state = Known(gid, copy);
  if (state == nullptr || !state->refusal.ok()) return false;
  return state->damage.any() ||
         (state->version.ends_with(kOnlyFiles) && state->end.applied_index < copy.index());
}

absl::Status Sources::CatchUp(const catalog::Catalog& catalog, const MemberCopy& copy,
                              State& state) {
  KDB_RETURN_IF_ERROR(CatchUpMemberCopy(parts_, catalog, copy, state.group->engine()));
  KDB_ASSIGN_OR_RETURN(state.end, storage::ReadSystemRecord(state.group->engine()));
  state.last_index = copy.last_index;
  return absl::OkStatus();
}

// The checkpoint that the plan has read stays good: after the fence, only the log's tail is
// missing.
absl::StatusOr<Sources::State*> Sources::Read(const catalog::Catalog& catalog,
                                              const rescue::Answer& member, uint64_t last_index) {
  const MemberCopy copy = CopyOfAnswer(member, last_index);
  const std::string name = NameOf(copy.gid, member.state.member_id());
  std::string version = member.state.uuid();
  // A quarantined member may acknowledge entries until it is fenced.
  if (member.has_only_files()) version += fmt::format(" {}{}", member.state.fenced(), kOnlyFiles);
  if (const auto known = states_.find(name); known != states_.end()) {
    State& state = known->second;
    const bool same = state.version == version && state.refusal.ok();
    if (same && (last_index == 0 || last_index == state.last_index ||
                 last_index == state.end.applied_index)) {
      return &state;
    }
    if (same && !member.has_only_files() && state.group && !state.salvaged && !state.settled) {
      const absl::Status caught_up = CatchUp(catalog, copy, state);
      if (caught_up.ok()) return &state;
      // It has installed a snapshot meanwhile, if its log no longer has the entries.
      if (!absl::IsOutOfRange(caught_up)) {
        return WithContext(fmt::format("cannot read the log at {}", member.address), caught_up);
      }
    }
    states_.erase(known);
  }
  auto fetch = [&](const ReplayOptions& options) {
    return FetchMemberCopy(parts_, catalog, copy, options);
  };
  KDB_ASSIGN_OR_RETURN(State * state, Load(name, version, fetch));
  state->last_index = last_index;
  survey_.LearnCalendar(copy.gid, state->newest.entries());
  const std::string& who = descriptions_[name] =
      fmt::format("member {} of group {} at {}", member.state.member_id(), copy.gid, copy.address);
  if (state->diverged && !survey_.IsNamed(member.address)) {
    state->group = nullptr;
    state->damage.unusable =
        "the member differed from the other replicas. To use its copy, name the member with --from";
  }
  if (!state->refusal.ok()) {
    parts_.replay.logger->warn("{} cannot be read now: {}", who, state->refusal.ToString());
  }
  if (parts_.findings != nullptr) parts_.findings->damaged.erase(who);
  if (!state->damage.any()) return state;
  parts_.replay.logger->warn("{}", rescue::Describe(who, state->damage));
  if (parts_.findings != nullptr) parts_.findings->damaged[who] = state->damage;
  return state;
}

absl::StatusOr<bool> Sources::Examine(const catalog::Catalog& catalog, rescue::Answer& member) {
  rescuepb::ServerState& said = member.state;
  const bool has_tail = said.fenced() && !member.has_only_files();
  KDB_ASSIGN_OR_RETURN(const State* state, Read(catalog, member, has_tail ? said.last_index() : 0));
  // A running member that refuses stays unchecked until it is fenced.
  if (state->group == nullptr) return !state->refusal.ok() && !member.has_only_files();
  if (!member.has_only_files() && !state->damage.cut_short) return true;
  said.set_last_term(state->end.applied_term);
  said.set_last_index(state->end.applied_index);
  if (!member.has_only_files()) return true;
  // Without the calendar, the member's log time may be far ahead of the clocks.
  const bool dated = !state->newest.entries().empty() && state->whole_until_ms != 0;
  said.set_whole_until_ms(dated ? survey_.WallTimeOf(said.gid(), state->whole_until_ms) : 0);
  said.set_bytes(state->group->engine().ApproximateBytes());
  said.add_voters(said.member_id());
  return true;
}

absl::StatusOr<std::vector<rescue::Answer>> Sources::WithCopies(
    const catalog::Catalog& catalog, const std::vector<rescue::Answer>& members) {
  std::vector<rescue::Answer> found;
  std::set<std::string> seen;  // a server may answer at two addresses
  for (const bool files : {false, true}) {
    for (rescue::Answer member : members) {
      if (member.has_only_files() != files || !seen.insert(member.state.uuid()).second) continue;
      bool usable = true;
      if (files) {
        KDB_ASSIGN_OR_RETURN(usable, Examine(catalog, member));
      }
      if (usable && member.state.last_index() != 0) found.push_back(std::move(member));
    }
  }
  return found;
}

absl::StatusOr<catalog::Copy> Sources::CheckBest(const catalog::Catalog& catalog, uint64_t gid,
                                                 const std::vector<rescue::Answer>& members) {
  KDB_ASSIGN_OR_RETURN(std::vector<rescue::Answer> left, WithCopies(catalog, members));
  for (std::set<std::string> examined;;) {
    catalog::Copy best = rescue::BestCopy(left, survey_.StoredCopy(gid));
    if (best.kind() == catalog::Copy::STORE) {
      const absl::Status read = Stored(fmt::format("copy-{}", gid), *survey_.Stored(gid)).status();
      if (absl::IsDataLoss(read)) {
        return WithContext("cannot use the store; without --store, only the members' copies count",
                           read);
      }
      KDB_RETURN_IF_ERROR(read);
    }
    const std::string& uuid = best.member().uuid();
    if (best.kind() != catalog::Copy::MEMBER || !examined.insert(uuid).second) return best;
    const auto member = std::ranges::find_if(
        left, [&uuid](const rescue::Answer& answer) { return answer.state.uuid() == uuid; });
    if (member->has_only_files()) return best;
    KDB_ASSIGN_OR_RETURN(const bool usable, Examine(catalog, *member));
    if (!usable) left.erase(member);
  }
}

absl::Status Sources::AddCopy(const catalog::Catalog& catalog, const catalog::LostGroup& lost,
                              SlotClaims claims, std::vector<Candidate>& candidates) {
  std::vector<shard::Slot> damaged;
  if (const State* state = Known(lost.gid(), lost.copy())) damaged = state->damage.slots;
  for (const shard::Slot slot : damaged) claims[slot] = {.epoch = claims[slot].epoch};
  candidates.insert(candidates.begin(), {catalog::RescuedSlots::COPY, lost.gid(),
                                         lost.copy().time_ms(), std::move(claims)});
  const auto disputed = shard::DisputedSlots(catalog);
  std::erase_if(damaged, [&disputed](shard::Slot slot) { return !disputed[slot]; });
  if (damaged.empty()) return absl::OkStatus();
  return AddStandIns(catalog, lost, std::move(damaged), candidates);
}

// Among equal claims the earlier candidate wins, so a member that is behind the store goes last.
absl::Status Sources::AddStandIns(const catalog::Catalog& catalog, const catalog::LostGroup& lost,
                                  std::vector<shard::Slot> damaged,
                                  std::vector<Candidate>& candidates) {
  KDB_ASSIGN_OR_RETURN(std::vector<rescue::Answer> others, survey_.Members(catalog, lost.gid()));
  std::erase_if(others, [&lost](const rescue::Answer& member) {
    return member.state.uuid() == lost.copy().member().uuid();
  });
  KDB_ASSIGN_OR_RETURN(others, WithCopies(catalog, others));
  std::ranges::stable_sort(others, std::greater(), [](const rescue::Answer& member) {
    return std::pair(member.state.last_term(), member.state.last_index());
  });
  for (rescue::Answer& member : others) {
    if (damaged.empty()) break;
    KDB_RETURN_IF_ERROR(Examine(catalog, member).status());
    const State& state = states_.at(NameOf(lost.gid(), member.state.member_id()));
    if (state.group == nullptr) continue;
    catalog::Copy copy = rescue::BestCopy({&member, 1}, {});
    // A member that has restarted for the fence may not have applied its log again yet.
    catalog::Copy& seen = stand_ins_[member.state.uuid()];
    if (!IsNewer(seen, copy)) copy.set_time_ms(std::max(copy.time_ms(), seen.time_ms()));
    seen = copy;
    KDB_ASSIGN_OR_RETURN(const SlotClaims has, ReadClaims(state.group->engine()));
    Candidate candidate{catalog::RescuedSlots::COPY, lost.gid(), copy.time_ms(),
                        SlotClaims(shard::kSlots), member.state.member_id()};
    for (const shard::Slot slot : damaged) candidate.claims[slot] = has[slot];
    std::erase_if(damaged,
                  [&has](shard::Slot slot) { return has[slot].kind != backuppb::SlotClaim::GONE; });
    const bool behind = IsNewer(survey_.StoredCopy(lost.gid()), copy);
    candidates.insert(behind ? candidates.end() : candidates.begin() + 1, std::move(candidate));
  }
  return absl::OkStatus();
}

void Sources::NoteStandIns(const Supply& supply) {
  if (parts_.findings == nullptr) return;
  parts_.findings->stand_ins.clear();
  for (const catalog::RescuedSlots& part : supply.parts) {
    const uint64_t member = supply.StandInFor(part);
    if (member == 0) continue;
    auto& slots = parts_.findings->stand_ins[descriptions_.at(NameOf(part.from(), member))];
    slots.insert(slots.end(), part.slots().begin(), part.slots().end());
    std::ranges::sort(slots);
  }
}

}  // namespace kdb::backup
