#include "operator/api/import.h"

namespace kdb::api {

std::optional<Import> ParseImport(const kube::Json& spec) {
  using kube::TextAt;
  Import parsed{.from = TextAt(spec, "/from"),
                .user = TextAt(spec, "/user"),
                .password_secret = TextAt(spec, "/passwordSecretName"),
                .password_key = kube::At<std::string>(spec, "/passwordSecretKey", "password"),
                .ca_secret = TextAt(spec, "/caSecretName"),
                .source_certificate_secret = TextAt(spec, "/sourceCertificateSecretName"),
                .target_certificate_secret = TextAt(spec, "/targetCertificateSecretName"),
                .max_spool = TextAt(spec, "/maxSpool"),
                .restart = kube::At<bool>(spec, "/restart", false),
                .pods = ParseBackupPods(spec)};
  if (parsed.from.empty()) return std::nullopt;
  if (TextAt(spec, "/step") == "Prepare") parsed.step = Import::Step::kPrepare;
  if (TextAt(spec, "/step") == "Switch") parsed.step = Import::Step::kSwitch;
  if (TextAt(spec, "/step") == "Done") parsed.step = Import::Step::kDone;
  return parsed;
}

}  // namespace kdb::api
