#include "pkg/backup/rescue/checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "pkg/backup/marks.h"
#include "pkg/backup/rescue/consent.h"
#include "pkg/base/status.h"
#include "pkg/rescue/report.h"
#include "pkg/shard/group_state.h"
#include "pkg/shard/rescues.h"

namespace kdb::backup {
namespace {

std::string RescueStateOf(const catalog::Catalog& catalog) {
  return fmt::format("{} {}", catalog.abandoned_size(), catalog.rescue().SerializeAsString());
}

class RescueCheck {
 public:
  RescueCheck(const RescueParts& parts, const RescueOptions& options, RescueSurvey& survey,
              Sources& sources, const rescuepb::SurveyReply& meta)
      : parts_(parts), options_(options), survey_(survey), sources_(sources), meta_(meta) {}

  absl::StatusOr<CheckedRescue> Run() {
    KDB_ASSIGN_OR_RETURN(const catalog::Rescue* report, CheckIds());
    if (report != nullptr) return CheckedRescue{now(), *report, /*ended=*/true};
    std::vector<uint64_t> all_lost = options_.lost;
    for (const catalog::LostGroup& lost : now().rescue().groups()) all_lost.push_back(lost.gid());
    KDB_RETURN_IF_ERROR(survey_.ReadStore(now(), all_lost));
    KDB_RETURN_IF_ERROR(CheckMovedMembers(all_lost));
    after_ = now();
    for (const uint64_t gid : std::set(options_.lost.begin(), options_.lost.end())) Abandon(gid);
    for (catalog::LostGroup& lost : *plan().mutable_groups()) KDB_RETURN_IF_ERROR(FindCopy(lost));
    KDB_RETURN_IF_ERROR(AssignTargets());
    KDB_ASSIGN_OR_RETURN(const backuppb::Mark live, survey_.LiveMark(after_));
    for (const auto& [gid, servers] : options_.targets) {
      KDB_RETURN_IF_ERROR(CheckTarget(gid, servers, live));
    }
    KDB_RETURN_IF_ERROR(CheckTargetRoom());
    KDB_RETURN_IF_ERROR(CheckScratch());
    // This comes last, because it takes as long as the copies are large.
    for (catalog::LostGroup& lost : *plan().mutable_groups()) KDB_RETURN_IF_ERROR(CheckCopy(lost));
    KDB_RETURN_IF_ERROR(CheckTargetRoom());
    KDB_RETURN_IF_ERROR(CheckConsent());
    KDB_RETURN_IF_ERROR(PredictParts(live));
    return CheckedRescue{now(), plan()};
  }

 private:
  // A leader that has just lost its majority steps down, and meta's last report of it grows old.
  static constexpr int kSilenceTries = 12;
  static constexpr std::chrono::milliseconds kSilencePause{500};
  static constexpr int kReadTries = 3;

  const catalog::Catalog& now() const { return meta_.catalog(); }
  catalog::Rescue& plan() { return *after_.mutable_rescue(); }

  // Returns the report if all of the groups are rescued already.
  absl::StatusOr<const catalog::Rescue*> CheckIds() const {
    if (options_.lost.empty()) return absl::InvalidArgumentError("name the lost groups");
    const catalog::Rescue* report = ReportOf(now(), options_.lost[0]);
    auto is_in_report = [&](uint64_t gid) { return ReportOf(now(), gid) == report; };
    if (report != nullptr && std::ranges::all_of(options_.lost, is_in_report)) return report;
    for (const uint64_t gid : options_.lost) KDB_RETURN_IF_ERROR(CheckId(gid));
    return nullptr;
  }

  absl::Status CheckId(uint64_t gid) const {
    if (gid == 0) {
      return absl::InvalidArgumentError("group 0 is the meta group: use kdbctl recover for it");
    }
    const catalog::Group* group = GroupOf(now(), gid);
    if (group == nullptr && shard::IsAbandoned(now(), gid)) {
      return absl::FailedPreconditionError(
          fmt::format("group {} was already recovered from quorum loss: leave the group out", gid));
    }
    if (group == nullptr) {
      std::vector<uint64_t> known;
      for (const catalog::Group& listed : now().groups()) known.push_back(listed.gid());
      return absl::NotFoundError(
          fmt::format("there is no group {}: the groups are {}", gid, fmt::join(known, ",")));
    }
    if (shard::HasJoined(*group) || shard::IsAbandoned(now(), gid)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        fmt::format("group {0} never joined, so it has no data: use kdbctl shard leave {0}", gid));
  }

  // A typing error must not make the rescue pass over the best copy.
  absl::Status CheckMovedMembers(const std::vector<uint64_t>& lost) {
    KDB_ASSIGN_OR_RETURN(auto answers, survey_.Inspect(options_.moved_members));
    KDB_ASSIGN_OR_RETURN(const auto stopped, survey_.Stopped());
    answers.insert(answers.end(), stopped.begin(), stopped.end());
    std::vector<std::string> named = options_.moved_members;
    named.insert(named.end(), options_.directories.begin(), options_.directories.end());
    for (const std::string& address : named) {
      const auto answer = std::ranges::find(answers, address, &rescue::Answer::address);
      if (answer == answers.end()) {
        return absl::UnavailableError(fmt::format("--from: {} does not answer", address));
      }
      if (answer->state.cluster_id() != now().cluster_id() ||
          std::ranges::count(lost, answer->state.gid()) == 0) {
        return absl::FailedPreconditionError(
            fmt::format("--from: {} is not a member of a lost group", address));
      }
    }
    return absl::OkStatus();
  }

  absl::Status WarnOfMissingMembers(uint64_t gid) {
    KDB_ASSIGN_OR_RETURN(const auto answers, survey_.Members(now(), gid));
    std::vector<uint64_t> missing;
    for (const catalog::Member& member : GroupOf(now(), gid)->members()) {
      missing.push_back(member.id());
    }
    for (const rescue::Answer& answer : answers) std::erase(missing, answer.state.member_id());
    if (missing.empty()) return absl::OkStatus();
    parts_.replay.logger->warn(
        "group {} lacks members {}. If one of their directories runs at another address, or is on "
        "this machine, name it with --from{}",
        gid, fmt::join(missing, ","),
        answers.empty() ? ". NO member of this group was found, so its newest writes may be lost"
                        : "");
    return absl::OkStatus();
  }

  // Does to `after_` what meta will do to the catalog.
  void Abandon(uint64_t gid) {
    if (shard::IsAbandoned(after_, gid)) return;
    after_.add_abandoned(gid);
    std::sort(after_.mutable_abandoned()->begin(), after_.mutable_abandoned()->end());
    for (catalog::Group& group : *after_.mutable_groups()) {
      if (group.gid() == gid) group.set_state(catalog::Group::ABANDONED);
    }
    plan().add_groups()->set_gid(gid);
    std::sort(plan().mutable_groups()->begin(), plan().mutable_groups()->end(),
              [](const auto& a, const auto& b) { return a.gid() < b.gid(); });
  }

  absl::StatusOr<std::vector<rescue::Answer>> Survivors(uint64_t gid) {
    KDB_ASSIGN_OR_RETURN(const auto members, survey_.Members(now(), gid));
    return rescue::SurvivorsOf(now().cluster_id(), gid, members);
  }

  // The members of an abandoned group restart to fence themselves, and show no log meanwhile.
  absl::StatusOr<std::vector<rescue::Answer>> AwaitStart(uint64_t gid) {
    for (int tries = 1;; ++tries) {
      KDB_ASSIGN_OR_RETURN(auto survivors, Survivors(gid));
      const auto starting = std::ranges::find_if(
          survivors, [](const rescue::Answer& survivor) { return !survivor.state.running(); });
      if (starting == survivors.end()) return survivors;
      if (tries == kSilenceTries) {
        return absl::UnavailableError(fmt::format("{} is still starting", starting->address));
      }
      KDB_RETURN_IF_ERROR(parts_.servers.Pause(kSilencePause));
    }
  }

  absl::StatusOr<std::vector<rescue::Answer>> AwaitSilence(catalog::LostGroup& lost) {
    for (int tries = 1;; ++tries) {
      KDB_ASSIGN_OR_RETURN(auto survivors, Survivors(lost.gid()));
      KDB_ASSIGN_OR_RETURN(const rescuepb::SurveyReply meta, parts_.cluster.Survey());
      if (shard::IsAbandoned(meta.catalog(), lost.gid())) return AwaitStart(lost.gid());
      KDB_RETURN_IF_ERROR(rescue::CheckCannotElect(lost.gid(), survivors));
      absl::Status silent = rescue::CheckMajorityIsLost(lost.gid(), survivors);
      const auto heard = std::ranges::find(meta.groups(), lost.gid(), &rescuepb::HeardGroup::gid);
      if (heard != meta.groups().end()) lost.set_heard_index(heard->applied());
      if (heard != meta.groups().end() && heard->age_ms() < shard::kSilentBeforeAbandonMs) {
        silent.Update(absl::FailedPreconditionError(fmt::format(
            "group {} has a leader that reports to meta, though this machine cannot reach it",
            lost.gid())));
      }
      if (silent.ok()) return survivors;
      if (tries == kSilenceTries) return silent;
      KDB_RETURN_IF_ERROR(parts_.servers.Pause(kSilencePause));
    }
  }

  absl::Status FindCopy(catalog::LostGroup& lost) {
    KDB_ASSIGN_OR_RETURN(const auto survivors, AwaitSilence(lost));
    survivors_[lost.gid()] = survivors;
    KDB_RETURN_IF_ERROR(WarnOfMissingMembers(lost.gid()));
    const catalog::Copy best = rescue::BestCopy(survivors, survey_.StoredCopy(lost.gid()));
    if (ReplacesChoice(plan(), lost, best, options_)) {
      *lost.mutable_copy() = best;
    } else if (IsNewer(best, lost.copy())) {
      parts_.replay.logger->warn(
          "group {} has a newer copy now ({}); --choose-again takes it for the slots that are left",
          lost.gid(), rescue::Describe(best));
    }
    if (lost.copy().kind() == catalog::Copy::STORE && survey_.point() != nullptr) {
      return CheckReplayable(*survey_.point(), parts_.replay);
    }
    for (const rescue::Answer& survivor : survivors) {
      if (survivor.state.uuid() == lost.copy().member().uuid()) return CheckSurvivor(survivor);
    }
    return absl::OkStatus();
  }

  // FindCopy went by what the members said. This reads the copy, and chooses by what is there.
  absl::Status CheckCopy(catalog::LostGroup& lost) {
    catalog::LostGroup recorded;
    if (const auto* known = shard::FindLost(now().rescue(), lost.gid())) recorded = *known;
    if (!MayChoose(plan(), recorded, options_)) return absl::OkStatus();
    KDB_ASSIGN_OR_RETURN(const catalog::Copy best, ReadBestCopy(lost.gid()));
    *lost.mutable_copy() =
        ReplacesChoice(plan(), recorded, best, options_) ? best : recorded.copy();
    // A member that has restarted shows an earlier time, but its log still ends at the same entry.
    if (recorded.copy().index() != 0 && !IsNewer(recorded.copy(), lost.copy())) {
      lost.mutable_copy()->set_time_ms(std::max(lost.copy().time_ms(), recorded.copy().time_ms()));
    }
    return absl::OkStatus();
  }

  // The reading may make a member find its damage. Its server then gives the directory instead.
  absl::StatusOr<catalog::Copy> ReadBestCopy(uint64_t gid) {
    KDB_ASSIGN_OR_RETURN(std::vector<rescue::Answer> members, survey_.Members(now(), gid));
    for (int tries = 1;; ++tries) {
      const size_t answered = members.size();
      KDB_RETURN_IF_ERROR(CheckSurvivorsAnswer(gid, members));
      absl::StatusOr<catalog::Copy> best = sources_.CheckBest(now(), gid, members);
      if (!absl::IsUnavailable(best.status()) || tries == kReadTries) return best;
      KDB_RETURN_IF_ERROR(parts_.servers.Pause(kSilencePause));
      KDB_RETURN_IF_ERROR(AwaitStart(gid).status());
      KDB_ASSIGN_OR_RETURN(members, survey_.Members(now(), gid));
      if (members.size() < answered) return best;
    }
  }

  // Otherwise the plan would pass over a copy that may be the newest.
  absl::Status CheckSurvivorsAnswer(uint64_t gid, const std::vector<rescue::Answer>& members) {
    const auto uuid_of = [](const rescue::Answer& member) { return member.state.uuid(); };
    for (const rescue::Answer& survivor : survivors_[gid]) {
      if (std::ranges::count(members, survivor.state.uuid(), uuid_of) > 0) continue;
      return absl::UnavailableError(
          fmt::format("a member of group {} no longer answers: {}", gid, survivor.address));
    }
    return absl::OkStatus();
  }

  absl::Status CheckSurvivor(const rescue::Answer& survivor) const {
    Point point;
    point.mark.set_architecture(survivor.state.architecture());
    point.groups.emplace_back().mark.set_apply_level(survivor.state.apply_level());
    return survivor.state.running() ? CheckReplayable(point, parts_.replay) : absl::OkStatus();
  }

  bool IsTargetAlready(uint64_t gid) const {
    return std::ranges::count(now().rescue().groups(), gid, &catalog::LostGroup::to) > 0;
  }

  absl::Status AssignTargets() {
    std::vector<catalog::LostGroup*> needy;
    for (catalog::LostGroup& lost : *plan().mutable_groups()) {
      if (shard::IsAbandoned(after_, lost.to())) lost.clear_to();
      if (lost.to() == 0) needy.push_back(&lost);
    }
    std::vector<uint64_t> fresh;
    std::vector<uint64_t> all;
    for (const auto& [gid, servers] : options_.targets) {
      // A repeated command may still name a target that is now lost itself.
      if (IsTargetAlready(gid) && shard::IsAbandoned(after_, gid)) continue;
      all.push_back(gid);
      if (!IsTargetAlready(gid)) fresh.push_back(gid);
    }
    if (needy.empty() && !fresh.empty()) {
      return absl::FailedPreconditionError(
          fmt::format("this recovery began with group {} as its target: leave --to out",
                      plan().groups(0).to()));
    }
    const std::vector<uint64_t>& targets = fresh.empty() ? all : fresh;
    if (needy.empty() || targets.empty()) return absl::OkStatus();
    if (targets.size() != 1 && targets.size() != needy.size()) {
      return absl::InvalidArgumentError(fmt::format(
          "give one --to for all lost groups, or one for each of the {} groups that need one",
          needy.size()));
    }
    for (size_t i = 0; i < needy.size(); ++i) needy[i]->set_to(targets[i % targets.size()]);
    return absl::OkStatus();
  }

  absl::Status CheckTarget(uint64_t gid, std::vector<std::string> servers,
                           const backuppb::Mark& live) {
    if (IsTargetAlready(gid)) return absl::OkStatus();
    if (gid == 0 || shard::IsAbandoned(after_, gid) ||
        std::ranges::binary_search(now().retired(), gid)) {
      return absl::FailedPreconditionError(
          fmt::format("{} cannot be the id of the new group: ids are never used again. The ids "
                      "from {} on are free",
                      gid, rescue::UnusedGroupId(now())));
    }
    const backuppb::GroupMark* mark = FindMark(live, gid);
    if (mark != nullptr && HasSlots(*mark)) {
      return absl::FailedPreconditionError(
          fmt::format("group {} has data: quorum-loss recovery needs a new, empty group", gid));
    }
    const catalog::Group* group = GroupOf(now(), gid);
    if (group == nullptr && servers.empty()) {
      return absl::InvalidArgumentError(fmt::format(
          "there is no group {0} yet: list its servers, as --to {0}=HOST:PORT,...", gid));
    }
    if (servers.empty()) {
      for (const catalog::Member& member : group->members()) servers.push_back(member.address());
    }
    KDB_RETURN_IF_ERROR(CheckUnlisted(gid, servers));
    KDB_ASSIGN_OR_RETURN(const auto answers, survey_.Inspect(servers));
    for (const std::string& server : servers) {
      const auto answer = std::ranges::find(answers, server, &rescue::Answer::address);
      if (answer != answers.end()) {
        KDB_RETURN_IF_ERROR(CheckTargetServer(gid, *answer));
      } else if (mark == nullptr) {
        return absl::UnavailableError(
            fmt::format("{} does not answer: start kdb-kv there, on an empty directory", server));
      }
    }
    return absl::OkStatus();
  }

  // A live group may still list a server whose directory is empty now.
  absl::Status CheckUnlisted(uint64_t gid, const std::vector<std::string>& servers) const {
    for (const catalog::Group& group : after_.groups()) {
      if (group.gid() == gid || group.state() == catalog::Group::ABANDONED) continue;
      for (const catalog::Member& member : group.members()) {
        if (std::ranges::count(servers, member.address()) == 0) continue;
        return absl::FailedPreconditionError(
            fmt::format("{} is member {} of group {}, which may have data: use another server",
                        member.address(), member.id(), group.gid()));
      }
    }
    return absl::OkStatus();
  }

  absl::Status CheckTargetServer(uint64_t gid, const rescue::Answer& answer) {
    const rescuepb::ServerState& state = answer.state;
    const bool own = state.cluster_id() == now().cluster_id() && state.gid() == gid;
    if ((!state.cluster_id().empty() && !own) || state.quarantined()) {
      return absl::FailedPreconditionError(fmt::format(
          "{} has data of group {} of cluster {}: the new group needs empty directories. Keep a "
          "survivor's directory, and start another server beside it",
          answer.address, state.gid(), state.cluster_id()));
    }
    target_servers_.emplace_back(gid, answer);
    return absl::OkStatus();
  }

  absl::Status CheckTargetRoom() {
    for (const auto& [gid, server] : target_servers_) {
      uint64_t bytes = 0;
      for (const catalog::LostGroup& lost : plan().groups()) {
        if (lost.to() == gid) bytes += lost.copy().bytes();
      }
      if (bytes < server.state.room_bytes()) continue;
      return absl::ResourceExhaustedError(
          fmt::format("{} has room for {} MiB below disk-warn, and the slots need {} MiB",
                      server.address, server.state.room_bytes() >> 20, (bytes >> 20) + 1));
    }
    return absl::OkStatus();
  }

  absl::Status CheckScratch() {
    uint64_t bytes = 0;
    for (const catalog::LostGroup& lost : plan().groups()) bytes += lost.copy().bytes();
    KDB_RETURN_IF_ERROR(CreateDirs(parts_.replay.fs, parts_.replay.dir));
    return CheckScratchRoom(bytes, parts_.replay);
  }

  absl::Status PredictParts(const backuppb::Mark& live) {
    std::vector<Candidate> candidates;
    survey_.AddCandidates(live, candidates);
    for (const catalog::LostGroup& lost : plan().groups()) {
      if (lost.copy().kind() == catalog::Copy::NONE) continue;
      const GroupPoint* stored =
          lost.copy().kind() == catalog::Copy::STORE ? survey_.Stored(lost.gid()) : nullptr;
      SlotClaims claims =
          stored != nullptr ? ClaimsOf(stored->mark) : ClaimsByCatalog(after_, lost.gid());
      KDB_RETURN_IF_ERROR(sources_.AddCopy(after_, lost, std::move(claims), candidates));
    }
    Supply supply = ChooseSuppliers(after_, candidates);
    // Once slots are planned, the passes judge this with the copies at hand.
    if (plan().parts().empty()) KDB_RETURN_IF_ERROR(CheckStandIns(plan(), supply, options_));
    sources_.NoteStandIns(supply);
    for (const catalog::RescueStep::Owned& owned : supply.kept) {
      catalog::RescuedSlots& part = supply.parts.emplace_back();
      part.set_source(catalog::RescuedSlots::KEPT);
      part.set_to(owned.gid());
      *part.mutable_slots() = owned.slots();
    }
    // An earlier run has planned some slots with the copies at hand, so it knew better.
    std::set<uint32_t> planned;
    for (const catalog::RescuedSlots& part : plan().parts()) {
      planned.insert(part.slots().begin(), part.slots().end());
    }
    for (catalog::RescuedSlots& part : supply.parts) {
      auto& slots = *part.mutable_slots();
      slots.erase(std::remove_if(slots.begin(), slots.end(),
                                 [&](uint32_t slot) { return planned.contains(slot); }),
                  slots.end());
      if (!slots.empty()) *plan().add_parts() = std::move(part);
    }
    return absl::OkStatus();
  }

  // Returns null if an earlier run chose the group's copy, which has then passed the check.
  absl::StatusOr<const catalog::LostGroup*> UnchosenGroup(uint64_t gid) {
    const catalog::LostGroup* lost = shard::FindLost(plan(), gid);
    if (lost == nullptr) {
      return absl::InvalidArgumentError(fmt::format("--whole-until: group {} is not lost", gid));
    }
    const catalog::LostGroup* recorded = shard::FindLost(now().rescue(), gid);
    return recorded != nullptr && recorded->has_copy() && !options_.choose_again ? nullptr : lost;
  }

  absl::Status CheckConsent() {
    for (const uint64_t gid : GroupsWithAcceptedLoss(options_)) {
      KDB_ASSIGN_OR_RETURN(const catalog::LostGroup* lost, UnchosenGroup(gid));
      if (lost != nullptr) KDB_RETURN_IF_ERROR(CheckCopyIsAccepted(gid, lost->copy(), options_));
    }
    return absl::OkStatus();
  }

  const RescueParts& parts_;
  const RescueOptions& options_;
  RescueSurvey& survey_;
  Sources& sources_;
  const rescuepb::SurveyReply& meta_;
  catalog::Catalog after_;  // as it will be once the groups are abandoned
  std::map<uint64_t, std::vector<rescue::Answer>> survivors_;  // that answered first, by group
  std::vector<std::pair<uint64_t, rescue::Answer>> target_servers_;  // with their groups
};

}  // namespace

absl::StatusOr<CheckedRescue> CheckRescue(const RescueParts& parts, const RescueOptions& options,
                                          RescueSurvey& survey, Sources& sources) {
  constexpr int kCheckTries = 5;
  KDB_ASSIGN_OR_RETURN(rescuepb::SurveyReply meta, parts.cluster.Survey());
  for (int tries = 1;; ++tries) {
    absl::StatusOr<CheckedRescue> checked =
        RescueCheck(parts, options, survey, sources, meta).Run();
    if (checked.ok() || IsFinal(checked.status()) || tries == kCheckTries) return checked;
    // The refusal may rest on what another run has done meanwhile.
    const std::string before = RescueStateOf(meta.catalog());
    KDB_ASSIGN_OR_RETURN(meta, parts.cluster.Survey());
    if (RescueStateOf(meta.catalog()) == before) return checked;
  }
}

bool MayChoose(const catalog::Rescue& rescue, const catalog::LostGroup& lost,
               const RescueOptions& options) {
  return options.choose_again || rescue.move() == 0 || lost.copy().kind() == catalog::Copy::NONE;
}

bool ReplacesChoice(const catalog::Rescue& rescue, const catalog::LostGroup& lost,
                    const catalog::Copy& best, const RescueOptions& options) {
  if (!lost.has_copy() || options.choose_again) return true;
  return MayChoose(rescue, lost, options) && IsNewer(best, lost.copy());
}

}  // namespace kdb::backup
