#include "pkg/ctl/recover/recovery_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <vector>

#include "pkg/shard/slot.h"

namespace kdb::ctl {
namespace {

std::vector<std::string> AddressesIn(
    const google::protobuf::RepeatedPtrField<catalog::Member>& members) {
  std::vector<std::string> addresses;
  for (const catalog::Member& member : members) addresses.push_back(member.address());
  return addresses;
}

// Group 0 has the slots without an owner.
std::map<uint64_t, std::vector<shard::Slot>> RecoveredSlots(const catalog::Catalog& catalog) {
  std::vector<uint64_t> owners(shard::kSlots);
  for (const catalog::SlotRange& range : catalog.slots()) {
    std::fill(owners.begin() + range.first(), owners.begin() + range.last() + 1, range.gid());
  }
  std::map<uint64_t, std::vector<shard::Slot>> slots;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) slots[owners[slot]].push_back(slot);
  return slots;
}

std::vector<std::string> RecoveryNotes(const catalog::Catalog& catalog,
                                       const catalog::BirthCertificate& birth,
                                       const FactsByGroup& groups,
                                       const std::map<uint64_t, std::set<std::string>>& answered) {
  std::vector<std::string> notes;
  if (catalog.has_demotion()) {
    notes.emplace_back(
        "the cluster stays demoted. If no other cluster has taken over, kdbctl demote --undo "
        "reopens it");
  }
  for (const catalog::Move& move : catalog.moves()) {
    notes.push_back(fmt::format(
        "slot migration {} from group {} to group {} is cancelled with {} slots left; {}",
        move.index(), move.from(), move.to(), move.slots_size(),
        catalog.plan_due() ? "the rebalance then continues" : "repeat it afterwards"));
  }
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::REGISTERED) continue;
    if (group.state() == catalog::Group::ABANDONED) {
      notes.push_back(
          fmt::format("group {} is abandoned for good, even if its members come back. A "
                      "quorum-loss recovery must follow, and may lose the group's last writes",
                      group.gid()));
      continue;
    }
    if (!groups.contains(group.gid())) {
      notes.push_back(
          fmt::format("group {} has no leader; its catalog entry stays unchanged", group.gid()));
      continue;
    }
    const auto heard = answered.find(group.gid());
    for (const std::string& address : AddressesIn(group.members())) {
      if (heard != answered.end() && heard->second.contains(address)) continue;
      notes.push_back(
          fmt::format("the server of group {} at {} does not answer; it may have a newer catalog",
                      group.gid(), address));
    }
  }
  const std::vector<std::string> before = AddressesIn(catalog.meta().members());
  const std::vector<std::string> after = AddressesIn(birth.members());
  if (std::ranges::find_first_of(before, after) == before.end()) {
    notes.emplace_back(
        "meta has none of its old addresses: kv servers and proxies find it only if their --meta "
        "leads to it");
  }
  return notes;
}

}  // namespace

std::string DescribeRecovery(const recoverypb::RecoverRequest& plan,
                             const catalog::BirthCertificate& birth, const FactsByGroup& groups,
                             const std::map<uint64_t, std::set<std::string>>& answered,
                             Output output) {
  const catalog::Catalog& catalog = plan.catalog();
  auto slots = RecoveredSlots(catalog);
  std::vector<std::string> notes = RecoveryNotes(catalog, birth, groups, answered);
  if (!slots[0].empty()) notes.push_back("slots without an owner: " + shard::FormatSlots(slots[0]));
  nlohmann::json json{{"cluster", catalog.cluster_id()},
                      {"catalog_version", catalog.version()},
                      {"index_base", plan.index_base()},
                      {"meta", AddressesIn(birth.members())},
                      {"groups", nlohmann::json::array()},
                      {"users", catalog.users_size()},
                      {"notes", notes}};
  std::string text =
      fmt::format("cluster {}, from catalog version {}; new versions start above {}\nmeta: {}\n",
                  catalog.cluster_id(), catalog.version(), plan.index_base(),
                  fmt::join(AddressesIn(birth.members()), ","));
  for (const catalog::Group& group : catalog.groups()) {
    const std::vector<std::string> members = AddressesIn(group.members());
    const std::string owned = shard::FormatSlots(slots[group.gid()]);
    json["groups"].push_back({{"gid", group.gid()},
                              {"members", members},
                              {"slots", owned},
                              {"abandoned", group.state() == catalog::Group::ABANDONED}});
    text += fmt::format("group {}: {}; {}\n", group.gid(), fmt::join(members, ","),
                        owned.empty() ? "no slots" : "slots " + owned);
  }
  text += fmt::format("users: {}\n", catalog.users_size());
  for (const std::string& note : notes) text += fmt::format("note: {}\n", note);
  return output == Output::kText ? text : json.dump() + "\n";
}

}  // namespace kdb::ctl
