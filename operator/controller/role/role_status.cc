#include "operator/controller/role/role_status.h"

#include <fmt/format.h>

#include <string>

#include "operator/controller/time_text.h"
#include "operator/resources/backup.h"
#include "operator/tasks/role/role.h"

namespace kdb::controller {
namespace {

// `kdbctl status --check` has the same limits, and the alert KdbStandbyBehind has the second.
constexpr uint64_t kReplayerSilenceMillis = 15'000;
constexpr int64_t kLongestLagSeconds = 60;

std::string PrimaryOf(const tasks::Scope& scope) {
  return scope.catalog && scope.catalog->has_standby()
             ? scope.catalog->standby().primary()
             : kube::TextAt(scope.cluster.status, "/standby/primary");
}

std::string LoginText(const kube::Json& warnings) {
  std::string text;
  for (const kube::Json& warning : warnings) {
    text += (text.empty() ? "a promotion would change logins: " : "; ") + kube::TextAt(warning, "");
  }
  return text;
}

kube::Json LoginWarnings(const tasks::Scope& scope) {
  return scope.login_warnings.is_null()
             ? kube::PartAt(scope.cluster.status, "/standby/loginWarnings")
             : scope.login_warnings;
}

// A message has times and no ages, so that it stays the same from pass to pass.
Condition ProgressOfStandby(const tasks::Scope& scope, const metapb::ListMovesReply& listing) {
  if (listing.standby().age_ms() > kReplayerSilenceMillis) {
    return {"False", "ReplayerDown",
            "the replayer does not report to meta: see kubectl logs " +
                resources::ReplayerPodName(scope.cluster)};
  }
  if (const std::string problem = tasks::ReplayerProblem(scope); !problem.empty()) {
    return {"False", "ReplayerProblem", problem};
  }
  if (listing.catalog().standby().point_ms() != 0) {
    return {"False", "Promoting",
            "the promotion has the recovery point " +
                Timestamp(listing.catalog().standby().point_ms())};
  }
  const int64_t time_s = tasks::StandbySeconds(scope);
  if (time_s == 0) {
    return {"False", "Filling",
            "the standby has no complete recovery point yet, so it cannot take over"};
  }
  if (scope.wall_millis / 1000 - time_s > kLongestLagSeconds) {
    return {"False", "Behind",
            fmt::format("the standby's newest recovery point is {}, and a forced promotion may "
                        "lose all later writes: check the primary's archiver and the store",
                        Timestamp(time_s * 1000))};
  }
  return {"True", "Following", "the standby follows cluster " + PrimaryOf(scope)};
}

Condition StateOfStandby(const tasks::Scope& scope, const tasks::Pass& pass) {
  if (scope.cluster.hibernate) return {"False", "Hibernated", "spec.hibernate is true"};
  tasks::Outcome outcome = pass.Of("replayer");
  KeepWorse(pass.Of("standby"), &outcome);
  const bool failed = outcome.kind == tasks::Outcome::Kind::kFail;
  if (failed || outcome.reason == "ReplayerDown") return {"False", outcome.reason, outcome.message};
  if (scope.cluster_id.empty()) return {"False", "Creating", "the standby is being created"};
  if (!scope.moves) return {"Unknown", "MetaUnavailable", "meta's leader does not answer"};
  return ProgressOfStandby(scope, *scope.moves);
}

Condition ConditionOfDemotion(const tasks::Scope& scope, const kube::Json& demotion) {
  const std::string successor = kube::TextAt(demotion, "/successor");
  const std::string time = kube::TextAt(demotion, "/finalTime");
  const bool fenced = kube::At<bool>(demotion, "/fenced", false);
  std::string message = "clients get -READONLY, and only a restore may take over";
  if (fenced) {
    message = fmt::format(
        "clients get -READONLY, because cluster {} was promoted by force. Export the writes that "
        "it lacks",
        successor);
  } else if (!successor.empty()) {
    message = fmt::format("clients get -READONLY, and only cluster {} may take over", successor);
  }
  const std::optional<api::Demotion>& wanted = scope.cluster.demotion;
  if (const std::string ignored = tasks::IgnoredDemotion(scope); !ignored.empty()) {
    message += "; " + ignored;
  } else if (wanted && wanted->successor != successor) {
    message += "; spec.demote.successor is ignored, because a demotion keeps its successor";
  }
  if (time.empty()) {
    return {"False", "Demoting",
            message +
                "; waiting for the final recovery point, which needs the archiver, a backup, and a "
                "leader in every group"};
  }
  return {"True", fenced ? "Fenced" : "Demoted", message + "; the final recovery point is " + time};
}

// The condition Ready reports the other reasons.
void AddConditionEvent(const api::Cluster& cluster, const kube::Json& status, const char* type,
                       std::vector<Event>* events) {
  const kube::Json& condition = ConditionIn(status, type);
  const std::string reason = kube::TextAt(condition, "/reason");
  if (reason == kube::TextAt(ConditionIn(cluster.status, type), "/reason")) return;
  const bool warns = reason == "Behind" || reason == "ReplayerProblem" || reason == "Fenced" ||
                     reason.starts_with("Demotion");
  if (warns || reason == "Demoting" || reason == "Promoted") {
    events->push_back({warns, reason, kube::TextAt(condition, "/message")});
  }
}

}  // namespace

// It stays after the promotion, so that a rollback may bring spec.standby back.
kube::Json StandbyStatus(const tasks::Scope& scope) {
  const bool promoted = tasks::IsPromoted(scope);
  if (!scope.stands_by && !promoted) return nullptr;
  kube::Json status{{"promoted", promoted}};
  const auto add = [&](const char* field, const std::string& text) {
    if (!text.empty()) status[field] = text;
  };
  add("primary", PrimaryOf(scope));
  if (const int64_t time_s = tasks::StandbySeconds(scope); time_s != 0) {
    status["time"] = Timestamp(time_s * 1000);
  }
  if (promoted) return status;
  if (scope.moves) add("activity", scope.moves->standby().activity());
  add("problem", tasks::ReplayerProblem(scope));
  add("ignored", tasks::IgnoredPromotion(scope));
  if (tasks::DeclaresPromotion(scope)) status["declaredPromotion"] = true;
  if (kube::Json warnings = LoginWarnings(scope); !warnings.empty()) {
    status["loginWarnings"] = std::move(warnings);
  }
  return status;
}

kube::Json DemotionStatus(const tasks::Scope& scope) {
  if (!scope.demoted) return nullptr;
  const kube::Json& last = kube::PartAt(scope.cluster.status, "/demotion");
  // A follower's catalog may be older than the last status.
  if (!scope.catalog || (!scope.moves && !last.is_null())) return last;
  const catalog::Demotion& demotion = scope.catalog->demotion();
  kube::Json status{{"successor", demotion.successor()}};
  // A restore at the whole second could take the point before this one.
  if (demotion.final_ms() != 0) status["finalTime"] = MicroTimestamp(demotion.final_ms());
  if (demotion.fenced()) status["fenced"] = true;
  return status;
}

std::optional<Condition> StandbyCondition(const tasks::Scope& scope, const tasks::Pass& pass) {
  if (!scope.stands_by) {
    if (!scope.cluster.standby || !tasks::IsPromoted(scope)) return std::nullopt;
    return Condition{"False", "Promoted",
                     fmt::format("the cluster was promoted with the state of cluster {} at {}",
                                 PrimaryOf(scope), Timestamp(tasks::StandbySeconds(scope) * 1000))};
  }
  Condition standby = StateOfStandby(scope, pass);
  for (const std::string& note : {pass.Of("promotion").message, tasks::IgnoredPromotion(scope),
                                  LoginText(LoginWarnings(scope))}) {
    if (!note.empty()) standby.message += "; " + note;
  }
  return standby;
}

std::optional<Condition> DemotedCondition(const tasks::Scope& scope, const tasks::Pass& pass) {
  if (scope.demoted) return ConditionOfDemotion(scope, DemotionStatus(scope));
  if (!scope.cluster.demotion) return std::nullopt;
  if (!pass.Ran("demotion")) return UnlessDone(scope, pass, "demotion");
  const tasks::Outcome outcome = pass.Of("demotion");
  return Condition{"False", outcome.reason, outcome.message};
}

tasks::Outcome RoleChange(const tasks::Pass& pass) {
  tasks::Outcome outcome = pass.Of("promotion");
  if (outcome.done()) outcome = pass.Of("demotion");
  return outcome.kind == tasks::Outcome::Kind::kFail ? tasks::Done() : outcome;
}

void AddRoleEvents(const api::Cluster& cluster, const kube::Json& status,
                   std::vector<Event>* events) {
  AddConditionEvent(cluster, status, "Standby", events);
  AddConditionEvent(cluster, status, "Demoted", events);
  const auto is_new = [&](const char* field) {
    const kube::Json& value = kube::PartAt(status, field);
    return !value.is_null() && value != kube::PartAt(cluster.status, field);
  };
  if (is_new("/standby/ignored")) {
    events->push_back({true, "PromotionIgnored", kube::TextAt(status, "/standby/ignored")});
  }
  if (is_new("/standby/loginWarnings")) {
    events->push_back(
        {true, "LoginsDiffer", LoginText(kube::PartAt(status, "/standby/loginWarnings"))});
  }
}

}  // namespace kdb::controller
