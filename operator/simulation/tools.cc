#include "operator/simulation/tools.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "operator/tasks/roster.h"
#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/rescue/survivors.h"
#include "pkg/shard/rescues.h"

namespace kdb::simulation {
namespace {

using Words = std::vector<std::string>;

Words ListOf(const std::string& text) { return absl::StrSplit(text, ',', absl::SkipEmpty()); }

struct RescueRequest {
  tasks::Gids lost;
  std::map<uint64_t, Words> targets;
  std::map<uint64_t, int64_t> whole_until_ms;
  std::map<uint64_t, std::pair<uint64_t, uint64_t>> log_until;  // term and index
  bool accept_empty = false;
  bool choose_again = false;
  bool has_store = false;
};

RescueRequest ParseRescue(const kube::Json& container) {
  RescueRequest request;
  for (const kube::Json& argument : container["args"]) {
    const Words parts = absl::StrSplit(argument.get<std::string>(), '=');
    if (parts[0] == "--to") request.targets[std::stoull(parts[1])] = ListOf(parts[2]);
    request.accept_empty |= parts[0] == "--empty";
    request.choose_again |= parts[0] == "--choose-again";
  }
  for (const std::string& gid : ListOf(container["args"][2])) request.lost.insert(std::stoull(gid));
  for (const kube::Json& variable : container["env"]) {
    request.has_store |= variable["name"] == "KDB_STORE";
    if (variable["name"] != "KDB_WHOLE_UNTIL") continue;
    for (const std::string& item : ListOf(variable["value"])) {
      const std::string until = item.substr(item.find('=') + 1);
      if (const size_t slash = until.find('/'); slash != std::string::npos) {
        request.log_until[std::stoull(item)] = {std::stoull(until),
                                                std::stoull(until.substr(slash + 1))};
        continue;
      }
      absl::Time time;
      KDB_CHECK(absl::ParseTime(absl::RFC3339_full, until, &time, nullptr));
      request.whole_until_ms[std::stoull(item)] = absl::ToUnixMillis(time);
    }
  }
  return request;
}

std::vector<rescue::Answer> Survivors(const Servers& servers, uint64_t gid) {
  std::vector<rescue::Answer> answers;
  for (const catalog::Member& member : servers.Find(gid)->members()) {
    if (servers.Runs(member))
      answers.push_back({member.address(), *servers.Inspect(member.address())});
  }
  return answers;
}

catalog::Copy BestCopy(const Servers& servers, uint64_t gid, bool has_store) {
  catalog::Copy stored;
  if (has_store && servers.stored.contains(gid)) {
    const Volume& backup = servers.stored.at(gid);
    stored.set_kind(catalog::Copy::STORE);
    stored.set_term(backup.term);
    stored.set_index(static_cast<uint64_t>(backup.whole_until_ms / 10));
    stored.set_time_ms(rescue::SafeTime(backup.whole_until_ms));
  }
  return rescue::BestCopy(Survivors(servers, gid), stored);
}

catalog::LostGroup& Abandon(Servers& servers, uint64_t gid) {
  catalog::Rescue& rescue = *servers.catalog.mutable_rescue();
  const auto known = std::ranges::find(*rescue.mutable_groups(), gid, &catalog::LostGroup::gid);
  if (known != rescue.mutable_groups()->end()) return *known;
  servers.Find(gid)->set_state(catalog::Group::ABANDONED);
  servers.catalog.add_abandoned(gid);
  std::ranges::sort(*servers.catalog.mutable_abandoned());
  catalog::LostGroup& lost = *rescue.add_groups();
  lost.set_gid(gid);
  return lost;
}

bool IsAccepted(const RescueRequest& request, uint64_t gid, const catalog::Copy& copy) {
  if (request.log_until.contains(gid)) {
    return std::pair(copy.term(), copy.index()) >= request.log_until.at(gid);
  }
  return !request.whole_until_ms.contains(gid) || copy.time_ms() >= request.whole_until_ms.at(gid);
}

absl::StatusOr<catalog::Copy> ChooseCopy(const Servers& servers, const RescueRequest& request,
                                         uint64_t gid) {
  if (servers.Find(gid) == nullptr) return absl::NotFoundError("there is no such group");
  if (servers.HasLeader(gid)) return absl::FailedPreconditionError("It needs no rescue");
  const catalog::Copy best = BestCopy(servers, gid, request.has_store);
  const catalog::LostGroup* chosen = shard::FindLost(servers.catalog.rescue(), gid);
  if (chosen != nullptr && !request.choose_again && best.time_ms() < chosen->copy().time_ms()) {
    return absl::FailedPreconditionError("the chosen copy is gone; --choose-again takes another");
  }
  const bool chooses = chosen == nullptr || !chosen->has_copy() || request.choose_again;
  if (chooses && !IsAccepted(request, gid, best)) {
    return absl::FailedPreconditionError("the best copy is older than --whole-until");
  }
  if (best.kind() == catalog::Copy::NONE && servers.moves.SlotsOf(gid) > 0 &&
      !request.accept_empty) {
    return absl::FailedPreconditionError("no copy has the slots. --empty gives up their keys");
  }
  return best;
}

void FinishRescue(Servers& servers, int64_t now_ms) {
  catalog::Catalog& catalog = servers.catalog;
  catalog::Rescue& report = *catalog.add_rescues();
  report = catalog.rescue();
  report.set_move(1);
  report.set_ended_ms(now_ms);
  catalog.clear_rescue();
  for (const catalog::LostGroup& lost : report.groups()) {
    std::vector<uint32_t> slots;
    for (const catalog::SlotRange& range : catalog.slots()) {
      if (range.gid() != lost.gid()) continue;
      for (uint32_t slot = range.first(); slot <= range.last(); ++slot) slots.push_back(slot);
    }
    servers.moves.Give(lost.to(), slots);
    KDB_CHECK(servers.moves.Leave(lost.gid()).ok());
    std::ranges::replace(*catalog.mutable_wanted(), lost.gid(), lost.to());
  }
  const tasks::Gids wanted(catalog.wanted().begin(), catalog.wanted().end());
  catalog.mutable_wanted()->Assign(wanted.begin(), wanted.end());
  catalog.clear_moves();
  catalog.set_plan_due(!wanted.empty());
}

// The first step abandons the groups, and the second one fills their successors.
absl::StatusOr<bool> Rescue(Servers& servers, const RescueRequest& request, int64_t now_ms) {
  if (!servers.HasLeader(0)) return absl::UnavailableError("meta has no leader");
  const auto retired = [&](uint64_t gid) { return servers.moves.IsRetired(gid); };
  if (std::ranges::all_of(request.lost, retired)) return true;
  std::map<uint64_t, catalog::Copy> copies;
  for (const uint64_t gid : request.lost) {
    KDB_ASSIGN_OR_RETURN(copies[gid], ChooseCopy(servers, request, gid));
  }
  for (const auto& [gid, addresses] : request.targets) {
    KDB_RETURN_IF_ERROR(servers.Found(gid, addresses));
  }
  bool begun = true;
  std::ptrdiff_t next = 0;
  for (const auto& [gid, copy] : copies) {
    catalog::LostGroup& lost = Abandon(servers, gid);
    begun &= lost.to() != 0;
    if (!request.targets.contains(lost.to())) {
      lost.set_to(std::next(request.targets.begin(), next++ % std::ssize(request.targets))->first);
    }
    *lost.mutable_copy() = copy;
  }
  if (!begun) return false;
  for (const auto& [gid, addresses] : request.targets) {
    if (!servers.HasLeader(gid)) return absl::UnavailableError("the new group has no leader");
  }
  FinishRescue(servers, now_ms);
  return true;
}

absl::StatusOr<bool> BackUp(Servers& servers) {
  if (!servers.MetaAnswers() || !servers.AllSlotsAreServed()) {
    return absl::UnavailableError("a group has no leader");
  }
  for (const uint64_t gid : tasks::SlotOwners(servers.catalog)) {
    const Leadership& group = servers.groups.at(gid);
    servers.stored[gid] = {.gid = gid, .term = group.term, .whole_until_ms = group.written_ms};
  }
  return true;
}

}  // namespace

absl::StatusOr<bool> RunBackupStep(Servers& servers, const kube::Json& container, int64_t now_ms) {
  return container["args"][0] == "rescue" ? Rescue(servers, ParseRescue(container), now_ms)
                                          : BackUp(servers);
}

absl::Status RecoverMeta(Servers& servers, const std::vector<std::string>& words) {
  const auto list_after = [&](const char* flag) {
    const auto found = std::ranges::find(words, flag);
    return found == words.end() ? Words() : ListOf(*std::next(found));
  };
  if (!servers.ShardAnswers()) return absl::UnavailableError("no kv server has a catalog");
  KDB_RETURN_IF_ERROR(servers.Found(0, list_after("--meta")));
  for (const std::string& gid : list_after("--lost")) Abandon(servers, std::stoull(gid));
  return absl::OkStatus();
}

}  // namespace kdb::simulation
