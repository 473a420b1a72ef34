#include "pkg/backup/rescue/sources.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/backup/rescue/member_copy.h"
#include "pkg/base/status.h"
#include "pkg/rescue/report.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {
namespace {

using FetchedState = absl::StatusOr<std::unique_ptr<ReplayedGroup>>;

absl::Status ChosenCopyIsGone(const catalog::LostGroup& lost, std::string_view remedy) {
  return absl::FailedPreconditionError(
      fmt::format("this rescue has chosen a copy of group {} that is not there now ({}): {}, or "
                  "pass --choose-again to go on with the next best one",
                  lost.gid(), rescue::Describe(lost.copy()), remedy));
}

}  // namespace

absl::StatusOr<Sources::State*> Sources::Load(const std::string& name, const std::string& version,
                                              Fetch fetch) {
  if (const auto known = states_.find(name); known != states_.end()) {
    if (known->second.group != nullptr && known->second.version == version) return &known->second;
    states_.erase(known);
  }
  State& state = states_.emplace(name, State{parts_.replay, version}).first->second;
  state.options.dir += "/" + name;
  KDB_ASSIGN_OR_RETURN(state.group, fetch(state.options));
  return &state;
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
  auto fetch = [&](const ReplayOptions& options) -> FetchedState {
    KDB_ASSIGN_OR_RETURN(const auto members, survey_.Members(catalog, lost.gid()));
    KDB_ASSIGN_OR_RETURN(auto answers, survey_.Inspect({member.address()}));
    answers.insert(answers.end(), members.begin(), members.end());
    const auto found = std::ranges::find_if(answers, [&](const rescue::Answer& answer) {
      return answer.state.uuid() == member.uuid() && !answer.state.quarantined();
    });
    if (found == answers.end()) return ChosenCopyIsGone(lost, "start that server");
    const MemberCopy copy{
        .gid = lost.gid(), .address = found->address, .last_index = lost.copy().index()};
    FetchedState state = FetchMemberCopy(parts_.servers, catalog, copy, options);
    if (!absl::IsDataLoss(state.status())) return state;
    return absl::DataLossError(
        fmt::format("{}. To use the next best copy, stop that server and pass --choose-again",
                    std::string(state.status().message())));
  };
  return Load(fmt::format("copy-{}", lost.gid()), member.uuid(), fetch);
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
              [&](const ReplayOptions& options) -> FetchedState {
                KDB_RETURN_IF_ERROR(CheckReplayable(*survey_.point(), options));
                return ReplayedGroup::Replay(*parts_.repository, *survey_.point(), group, options);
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
    return FetchMemberCopy(parts_.servers, catalog, copy, options);
  };
  KDB_ASSIGN_OR_RETURN(State * state, Load(name, "", fetch));
  KDB_ASSIGN_OR_RETURN(const SlotClaims claims, ReadClaims(state->group->engine()));
  state->settled = true;  // a lent slot is never handed over
  auto has = [&](uint32_t slot) { return claims[slot] == wanted[slot]; };
  if (std::ranges::all_of(part.slots(), has)) return state;
  states_.erase(name);
  return absl::UnavailableError(fmt::format("the slots of group {} have changed", mark.gid()));
}

absl::StatusOr<Sources::State*> Sources::Of(const catalog::RescuedSlots& part,
                                            const catalog::Catalog& catalog,
                                            const backuppb::Mark& live) {
  switch (part.source()) {
    case catalog::RescuedSlots::COPY:
      return Copy(catalog, part.from());
    case catalog::RescuedSlots::HANDED_OVER:
      return HandedOver(part, catalog, *FindMark(live, part.from()));
    case catalog::RescuedSlots::STORE:
      return Stored(fmt::format("stored-{}", part.from()), *survey_.Stored(part.from()));
    default:
      return Load("empty", "", [](const ReplayOptions& options) {
        return ReplayedGroup::Open(options, [] { return absl::OkStatus(); });
      });
  }
}

}  // namespace kdb::backup
