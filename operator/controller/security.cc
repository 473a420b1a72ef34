#include "operator/controller/security.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "operator/controller/time_text.h"
#include "operator/resources/tls.h"
#include "operator/tasks/defaults.h"
#include "operator/tasks/pods.h"
#include "operator/tasks/users/default_user.h"
#include "pkg/acl/user.h"

namespace kdb::controller {
namespace {

using Gaps = std::vector<tasks::Problem>;

void FindServerGaps(const tasks::Scope& scope, const api::PodTls& wanted, Gaps* gaps) {
  if (wanted.step == api::TlsStep::kOff) {
    gaps->push_back({"ClusterTLSOff",
                     "the servers accept requests from anyone who can reach them: set "
                     "spec.tls.cluster to true"});
    return;
  }
  for (const tasks::Server& server : scope.servers) {
    if (!server.status || server.status->tls().mode() == "require") continue;
    gaps->push_back({"SwitchingTLS", server.pod + " still accepts plain connections"});
    return;
  }
}

void FindClientGaps(const tasks::Scope& scope, const api::PodTls& wanted, Gaps* gaps) {
  if (wanted.clients != api::ClientTls::kRequired) {
    gaps->push_back({wanted.ServesClients() ? "PlainClientsAllowed" : "ClientTLSOff",
                     "clients may send passwords in plain text: set spec.tls.clients to Required "
                     "once all clients use TLS"});
  } else {
    for (const kube::Object& pod : scope.ProxyPods()) {
      const api::PodTls tls = resources::TlsOf(*pod);
      if (tls.clients == wanted.clients && tls.client_certificates == wanted.client_certificates) {
        continue;
      }
      gaps->push_back({"SwitchingTLS",
                       kube::NameOf(*pod) + " still has the previous TLS settings for clients"});
      break;
    }
  }
}

// The ACL file that Redis saves usually has "user default on nopass".
void FindOpenUsers(const tasks::Scope& scope, const api::PodTls& wanted, Gaps* gaps) {
  if (wanted.clients == api::ClientTls::kRequired && wanted.client_certificates) return;
  bool open_default = !scope.cluster.auth;
  for (int i = 0; scope.catalog && i < scope.catalog->users_size(); ++i) {
    const catalog::User& stored = scope.catalog->users(i);
    if (tasks::UsesClusterPassword(stored)) continue;
    if (stored.name() == acl::kDefaultUser) open_default = false;
    if (stored.rules().find("nopass") == std::string::npos) continue;
    const auto user = acl::User::Parse(stored.rules(), acl::Source::kStored);
    if (!user.ok() || !user->enabled() || !user->nopass()) continue;
    gaps->push_back({"NoPassword", fmt::format("the user {} has the rule nopass",
                                               absl::CHexEscape(stored.name()))});
    return;
  }
  if (open_default) {
    gaps->push_back({"NoPassword", "clients need no password: remove spec.auth.disabled"});
  }
}

Gaps FindGaps(const tasks::Scope& scope, const tasks::Pass& pass) {
  Gaps gaps;
  const tasks::Outcome outcome = pass.Of("certificates");
  if (!outcome.done()) gaps.push_back({outcome.reason, outcome.message});
  const tasks::Certificates& certificates = scope.memory.certificates;
  if (certificates.expires_s != 0 && scope.wall_millis / 1000 > certificates.due_s) {
    gaps.push_back({"CertificateExpiring", certificates.due_first});
  }
  const api::PodTls wanted = tasks::WantedTls(scope);
  FindServerGaps(scope, wanted, &gaps);
  FindClientGaps(scope, wanted, &gaps);
  FindOpenUsers(scope, wanted, &gaps);
  return gaps;
}

// ACL SETUSER, an ACL file or a restore may have done that.
std::string NoteOnDefaultUser(const tasks::Scope& scope) {
  const auto has_own_login = [](const catalog::User& user) {
    return user.name() == acl::kDefaultUser && !tasks::UsesClusterPassword(user);
  };
  if (!scope.cluster.auth || !scope.catalog) return "";
  if (std::ranges::none_of(scope.catalog->users(), has_own_login)) return "";
  return fmt::format("the user default is redefined, so the password in {}-connection may not work",
                     scope.cluster.name);
}

Condition SecureWithoutGaps(const tasks::Scope& scope) {
  if (scope.cluster.hibernate) return {"Unknown", "Hibernated", "no server runs"};
  for (const tasks::Server* server : VitalServers(scope)) {
    if (!server->status) return {"Unknown", "MembersUnavailable", server->pod + " does not answer"};
  }
  if (!scope.catalog) return {"Unknown", "MetaUnavailable", "cannot read the users from meta"};
  return {"True", "Protected", "servers and clients must use TLS"};
}

}  // namespace

Condition Secure(const tasks::Scope& scope, const tasks::Pass& pass) {
  const Gaps gaps = FindGaps(scope, pass);
  Condition secure =
      gaps.empty() ? SecureWithoutGaps(scope) : Condition{"False", gaps[0].reason, gaps[0].message};
  for (size_t i = 1; i < gaps.size(); ++i) secure.message += "; " + gaps[i].message;
  for (const std::string& note : {scope.memory.certificates.warning, pass.Of("rotation").message,
                                  pass.Of("publish").message, NoteOnDefaultUser(scope)}) {
    if (!note.empty()) secure.message += "; " + note;
  }
  const api::Tls& tls = scope.cluster.tls;
  for (const std::string& field : tls.kept_fields) {
    secure.message += fmt::format("; spec.tls.{} was removed, so its last value still applies: {}",
                                  field, tls.declared.value(field, kube::Json("")).dump());
  }
  if (!tls.kept_fields.empty()) {
    secure.message += R"( (to turn a field off, set it to false, Disabled or ""))";
  }
  if (scope.memory.nopass_ignored) secure.message += fmt::format("; {}", kNopassIgnored);
  return secure;
}

kube::Json TlsStatus(const tasks::Scope& scope) {
  const api::PodTls& tls = scope.pod_tls;
  if (tls == api::PodTls()) return nullptr;
  constexpr const char* kClientModes[] = {"Disabled", "Optional", "Required"};
  kube::Json status{{"cluster", resources::StepName(tls.step)},
                    {"clients", kClientModes[static_cast<int>(tls.clients)]}};
  const tasks::Certificates& certificates = scope.memory.certificates;
  if (certificates.expires_s != 0) status["expires"] = Timestamp(certificates.expires_s * 1000);
  if (!certificates.rotation.empty()) status["rotation"] = certificates.rotation;
  return status;
}

}  // namespace kdb::controller
