// Runs the Job of spec.import. kdb-backup itself refuses a target with other data, so a Job that
// starts once too often writes nothing.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "operator/resources/backup.h"
#include "operator/resources/names.h"
#include "operator/resources/objects.h"
#include "operator/resources/tls.h"
#include "operator/tasks/import/progress.h"
#include "operator/tasks/import/steps.h"
#include "operator/tasks/jobs.h"
#include "operator/tasks/objects.h"
#include "operator/tasks/rollouts.h"
#include "operator/tasks/tasks.h"
#include "operator/tasks/users/default_user.h"
#include "pkg/acl/user.h"

namespace kdb::tasks {
namespace {

// Where TLS is optional, the Job uses it if that needs nothing more from the user.
resources::ImportTarget TargetOfImport(const Scope& scope, const api::Import& spec) {
  const api::Cluster& cluster = scope.cluster;
  const api::PodTls& tls = scope.pod_tls;
  const resources::Files& files = scope.memory.certificates.files;
  resources::ImportTarget target{
      .host = fmt::format("{}.{}.svc", resources::ProxyName(cluster), cluster.ns)};
  const bool is_easy = cluster.tls.clients_secret.empty() &&
                       (!tls.client_certificates || !spec.target_certificate_secret.empty());
  target.tls = tls.clients == api::ClientTls::kRequired || (tls.ServesClients() && is_easy);
  if (!target.tls) return target;
  target.has_ca = !FileOf(files, resources::kClientsCaFile).empty();
  if (const std::string other = OtherTlsHost(cluster, files); !other.empty()) {
    target.host = other.find(':') == other.npos ? other : "[" + other + "]";
  }
  return target;
}

// Returns the Secrets and keys that may have the password of a redefined `default`. A user that was
// brought from the source has the source's password.
std::vector<std::pair<std::string, std::string>> PlacesOfPassword(const Scope& scope,
                                                                  const api::Import& spec,
                                                                  const catalog::User& user) {
  std::vector<std::pair<std::string, std::string>> places;
  places.emplace_back(resources::ConnectionName(scope.cluster), api::kPasswordKey);
  for (const kube::Object& object : scope.ObjectsNamingCluster(kube::kUser)) {
    if (user.declared_by() != "KDBUser " + kube::NameOf(*object)) continue;
    places.emplace_back(kube::TextAt(*object, "/spec/passwordSecretName"), api::kPasswordKey);
    places.emplace_back(resources::UserSecretName(scope.cluster, *object), api::kPasswordKey);
  }
  places.emplace_back(spec.password_secret, spec.password_key);
  return places;
}

// Sets the password with which the Job logs in to the proxies.
Outcome FindImportLogin(Scope& scope, const api::Import& spec, resources::ImportTarget* target) {
  if (!scope.catalog) return Deferred("WaitingForPods", "the meta group does not answer");
  const auto& users = scope.catalog->users();
  const auto stored = std::find_if(users.begin(), users.end(), [](const catalog::User& each) {
    return each.name() == acl::kDefaultUser;
  });
  if (stored == users.end() || UsesClusterPassword(*stored)) {
    if (scope.cluster.auth) target->password_secret = resources::ConnectionName(scope.cluster);
    target->password_key = api::kPasswordKey;
    return Done();
  }
  const auto user = acl::User::Parse(stored->rules(), acl::Source::kStored);
  if (!user.ok()) {
    return Fail("UsersInvalid",
                fmt::format("the Job logs in as the user default, whose rules this operator cannot "
                            "parse ({}). Upgrade the operator, or redefine that user",
                            std::string(user.status().message())));
  }
  if (user->enabled() && user->nopass()) return Done();
  for (const auto& [name, key] : PlacesOfPassword(scope, spec, *stored)) {
    if (name.empty()) continue;
    const auto secret = scope.api.Get(kube::kSecret, scope.cluster.ns, name);
    if (absl::IsNotFound(secret.status())) continue;
    if (!secret.ok()) return ApiError(secret.status());
    const resources::Files files = resources::FilesOf(*secret);
    if (files.contains(key) && user->Accepts(acl::HashPassword(files.at(key)))) {
      target->password_secret = name;
      target->password_key = key;
      return Done();
    }
  }
  return Fail("SecretMissing",
              fmt::format("the Job logs in as the user default, which is off or has a password "
                          "that the Job cannot get. Until the import ends, turn that user on and "
                          "add the password of the Secret {} to it",
                          scope.cluster.auth ? resources::ConnectionName(scope.cluster)
                                             : "in spec.import.passwordSecretName"));
}

Outcome CheckImportSecrets(Scope& scope, const api::Import& spec) {
  const std::string field = "spec.import";
  Outcome worst = Done();
  if (!Abandons(spec, scope.import_status)) {  // the source's Secrets may be gone by then
    worst = CheckSecret(scope, spec.password_secret, field, {spec.password_key});
    KeepWorse(CheckSecret(scope, spec.ca_secret, field, {"ca.crt"}), &worst);
    KeepWorse(CheckSecret(scope, spec.source_certificate_secret, field, {"tls.crt", "tls.key"}),
              &worst);
  }
  KeepWorse(CheckSecret(scope, spec.target_certificate_secret, field, {"tls.crt", "tls.key"}),
            &worst);
  if (worst.done() && scope.pod_tls.client_certificates && TargetOfImport(scope, spec).tls &&
      spec.target_certificate_secret.empty()) {
    return Fail(
        "SecretMissing",
        "the proxies require a client certificate: set spec.import.targetCertificateSecretName");
  }
  return worst;
}

resources::Desired WantedImportJob(const Scope& scope, const api::Import& spec,
                                   const resources::ImportTarget& target) {
  return Abandons(spec, scope.import_status) ? resources::AbandonJob(scope.cluster, spec, target)
                                             : resources::ImportJob(scope.cluster, spec, target);
}

Outcome StartImport(Scope& scope, const api::Import& spec) {
  if (Outcome outcome = CheckImportSecrets(scope, spec); !outcome.done()) return outcome;
  const kube::Object proxies =
      Observed(scope, kube::kDeployment, resources::ProxyName(scope.cluster));
  if (!scope.catalog || scope.roster.founding || scope.awaits_restore || proxies == nullptr ||
      kube::At<int>(*proxies, "/status/readyReplicas", 0) == 0 || PendingRestart(scope)) {
    return Deferred("WaitingForPods", "the import starts when the cluster runs its current spec");
  }
  if (!scope.floor.done()) return scope.floor;
  resources::ImportTarget target = TargetOfImport(scope, spec);
  if (Outcome login = FindImportLogin(scope, spec, &target); !login.done()) return login;
  return CreateOnce(scope, WantedImportJob(scope, spec, target));
}

Outcome DeleteOutdatedImport(Scope& scope, const api::Import& spec, const kube::Json& job) {
  resources::ImportTarget target = TargetOfImport(scope, spec);
  if (Outcome login = FindImportLogin(scope, spec, &target); !login.done()) {
    if (login.kind == Outcome::Kind::kFail) {
      scope.import_status["message"] =
          kube::TextAt(scope.import_status, "/message") + "; " + login.message;
    }
    return login;
  }
  const resources::Desired wanted = WantedImportJob(scope, spec, target);
  return IsOutdatedJob(job, wanted.object) ? DeleteJob(scope, job) : Done();
}

}  // namespace

Outcome KeepImport(Scope& scope) {
  const api::Cluster& cluster = scope.cluster;
  const kube::Object job = scope.store.Get(kube::kJob, cluster.ns, resources::ImportName(cluster));
  if (!cluster.live_import) return job == nullptr ? Done() : DeleteJob(scope, *job);
  const api::Import& spec = *cluster.live_import;
  const bool may_start = spec.step != api::Import::Step::kDone && !cluster.hibernate &&
                         !kube::At<bool>(scope.import_status, "/clientsMayMove", false) &&
                         kube::TextAt(scope.import_status, "/phase") != "Abandoned";
  if (job == nullptr) {
    Outcome outcome = may_start ? StartImport(scope, spec) : Done();
    if (!outcome.done()) scope.import_status["message"] = outcome.message;
    if (outcome.reason == kUpgradeNeeded) scope.import_status["reason"] = outcome.reason;
    return outcome;
  }
  const bool abandons = Abandons(spec, scope.import_status);
  const std::string request =
      abandons ? resources::AbandonRequest(spec) : resources::ImportRequest(spec);
  if (!ServesRequest(*job, request) || (cluster.hibernate && !StateOfJob(scope, *job).Finished())) {
    return DeleteJob(scope, *job);
  }
  if (abandons) return may_start ? DeleteOutdatedImport(scope, spec, *job) : Done();
  // A running import keeps its settings and its image, because a new one may not be able to resume.
  if (const kube::Object pod = ImportingPod(scope, *job)) return PassStepOn(scope, *pod);
  // Otherwise a new image could pause the source days after a failed switch, while nobody watches.
  if (spec.step != api::Import::Step::kFollow && StateOfJob(scope, *job).Finished()) return Done();
  return may_start ? DeleteOutdatedImport(scope, spec, *job) : Done();
}

}  // namespace kdb::tasks
