#include "pkg/backup/rescue/sources.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/base/status.h"
#include "pkg/rescue/report.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {
namespace {

absl::StatusOr<FetchedCopy> AsFetched(absl::StatusOr<std::unique_ptr<ReplayedGroup>> group) {
  if (!group.ok()) return group.status();
  return FetchedCopy{.group = *std::move(group)};
}

absl::Status ChosenCopyIsGone(const catalog::LostGroup& lost, std::string_view remedy) {
  return absl::FailedPreconditionError(
      fmt::format("this recovery chose a copy of group {} that is now unavailable ({}): {}, or "
                  "pass --choose-again to continue with the next best copy",
                  lost.gid(), rescue::Describe(lost.copy()), remedy));
}

}  // namespace

absl::StatusOr<Sources::State*> Sources::Load(const std::string& name, const std::string& version,
                                              Fetch fetch) {
  if (const auto known = states_.find(name); known != states_.end()) {
    if (known->second.group != nullptr && known->second.version == version) return &known->second;
    states_.erase(known);
  }
  State& state = states_.emplace(name, State{{parts_.replay}, {}, version}).first->second;
  state.options.dir += "/" + name;
  auto fill = [&]() -> absl::Status {
    KDB_ASSIGN_OR_RETURN(static_cast<FetchedCopy&>(state), fetch(state.options));
    if (state.group == nullptr) return absl::OkStatus();
    KDB_ASSIGN_OR_RETURN(state.end, storage::ReadSystemRecord(state.group->engine()));
    return absl::OkStatus();
  };
  const absl::Status filled = fill();
  if (filled.ok()) return &state;
  states_.erase(name);
  return filled;
}

absl::StatusOr<Sources::State*> Sources::Copy(const catalog::Catalog& catalog, uint64_t gid) {
  const catalog::LostGroup* lost = shard::FindLost(catalog.rescue(), gid);
  if (lost == nullptr || lost->copy().kind() == catalog::Copy::NONE) return nullptr;
  if (lost->copy().kind() == catalog::Copy::STORE) return StoredCopyOf(*lost);
  return MemberCopyOf(catalog, *lost);
}

absl::StatusOr<Sources::State*> Sources::MemberCopyOf(const catalog::Catalog& catalog,
                                                      const catalog::LostGroup& lost) {
  const catalog::Member& member = lost.copy().member();
  const uint64_t index = lost.copy().index();
  if (const State* known = Known(lost.gid(), lost.copy());
      known != nullptr && known->group &&
      (known->end.applied_index == index ||
       (known->last_index == index && !HasLostEntries(lost.gid(), lost.copy())))) {
    return &states_.at(NameOf(lost.gid(), member.id()));
  }
  KDB_ASSIGN_OR_RETURN(auto answers, survey_.Members(catalog, lost.gid()));
  auto is_chosen = [&](const rescue::Answer& answer) {
    return answer.state.uuid() == member.uuid();
  };
  // The address of a stopped member is its directory.
  const bool stopped = member.address().find('/') != std::string::npos;
  if (!stopped && std::ranges::none_of(answers, is_chosen)) {
    KDB_ASSIGN_OR_RETURN(answers, survey_.Inspect({member.address()}));
  }
  const auto found = std::ranges::find_if(answers, is_chosen);
  if (found == answers.end()) {
    return ChosenCopyIsGone(lost, stopped ? "name it with --from" : "start that server");
  }
  KDB_ASSIGN_OR_RETURN(State * state, Read(catalog, *found, index));
  KDB_RETURN_IF_ERROR(state->refusal);
  const bool is_short = HasLostEntries(lost.gid(), lost.copy()) && state->end.applied_index < index;
  if (state->group == nullptr || is_short) return ChosenCopyIsGone(lost, "repair its disk");
  return state;
}

// The archive may have uploaded more since the choice. All slots must come from one moment.
absl::StatusOr<Sources::State*> Sources::StoredCopyOf(const catalog::LostGroup& lost) {
  if (survey_.point() == nullptr) return ChosenCopyIsGone(lost, "give its --store");
  const GroupPoint* newest = survey_.Stored(lost.gid());
  if (newest == nullptr) return nullptr;  // the newest mark has all its slots in other groups
  const uint64_t index = lost.copy().index();
  if (newest->mark.index() < index || newest->backup.checkpoint().index() > index) {
    return ChosenCopyIsGone(lost, "give the same --store");
  }
  GroupPoint group = *newest;
  group.mark.set_index(index);
  std::erase_if(group.checks, [index](const auto& check) { return check.index() > index; });
  return Stored(fmt::format("copy-{}", lost.gid()), group);
}

absl::StatusOr<Sources::State*> Sources::Stored(const std::string& name, const GroupPoint& group) {
  return Load(name, std::to_string(group.mark.index()),
              [&](const ReplayOptions& options) -> absl::StatusOr<FetchedCopy> {
                KDB_RETURN_IF_ERROR(CheckReplayable(*survey_.point(), options));
                return AsFetched(
                    ReplayedGroup::Replay(*parts_.repository, *survey_.point(), group, options));
              });
}

// Handed-over slots never change, so an earlier checkpoint serves if it has them.
absl::StatusOr<Sources::State*> Sources::HandedOver(const catalog::RescuedSlots& part,
                                                    const catalog::Catalog& catalog,
                                                    const backuppb::GroupMark& mark) {
  const std::string name = fmt::format("live-{}", mark.gid());
  const SlotClaims wanted = ClaimsOf(mark);
  const MemberCopy copy{
      .gid = mark.gid(), .address = survey_.leader(mark.gid()), .min_index = mark.index()};
  auto fetch = [&](const ReplayOptions& options) {
    return FetchMemberCopy(parts_, catalog, copy, options);
  };
  KDB_ASSIGN_OR_RETURN(State * state, Load(name, "", fetch));
  KDB_RETURN_IF_ERROR(state->refusal);
  auto is_damaged = [&](uint32_t slot) {
    return std::ranges::binary_search(state->damage.slots, slot);
  };
  if (state->group == nullptr || std::ranges::any_of(part.slots(), is_damaged)) {
    return absl::DataLossError(fmt::format(
        "{}. Let another member lead the group, with kdbctl transfer-leader",
        rescue::Describe(fmt::format("the leader of group {}", mark.gid()), state->damage)));
  }
  KDB_ASSIGN_OR_RETURN(const SlotClaims claims, ReadClaims(state->group->engine()));
  state->settled = true;  // a slot with a lock is never handed over
  auto has = [&](uint32_t slot) { return claims[slot] == wanted[slot]; };
  if (std::ranges::all_of(part.slots(), has)) return state;
  states_.erase(name);
  return absl::UnavailableError(fmt::format("the slots of group {} have changed", mark.gid()));
}

absl::StatusOr<Sources::State*> Sources::Of(const catalog::RescuedSlots& part, const Supply& supply,
                                            const catalog::Catalog& catalog,
                                            const backuppb::Mark& live) {
  switch (part.source()) {
    case catalog::RescuedSlots::COPY:
      if (const uint64_t member = supply.StandInFor(part); member != 0) {
        return &states_.at(NameOf(part.from(), member));
      }
      return Copy(catalog, part.from());
    case catalog::RescuedSlots::HANDED_OVER:
      return HandedOver(part, catalog, *FindMark(live, part.from()));
    case catalog::RescuedSlots::STORE:
      return Stored(fmt::format("stored-{}", part.from()), *survey_.Stored(part.from()));
    default:
      return Load("empty", "", [](const ReplayOptions& options) {
        return AsFetched(ReplayedGroup::Open(options, [] { return absl::OkStatus(); }));
      });
  }
}

}  // namespace kdb::backup
