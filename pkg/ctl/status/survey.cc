#include "pkg/ctl/status/survey.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/clock.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/limits_client.h"
#include "pkg/shard/database.h"
#include "pkg/shard/database_limit.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/group_name.h"

namespace kdb::ctl {
namespace {

constexpr std::chrono::milliseconds kMemberTimeout{2000};

// A member that gets no entries has applied all of its own log, so that log says too little.
void FillLags(std::vector<MemberRow>& rows) {
  std::map<uint64_t, uint64_t> committed;  // by gid
  for (const MemberRow& row : rows) {
    if (!row.status || row.status->role() != "leader") continue;
    committed[row.gid] = std::max(committed[row.gid], row.status->commit());
  }
  for (MemberRow& row : rows) {
    if (!row.status) continue;
    const uint64_t goal = std::max(row.status->last_index(), committed[row.gid]);
    row.lag = goal - std::min(goal, row.status->applied());
  }
}

void FillLeadersViews(std::vector<MemberRow>& rows) {
  std::map<std::pair<uint64_t, uint64_t>, shardpb::MemberStatus> seen;  // by gid and id
  for (const MemberRow& row : rows) {
    if (!row.status) continue;
    for (const auto& member : row.status->progress()) seen[{row.gid, member.id()}] = member;
  }
  for (MemberRow& row : rows) row.seen = seen[{row.gid, row.id}];
}

// Returns the upgrade step for a member whose release is below the floor.
absl::Status CheckMembersRelease(const MemberRow& row) {
  const uint32_t known = row.status->known_apply_level();  // 0: it does not tell
  return known == 0 ? absl::OkStatus() : shard::CheckRelease("it", row.gid, known);
}

// A member below the floor takes each member that refuses its hello for a second process.
void FillSecondRuns(std::vector<MemberRow>& rows) {
  std::map<std::pair<uint64_t, uint64_t>, std::set<std::string>> hosts;  // by gid and id
  for (const MemberRow& row : rows) {
    if (!row.status || !CheckMembersRelease(row).ok()) continue;
    for (const auto& run : row.status->second_runs())
      hosts[{row.gid, run.first}].insert(run.second);
  }
  for (MemberRow& row : rows) row.second_runs = hosts[{row.gid, row.id}];
}

void SurveyMembers(ClusterSurvey& survey, const tls::Policy& tls) {
  const auto began = std::chrono::steady_clock::now();
  survey.members = AskMembers(survey.catalog, tls);
  survey.span =
      std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - began);
}

// Calls by the returned catalog cannot wait for a silent follower.
catalog::Catalog WithLeadersOnly(const ClusterSurvey& survey) {
  catalog::Catalog catalog = survey.catalog;
  for (catalog::Group& group : *catalog.mutable_groups()) {
    const MemberRow* leader = survey.LeaderOf(group.gid());
    if (leader == nullptr) continue;
    group.clear_members();
    group.add_members()->set_id(leader->id);
    group.mutable_members(0)->set_address(leader->address);
  }
  return catalog;
}

// Database 0 has no quota here, or the slot is locked or migrating. FindOutages learns of lasting
// locks and migrations from the members.
bool SaysNothingOfQuota(const absl::Status& status) {
  return absl::IsInvalidArgument(status) || absl::IsUnavailable(status);
}

void SurveyQuotas(ClusterSurvey& survey, const tls::Policy& tls) {
  const catalog::Catalog catalog = WithLeadersOnly(survey);
  const shard::SlotGroups owners = shard::LayoutOf(catalog.slots());
  rpc::LimitsClient limits(tls);
  // Database 0 has a quota only in a standalone.
  for (uint8_t number = catalog.groups_size() == 1 ? 0 : 1; number <= shard::kLastDatabase;
       ++number) {
    const uint64_t gid = owners[shard::SlotOfDatabase(number)];
    if (gid == 0 || survey.LeaderOf(gid) == nullptr || survey.quota_errors.contains(gid)) continue;
    const absl::StatusOr<limitspb::Database> database = limits.Get(catalog, number, kMemberTimeout);
    if (database.ok()) {
      if (database->full()) survey.full_databases.push_back(*database);
    } else if (!SaysNothingOfQuota(database.status())) {
      survey.quota_errors[gid] = database.status();
    }
  }
}

}  // namespace

const MemberRow* ClusterSurvey::LeaderOf(uint64_t gid) const {
  const MemberRow* leader = nullptr;
  for (const MemberRow& row : members) {
    if (row.gid != gid || !row.status || row.status->role() != "leader") continue;
    if (leader == nullptr || row.status->term() > leader->status->term()) leader = &row;
  }
  return leader;
}

bool ClusterSurvey::IsLed(uint64_t gid) const {
  return std::ranges::any_of(members, [gid](const MemberRow& row) {
    return row.gid == gid && row.status.has_value() && row.status->leader() != 0;
  });
}

std::vector<MemberRow> AskMembers(const catalog::Catalog& catalog, const tls::Policy& tls) {
  std::vector<MemberRow> rows;
  std::vector<std::string> addresses;
  auto add = [&](const catalog::Group& group) {
    const auto& cordons = group.cordons();
    for (const catalog::Member& m : group.members()) {
      const bool cordoned = std::any_of(cordons.begin(), cordons.end(),
                                        [&](const auto& c) { return c.member() == m.id(); });
      rows.push_back({group.gid(), m.id(), m.address(), m.uuid(), cordoned});
      rows.back().learner = m.role() == catalog::Member::LEARNER;
      addresses.push_back(m.address());
    }
  };
  add(catalog.meta());
  for (const catalog::Group& group : catalog.groups()) add(group);
  auto replies = rpc::AdminClient(tls).Status(addresses, kMemberTimeout);
  for (size_t i = 0; i < rows.size(); ++i) {
    if (!replies[i].ok()) {
      rows[i].silence = std::string(replies[i].status().message());
      continue;
    }
    // A dead member's replacement may answer at the same address.
    if (replies[i]->uuid() != rows[i].uuid) {
      rows[i].trouble = "a server with another data directory answers at this address";
      continue;
    }
    // Two calls may have promised it to two groups.
    if (replies[i]->member_id() != 0 &&
        (replies[i]->gid() != rows[i].gid || replies[i]->member_id() != rows[i].id)) {
      rows[i].trouble = fmt::format("the server there is member {} of {}", replies[i]->member_id(),
                                    shard::GroupName(replies[i]->gid()));
      continue;
    }
    rows[i].trouble = replies[i]->trouble();
    rows[i].status = *std::move(replies[i]);
  }
  FillLags(rows);
  FillSecondRuns(rows);
  for (MemberRow& row : rows) {
    if (row.status && row.trouble.empty()) {
      row.trouble = std::string(CheckMembersRelease(row).message());
    }
  }
  FillLeadersViews(rows);
  return rows;
}

ClusterSurvey SurveyCluster(const catalog::Catalog& catalog, const tls::Policy& tls,
                            rpc::MetaClient* meta) {
  ClusterSurvey survey{.catalog = catalog};
  SurveyMembers(survey, tls);
  if (survey.LeaderOf(0) == nullptr) {
    survey.meta = absl::UnavailableError("no leader of meta answers");
  } else if (meta != nullptr) {
    survey.meta = meta->ListMoves(kMemberTimeout);
  }
  if (survey.meta.ok() && survey.meta->catalog().version() > catalog.version()) {
    survey.catalog = survey.meta->catalog();
    SurveyMembers(survey, tls);
  }
  const MemberRow* leader = survey.LeaderOf(0);
  if (leader != nullptr && leader->status) survey.now_ms = leader->status->wall_time_ms();
  if (survey.now_ms <= 0) survey.now_ms = SystemClock().WallMillis();
  SurveyQuotas(survey, tls);
  return survey;
}

}  // namespace kdb::ctl
