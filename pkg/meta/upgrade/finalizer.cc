#include "pkg/meta/upgrade/finalizer.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/group_name.h"

namespace kdb::meta {
namespace {

using metapb::UpgradeStatus;

constexpr std::pair<UpgradeStatus::State, const char*> kWaitLabels[] = {
    {UpgradeStatus::CHECKING, "checking"},
    {UpgradeStatus::OLD_SERVER, "old_server"},
    {UpgradeStatus::SERVER_DOWN, "server_down"},
    {UpgradeStatus::OLD_PROXY, "old_proxy"},
    {UpgradeStatus::DELAY, "delay"},
    {UpgradeStatus::MANUAL, "manual"}};

UpgradeStatus UpgradeStatusOf(UpgradeStatus::State state, std::string text) {
  UpgradeStatus status;
  status.set_state(state);
  status.set_text(std::move(text));
  status.set_target_level(shard::kFinalized.meta);
  return status;
}

UpgradeStatus NotHeardYet() {
  return UpgradeStatusOf(UpgradeStatus::CHECKING,
                         "meta's leader has not heard from all servers and proxies yet");
}

struct SurveyedMember {
  uint64_t gid = 0;
  const catalog::Member* member = nullptr;
};

// Groups that were never created, or never serve again, do not count.
std::vector<SurveyedMember> MembersToSurvey(const catalog::Catalog& catalog) {
  std::vector<SurveyedMember> members;
  for (const catalog::Member& member : catalog.meta().members()) members.push_back({0, &member});
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::REGISTERED || group.state() == catalog::Group::ABANDONED) {
      continue;
    }
    for (const catalog::Member& member : group.members()) members.push_back({group.gid(), &member});
  }
  return members;
}

std::optional<UpgradeStatus> ObstacleAt(const SurveyedMember& asked,
                                        const absl::StatusOr<shardpb::StatusReply>& reply,
                                        const shard::FeatureVersions& release) {
  const auto obstacle = [&asked](UpgradeStatus::State state, std::string_view what) {
    return UpgradeStatusOf(state,
                           fmt::format("member {} of {} ({}) {}", asked.member->id(),
                                       shard::GroupName(asked.gid), asked.member->address(), what));
  };
  if (!reply.ok()) return obstacle(UpgradeStatus::SERVER_DOWN, "does not answer");
  if (reply->uuid() != asked.member->uuid()) {
    return obstacle(UpgradeStatus::SERVER_DOWN, "is down: another data directory answers there");
  }
  if (reply->role() == "quarantined") return obstacle(UpgradeStatus::SERVER_DOWN, "is quarantined");
  if (reply->role() == "passive") return obstacle(UpgradeStatus::SERVER_DOWN, "has not started");
  if (reply->role() == "abandoned") return obstacle(UpgradeStatus::SERVER_DOWN, "is fenced");
  if (shard::Supports(asked.gid, reply->known_apply_level(), release)) return std::nullopt;
  return obstacle(UpgradeStatus::OLD_SERVER, "runs an older release");
}

UpgradeStatus FinalizedStatus(const std::vector<metapb::GroupUsage>& groups) {
  for (const metapb::GroupUsage& group : groups) {
    if (group.apply_level() >= shard::kFinalized.groups) continue;
    return UpgradeStatusOf(UpgradeStatus::FINALIZED,
                           fmt::format("group {} has not reached feature version {} yet: all its "
                                       "members must be up and run this release",
                                       group.gid(), shard::kFinalized.groups));
  }
  return UpgradeStatusOf(UpgradeStatus::FINALIZED, "");
}

}  // namespace

absl::Status CheckMayJoin(rpc::AdminCalls& admin, const catalog::Catalog& catalog, uint64_t gid,
                          const std::vector<std::string>& addresses) {
  constexpr std::chrono::milliseconds kTimeout{500};
  const shard::FeatureVersions needed = shard::ReleaseAtMeta(catalog.apply_level());
  const auto replies = admin.Status(addresses, kTimeout);
  for (size_t i = 0; i < addresses.size(); ++i) {
    if (!replies[i].ok() || replies[i]->version().empty()) continue;
    if (shard::Supports(gid, replies[i]->known_apply_level(), needed)) continue;
    return absl::FailedPreconditionError(fmt::format(
        "{} runs release {}, and a member of {} needs {} or later: upgrade that server first",
        addresses[i], replies[i]->version(), shard::GroupName(gid), needed.release));
  }
  return absl::OkStatus();
}

Finalizer::Finalizer(const FinalizerOptions& options, ProxyReports& proxies, rpc::AdminCalls& admin,
                     const Clock& clock, obs::Logger logger, obs::Registry& metrics)
    : options_(options),
      proxies_(proxies),
      admin_(admin),
      clock_(clock),
      logger_(std::move(logger)),
      rollback_possible_(metrics.AddGauge("kdb_meta_upgrade_rollback_possible",
                                          "1 until the upgrade to this release is finalized")),
      obstacle_(NotHeardYet()) {
  for (const auto& [state, label] : kWaitLabels) {
    waiting_[state] = &metrics.AddGauge(
        "kdb_meta_upgrade_waiting",
        "1 for the reason that keeps the upgrade from being finalized; 0 unless this server leads",
        {{"reason", label}});
  }
}

void Finalizer::StartOver() {
  MutexLock lock(mu_);
  next_survey_ = {};
  ready_since_.reset();
  obstacle_ = NotHeardYet();
}

bool Finalizer::IsSurveyDue(const catalog::Catalog& catalog) const {
  MutexLock lock(mu_);
  return !shard::IsFinalized(catalog.apply_level()) && clock_.Now() >= next_survey_;
}

Finalizer::Survey Finalizer::AskMembers(const catalog::Catalog& catalog,
                                        const shard::FeatureVersions& release) {
  const std::vector<SurveyedMember> members = MembersToSurvey(catalog);
  std::vector<std::string> addresses;
  addresses.reserve(members.size());
  for (const SurveyedMember& asked : members) addresses.push_back(asked.member->address());
  const auto replies = admin_.Status(addresses, kAnswerWithin);
  Survey survey;
  survey.wait_ms = options_.after_ms();
  int obstacles = 0;
  for (size_t i = 0; i < members.size(); ++i) {
    if (!replies[i].ok() && KDB_MUTANT(finalize_despite_silent_member)) continue;
    std::optional<UpgradeStatus> obstacle = ObstacleAt(members[i], replies[i], release);
    const bool is_up = !obstacle || obstacle->state() == UpgradeStatus::OLD_SERVER;
    if (members[i].gid == 0) {
      const auto supported = shard::ReleaseAtMeta(is_up ? replies[i]->known_apply_level() : 0);
      if (supported.meta < survey.of_meta_servers.meta) survey.of_meta_servers = supported;
    } else if (is_up) {
      survey.of_groups =
          shard::Newer(survey.of_groups, shard::ReleaseAtGroups(replies[i]->apply_level()));
    }
    if (!obstacle) {
      survey.wait_ms = std::max(survey.wait_ms, replies[i]->finalize_after_ms());
      continue;
    }
    if (++obstacles == 1) survey.obstacle = std::move(obstacle);
  }
  if (obstacles > 1) {
    survey.obstacle->mutable_text()->append(
        fmt::format("; {} servers in all are old or down", obstacles));
  }
  return survey;
}

Finalizer::Survey Finalizer::AskAll(const catalog::Catalog& catalog, uint64_t term) {
  Survey survey = AskMembers(catalog, shard::kFinalized);
  if (survey.obstacle) return survey;
  if (const std::optional<std::string> host = proxies_.HostBelow(shard::kFinalized.groups)) {
    survey.obstacle = UpgradeStatusOf(
        UpgradeStatus::OLD_PROXY,
        fmt::format("a proxy{}{} runs an older release", host->empty() ? "" : " on ", *host));
  } else if (!proxies_.HasHeardAll(term)) {
    survey.obstacle = NotHeardYet();
  }
  return survey;
}

std::optional<shard::FeatureVersions> Finalizer::Step(const catalog::Catalog& catalog,
                                                      uint64_t term) {
  const SteadyTime start = clock_.Now();
  Survey survey = AskAll(catalog, term);
  // One lost answer must not restart the wait, or a large cluster would never be finalized.
  if (survey.obstacle && Status(catalog, {}).state() == UpgradeStatus::DELAY) {
    survey = AskAll(catalog, term);
  }
  const SteadyTime now = clock_.Now();
  MutexLock lock(mu_);
  // Slow surveys run less often, so that the reconciler has time for other tasks.
  next_survey_ = now + kSurveyEvery + 4 * (now - start);
  wait_ms_ = survey.wait_ms;
  if (survey.obstacle) {
    if (ready_since_)
      logger_->info("the wait for finalization restarts: {}", survey.obstacle->text());
    obstacle_ = *survey.obstacle;
    ready_since_.reset();
  } else if (!ready_since_) {
    ready_since_ = now;
  }
  if (ready_since_ && LeftMsLocked() == 0) return shard::kFinalized;
  // A shard group is ahead if meta was recovered from a stale catalog. Meta rises to that group's
  // release, and no further.
  const bool ahead = survey.of_groups.meta > shard::ReleaseAtMeta(catalog.apply_level()).meta;
  if (ahead && survey.of_meta_servers.meta >= survey.of_groups.meta) return survey.of_groups;
  return std::nullopt;
}

uint64_t Finalizer::LeftMsLocked() const {
  const auto waited_ms = (clock_.Now() - *ready_since_) / std::chrono::milliseconds(1);
  return wait_ms_ - std::min(wait_ms_, static_cast<uint64_t>(waited_ms));
}

absl::Status Finalizer::CheckReady(const catalog::Catalog& catalog, uint64_t term) {
  const std::optional<UpgradeStatus> obstacle = AskAll(catalog, term).obstacle;
  if (!obstacle) return absl::OkStatus();
  const std::string text = "the upgrade is not finalized: " + obstacle->text();
  switch (obstacle->state()) {
    case UpgradeStatus::OLD_SERVER:
      return absl::FailedPreconditionError(text + ". Upgrade all servers first");
    case UpgradeStatus::SERVER_DOWN:
      return absl::FailedPreconditionError(text + ". Start, replace or remove that member first");
    default:
      // An old proxy may have stopped since its last report.
      return absl::UnavailableError(text);
  }
}

absl::Status Finalizer::CheckMetaServers(const catalog::Catalog& catalog,
                                         const shard::FeatureVersions& release) {
  const std::optional<UpgradeStatus> obstacle = AskMembers(catalog, release).obstacle;
  if (!obstacle) return absl::OkStatus();
  if (obstacle->state() != UpgradeStatus::OLD_SERVER)
    return absl::UnavailableError(obstacle->text());
  return absl::FailedPreconditionError(
      fmt::format("the cluster needs release {} or later, but {}. Upgrade the new meta servers, "
                  "and repeat the command",
                  release.release, obstacle->text()));
}

UpgradeStatus Finalizer::Status(const catalog::Catalog& catalog,
                                const std::vector<metapb::GroupUsage>& groups) const {
  if (shard::IsFinalized(catalog.apply_level())) return FinalizedStatus(groups);
  MutexLock lock(mu_);
  if (!ready_since_) return obstacle_;
  if (wait_ms_ == FinalizerOptions::kNeverMs) {
    return UpgradeStatusOf(UpgradeStatus::MANUAL, "finalize-after is never");
  }
  UpgradeStatus status = UpgradeStatusOf(UpgradeStatus::DELAY, "finalize-after has not passed yet");
  status.set_left_ms(LeftMsLocked());
  return status;
}

void Finalizer::Show(const catalog::Catalog& catalog, bool leads) {
  const UpgradeStatus::State present = Status(catalog, {}).state();
  rollback_possible_.Set(present == UpgradeStatus::FINALIZED ? 0 : 1);
  for (const auto& [state, gauge] : waiting_) gauge->Set(leads && state == present ? 1 : 0);
}

}  // namespace kdb::meta
