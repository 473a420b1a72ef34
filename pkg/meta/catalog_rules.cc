#include "pkg/meta/catalog_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <string_view>

#include "absl/status/status.h"
#include "pkg/base/status.h"
#include "pkg/member/member_plan.h"
#include "pkg/meta/backup_rules.h"
#include "pkg/meta/balance/balance_rules.h"
#include "pkg/meta/catalog_checks.h"
#include "pkg/meta/cordons.h"
#include "pkg/meta/moves/move_rules.h"
#include "pkg/meta/recovery_rules.h"
#include "pkg/meta/remembered_commands.h"
#include "pkg/meta/rescue/rescue_rules.h"
#include "pkg/meta/role/role_rules.h"
#include "pkg/meta/slot_owners.h"
#include "pkg/meta/users/user_rules.h"

namespace kdb::meta {
namespace {

catalog::Group* MutableGroup(metalog::State* state, uint64_t gid) {
  for (catalog::Group& group : *state->mutable_catalog()->mutable_groups()) {
    if (group.gid() == gid) return &group;
  }
  return nullptr;
}

// Executes one command. Each kind's function returns the refusal, or sets *changed.
class Rules {
 public:
  Rules(uint64_t index, metalog::State* state) : index_(index), state_(state) {}

  // True when the catalog (not only what is beside it) changed.
  bool catalog_changed() const { return catalog_changed_; }

  absl::Status Execute(const metalog::Command& command) {
    if (LevelOf(command) > LevelOf(state_->catalog())) {
      return absl::FailedPreconditionError(
          fmt::format("the command needs apply level {} of the meta group", LevelOf(command)));
    }
    switch (command.kind_case()) {
      case metalog::Command::kRegisterGroup:
        return Register(command.register_group());
      case metalog::Command::kDecideBirth:
        return DecideBirth(command.decide_birth().certificate());
      case metalog::Command::kMarkJoined:
        return MarkJoined(command.mark_joined().gid());
      case metalog::Command::kLeave:
        return Leave(command.leave());
      case metalog::Command::kAssignSlots:
        return Assign(command.assign_slots());
      case metalog::Command::kSlotsOwned:
        return SlotsOwned(command.slots_owned());
      case metalog::Command::kReportLeader:
        return ReportLeader(command.report_leader());
      case metalog::Command::kReportMembers:
        return ReportMembers(command.report_members());
      case metalog::Command::kCordon:
        return Changed(ApplyCordon(command.cordon(), index_, state_->mutable_catalog()));
      case metalog::Command::kUncordon:
        return Changed(ApplyUncordon(command.uncordon(), state_->mutable_catalog()));
      case metalog::Command::kPlanMoves:
        return Changed(ApplyPlanMoves(command.plan_moves(), index_, state_));
      case metalog::Command::kCancelMove:
        return Changed(ApplyCancelMove(command.cancel_move(), state_->mutable_catalog()));
      case metalog::Command::kSlotsMoved:
        return Changed(ApplySlotsMoved(command.slots_moved(), state_->mutable_catalog()));
      case metalog::Command::kSetGroups:
        return Changed(ApplySetGroups(command.set_groups(), state_));
      case metalog::Command::kSetBalance:
        return Changed(ApplySetBalance(command.set_balance(), state_->mutable_catalog()));
      case metalog::Command::kStartBalanceMove:
        return Changed(ApplyStartBalanceMove(command.start_balance_move(), index_, state_));
      case metalog::Command::kChangeUsers:
        KDB_RETURN_IF_ERROR(CheckMayChangeUsers(state_->catalog()));
        return Changed(ApplyChangeUsers(command.change_users(), index_, state_->mutable_catalog()));
      case metalog::Command::kRecover:
        return Changed(ApplyRecover(command.recover(), state_));
      case metalog::Command::kRescue:
        KDB_RETURN_IF_ERROR(CheckNotStandby(state_->catalog(), "it has no quorum-loss recovery"));
        return Changed(ApplyRescueStep(command.rescue(), index_, state_));
      case metalog::Command::kRememberCommands:
        ApplyRememberCommands(command.remember_commands(), state_);
        return Ok();
      case metalog::Command::kForgetCommands:
        ApplyForgetCommands(command.forget_commands(), state_);
        return Ok();
      case metalog::Command::kNoteBackup:
        return Changed(ApplyNoteBackup(command.note_backup(), state_->mutable_catalog()));
      case metalog::Command::kRole:
        return Changed(ApplyRoleStep(command.role(), index_, state_));
      case metalog::Command::kRaiseLevel:
        return RaiseLevel(command.raise_level().level());
      // CatalogState handles these.
      case metalog::Command::kCheckHash:
      case metalog::Command::kHashVerdict:
      case metalog::Command::KIND_NOT_SET:
        break;
    }
    return absl::InvalidArgumentError("the log entry holds no command");
  }

 private:
  absl::Status Register(const metalog::RegisterGroup& command) {
    const uint64_t gid = command.gid();
    if (gid == 0) return absl::InvalidArgumentError("group 0 is the meta group");
    KDB_RETURN_IF_ERROR(CheckMembers(command));
    if (IsRetired(gid)) {
      return absl::FailedPreconditionError(fmt::format(
          "group {} has left the cluster, and ids are never reused: use another id", gid));
    }
    catalog::Group* group = MutableGroup(state_, gid);
    if (group == nullptr) {
      KDB_RETURN_IF_ERROR(CheckMayAddGroup(state_->catalog()));
      group = Insert(gid);
    } else {
      KDB_RETURN_IF_ERROR(CheckSameServers(*group, command));
      // Once born, the certificate says who the members are.
      if (group->state() != catalog::Group::REGISTERED || SameMembers(*group, command)) return Ok();
    }
    group->mutable_members()->CopyFrom(command.members());
    return Changed();
  }

  absl::Status CheckMembers(const metalog::RegisterGroup& command) const {
    if (command.members().empty() ||
        static_cast<size_t>(command.members_size()) > member::kMaxMembers) {
      return absl::InvalidArgumentError(fmt::format("a group has 1 to {} servers, not {}",
                                                    member::kMaxMembers, command.members_size()));
    }
    std::set<std::string_view> seen;
    uint64_t id = 0;
    for (const catalog::Member& member : command.members()) {
      if (member.id() != ++id || member.uuid().empty() || member.address().empty()) {
        return absl::InvalidArgumentError("a server without id, directory or address");
      }
      if (!seen.insert(member.address()).second || !seen.insert(member.uuid()).second) {
        return absl::InvalidArgumentError(
            fmt::format("server {} is named twice", member.address()));
      }
    }
    return CheckFree(command.gid(), seen);
  }

  // No server is a member of two groups. New servers may take an abandoned group's addresses.
  absl::Status CheckFree(uint64_t gid, const std::set<std::string_view>& names) const {
    for (const catalog::Group& group : state_->catalog().groups()) {
      if (group.gid() == gid || group.state() == catalog::Group::ABANDONED) continue;
      for (const catalog::Member& member : group.members()) {
        if (!names.contains(member.address()) && !names.contains(member.uuid())) continue;
        return absl::FailedPreconditionError(
            fmt::format("server {} belongs to group {}: use one that is in no group",
                        member.address(), group.gid()));
      }
    }
    return absl::OkStatus();
  }

  static absl::Status CheckSameServers(const catalog::Group& group,
                                       const metalog::RegisterGroup& command) {
    std::set<std::string_view> registered, given;
    for (const catalog::Member& m : group.members()) registered.insert(m.address());
    for (const catalog::Member& m : command.members()) given.insert(m.address());
    if (registered == given) return absl::OkStatus();
    return OtherServers(group);
  }

  // Same directories behind the same addresses; the order, and with it the ids, stays the first
  // one.
  static bool SameMembers(const catalog::Group& group, const metalog::RegisterGroup& command) {
    std::set<std::pair<std::string_view, std::string_view>> registered, given;
    for (const catalog::Member& m : group.members()) registered.emplace(m.address(), m.uuid());
    for (const catalog::Member& m : command.members()) given.emplace(m.address(), m.uuid());
    return registered == given;
  }

  absl::Status DecideBirth(const catalog::BirthCertificate& birth) {
    catalog::Group* group = MutableGroup(state_, birth.gid());
    if (group == nullptr) return NoSuchGroup(state_->catalog(), birth.gid());
    if (group->state() != catalog::Group::REGISTERED) return Ok();  // the first certificate stands
    const catalog::Catalog& catalog = state_->catalog();
    KDB_RETURN_IF_ERROR(CheckMayAddGroup(catalog));
    bool same_seed = std::equal(birth.hash_seed().begin(), birth.hash_seed().end(),
                                catalog.hash_seed().begin(), catalog.hash_seed().end());
    if (birth.cluster_id() != catalog.cluster_id() || !same_seed) {
      return absl::InvalidArgumentError("the birth certificate belongs to another cluster");
    }
    metalog::RegisterGroup members;
    members.set_gid(birth.gid());
    members.mutable_members()->CopyFrom(birth.members());
    KDB_RETURN_IF_ERROR(CheckMembers(members));
    KDB_RETURN_IF_ERROR(CheckSameServers(*group, members));
    if (!SameMembers(*group, members)) {
      return absl::UnavailableError(fmt::format(
          "a directory of group {} has just been replaced: retry the call", birth.gid()));
    }
    group->set_state(catalog::Group::BORN);
    group->mutable_members()->CopyFrom(birth.members());
    auto* births = state_->mutable_births();
    *births->Add() = birth;
    std::sort(births->begin(), births->end(),
              [](const auto& a, const auto& b) { return a.gid() < b.gid(); });
    return Changed();
  }

  absl::Status MarkJoined(uint64_t gid) {
    catalog::Group* group = MutableGroup(state_, gid);
    if (group == nullptr) return NoSuchGroup(state_->catalog(), gid);
    if (group->state() == catalog::Group::REGISTERED) {
      return absl::FailedPreconditionError(fmt::format("group {} is not born", gid));
    }
    if (group->state() != catalog::Group::BORN) return Ok();
    group->set_state(catalog::Group::JOINED);
    return Changed();
  }

  absl::Status RaiseLevel(uint32_t level) {
    catalog::Catalog* catalog = state_->mutable_catalog();
    if (level <= LevelOf(*catalog)) return Ok();
    if (!has_moves()) catalog->mutable_retired()->Swap(state_->mutable_retired());
    catalog->set_apply_level(level);
    return Changed();
  }

  absl::Status Leave(const metalog::Leave& command) {
    const uint64_t gid = command.gid();
    if (IsRetired(gid)) return Ok();
    const catalog::Group* group = FindGroup(*state_, gid);
    if (command.if_leaving() && (group == nullptr || group->state() != catalog::Group::LEAVING)) {
      return Ok();
    }
    if (group == nullptr) return RetireUnknown(gid);
    KDB_RETURN_IF_ERROR(CheckMayLeave(*state_, gid));
    if (has_moves() || group->state() != catalog::Group::REGISTERED) Retire(gid);
    const auto erase = [](auto* list, auto unwanted) {
      list->erase(std::remove_if(list->begin(), list->end(), unwanted), list->end());
    };
    const auto of_group = [gid](const auto& entry) { return entry.gid() == gid; };
    erase(state_->mutable_births(), of_group);
    erase(state_->mutable_catalog()->mutable_groups(), of_group);
    erase(state_->mutable_catalog()->mutable_wanted(), [gid](uint64_t id) { return id == gid; });
    return Changed();
  }

  // The operator deletes the volumes of a group that never joined only once its id is retired.
  absl::Status RetireUnknown(uint64_t gid) {
    if (!has_moves() || gid == 0 || retired()->size() >= kMaxRetired) {
      return NoSuchGroup(state_->catalog(), gid);
    }
    Retire(gid);
    return Changed();
  }

  bool has_moves() const { return LevelOf(state_->catalog()) >= kMovesLevel; }
  google::protobuf::RepeatedField<uint64_t>* retired() const {
    return has_moves() ? state_->mutable_catalog()->mutable_retired() : state_->mutable_retired();
  }
  bool IsRetired(uint64_t gid) const {
    return std::binary_search(retired()->begin(), retired()->end(), gid);
  }
  void Retire(uint64_t gid) {
    retired()->Add(gid);
    std::sort(retired()->begin(), retired()->end());
  }

  absl::Status Assign(const metalog::AssignSlots& command) {
    KDB_RETURN_IF_ERROR(CheckJoined(state_->catalog(), command.gid()));
    KDB_RETURN_IF_ERROR(CheckNotLeaving(*FindGroup(*state_, command.gid())));
    KDB_RETURN_IF_ERROR(CheckSlots(command.slots()));
    const shard::SlotGroups owners = AssignedGroups(*state_);
    std::set<uint32_t> added;
    for (uint32_t slot : command.slots()) {
      if (owners[slot] == command.gid()) continue;
      if (owners[slot] != 0) {
        return absl::FailedPreconditionError(
            fmt::format("slot {} already belongs to group {}", slot, owners[slot]));
      }
      added.insert(slot);
    }
    if (added.empty()) return Ok();
    KDB_RETURN_IF_ERROR(CheckMayAssignSlots(state_->catalog()));
    metalog::Assignment* assignment = state_->add_assignments();
    assignment->set_index(index_);
    assignment->set_gid(command.gid());
    assignment->set_epoch(kFirstEpoch);
    assignment->mutable_slots()->Assign(added.begin(), added.end());
    return Ok();
  }

  // Proxies hear of an owner only now: a group refuses what comes before, and of two commands of a
  // client that it met on the way the later one could be executed first.
  absl::Status SlotsOwned(const metalog::SlotsOwned& command) {
    auto* assignments = state_->mutable_assignments();
    auto it = std::find_if(assignments->begin(), assignments->end(), [&](const auto& a) {
      return a.index() == command.assignment() && a.gid() == command.gid();
    });
    if (it == assignments->end()) return Ok();
    Owners owners = OwnersOf(state_->catalog());
    for (uint32_t slot : it->slots()) owners[slot] = {.gid = it->gid(), .epoch = it->epoch()};
    assignments->erase(it);
    SetOwners(owners, state_->mutable_catalog());
    return Changed();
  }

  absl::Status ReportLeader(const metalog::ReportLeader& command) {
    catalog::Group* group = MutableGroup(state_, command.gid());
    if (group == nullptr) return NoSuchGroup(state_->catalog(), command.gid());
    KDB_RETURN_IF_ERROR(CheckBorn(state_->catalog(), command.gid()));
    KDB_RETURN_IF_ERROR(CheckMember(*group, command.leader()));
    if (command.term() <= group->leader_term()) return Ok();
    group->set_leader(command.leader());
    group->set_leader_term(command.term());
    return Changed();
  }

  // The group's own log says who its members are: nothing here may contradict it.
  absl::Status ReportMembers(const metalog::ReportMembers& command) {
    catalog::Group* group = MutableGroup(state_, command.gid());
    if (group == nullptr) return NoSuchGroup(state_->catalog(), command.gid());
    if (group->state() == catalog::Group::REGISTERED) {
      return absl::FailedPreconditionError(fmt::format("group {} is not born", command.gid()));
    }
    KDB_RETURN_IF_ERROR(CheckNotAbandoned(state_->catalog(), command.gid()));
    if (command.members().empty()) {
      return absl::InvalidArgumentError(fmt::format("group {} without members", command.gid()));
    }
    if (command.index() <= group->members_index()) return Ok();
    group->set_members_index(command.index());
    group->mutable_members()->CopyFrom(command.members());
    DropCordons(group);
    return Changed();
  }

  catalog::Group* Insert(uint64_t gid) {
    auto* groups = state_->mutable_catalog()->mutable_groups();
    groups->Add()->set_gid(gid);
    std::sort(groups->begin(), groups->end(),
              [](const auto& a, const auto& b) { return a.gid() < b.gid(); });
    return MutableGroup(state_, gid);
  }

  static absl::Status Ok() { return absl::OkStatus(); }
  absl::Status Changed() {
    catalog_changed_ = true;
    return absl::OkStatus();
  }
  absl::Status Changed(const absl::StatusOr<bool>& changed) {
    return changed.value_or(false) ? Changed() : changed.status();
  }

  const uint64_t index_;
  metalog::State* const state_;
  bool catalog_changed_ = false;
};

}  // namespace

metalog::State InitialState(const catalog::BirthCertificate& birth) {
  metalog::State state;
  catalog::Catalog* catalog = state.mutable_catalog();
  catalog->set_cluster_id(birth.cluster_id());
  catalog->mutable_hash_seed()->CopyFrom(birth.hash_seed());
  catalog->set_version(SucceedsLostGroup(birth) ? 0 : kBirthVersion);
  catalog->mutable_meta()->set_state(catalog::Group::JOINED);
  for (const catalog::Member& member : birth.members()) {
    // A later member's certificate names that one, too: the log says when it came.
    if (member.role() == catalog::Member::VOTER) *catalog->mutable_meta()->add_members() = member;
  }
  return state;
}

void SetVersion(uint64_t index, metalog::State* state) {
  if (AwaitsRecovery(*state)) return;
  state->mutable_catalog()->set_version(state->index_base() + index);
}

metalog::Result ApplyCommand(const metalog::Command& command, uint64_t index,
                             metalog::State* state) {
  Rules rules(state->index_base() + index, state);
  absl::Status status = rules.Execute(command);
  if (rules.catalog_changed()) SetVersion(index, state);
  metalog::Result result;
  result.set_code(static_cast<int32_t>(status.code()));
  result.set_message(std::string(status.message()));
  result.set_version(state->catalog().version());
  return result;
}

// Not the newest level: members of an earlier release apply what they know.
uint32_t LevelOf(const metalog::Command& command) {
  // `recover` needs no such level: a catalog with backups is finalized, so its raise comes first.
  if (command.has_note_backup()) return kBackupNoteLevel;
  if (command.has_role()) return kRoleLevel;
  if (command.has_set_balance() || command.has_start_balance_move() ||
      !command.set_groups().goal().empty() || command.recover().catalog().has_balance()) {
    return kBalanceLevel;
  }
  if (command.has_remember_commands() || command.has_forget_commands()) return kRememberLevel;
  const catalog::Catalog& recovered = command.recover().catalog();
  const bool rescues =
      command.has_rescue() || !recovered.abandoned().empty() ||
      std::ranges::count(recovered.groups(), catalog::Group::ABANDONED, &catalog::Group::state) > 0;
  if (rescues) return kRescueLevel;
  if (command.has_change_users()) return kUsersLevel;
  if (command.has_recover()) return kRecoveryLevel;
  const bool moves = command.has_plan_moves() || command.has_cancel_move() ||
                     command.has_slots_moved() || command.has_set_groups() ||
                     command.leave().if_leaving();
  return moves ? kMovesLevel : kBirthLevel;
}

uint32_t LevelOf(const catalog::Catalog& catalog) {
  return std::max(kBirthLevel, catalog.apply_level());
}

const catalog::Group* FindGroup(const metalog::State& state, uint64_t gid) {
  for (const catalog::Group& group : state.catalog().groups()) {
    if (group.gid() == gid) return &group;
  }
  return nullptr;
}

const catalog::BirthCertificate* FindBirth(const metalog::State& state, uint64_t gid) {
  for (const catalog::BirthCertificate& birth : state.births()) {
    if (birth.gid() == gid) return &birth;
  }
  return nullptr;
}

std::string AddressOf(const catalog::Group& group, uint64_t member) {
  for (const catalog::Member& m : group.members()) {
    if (m.id() == member) return m.address();
  }
  return "";
}

std::vector<std::string> AddressesOf(const catalog::Group& group) {
  std::vector<std::string> addresses;
  for (const catalog::Member& m : group.members()) addresses.push_back(m.address());
  return addresses;
}

std::vector<std::string> LeaderFirst(const catalog::Group& group, uint64_t leader) {
  std::vector<std::string> addresses = AddressesOf(group);
  addresses.insert(addresses.begin(), AddressOf(group, leader));
  return addresses;
}

absl::Status OtherServers(const catalog::Group& group) {
  return absl::FailedPreconditionError(
      fmt::format("group {} is registered with other servers: {}; use these, or use another id",
                  group.gid(), fmt::join(AddressesOf(group), ",")));
}

}  // namespace kdb::meta
