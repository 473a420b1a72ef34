#include "operator/api/import.h"

#include <cstdint>

namespace kdb::api {

bool Import::IsDescribedBy(const kube::Json& status) const {
  return kube::TextAt(status, "/from") == from && kube::TextAt(status, "/databases") == databases;
}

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
                .databases = TextAt(spec, "/databases"),
                .skip = kube::At<bool>(spec, "/skip", false),
                .restart = kube::At<bool>(spec, "/restart", false),
                .pods = ParseBackupPods(spec)};
  if (parsed.from.empty()) return std::nullopt;
  if (kube::PartAt(spec, "/databases").is_number()) {
    parsed.databases = std::to_string(kube::At<int64_t>(spec, "/databases", 0));
  }
  if (TextAt(spec, "/step") == "Prepare") parsed.step = Import::Step::kPrepare;
  if (TextAt(spec, "/step") == "Switch") parsed.step = Import::Step::kSwitch;
  if (TextAt(spec, "/step") == "Done") parsed.step = Import::Step::kDone;
  return parsed;
}

}  // namespace kdb::api
