#include "operator/api/import.h"

#include <cstdint>

namespace kdb::api {

bool Import::IsDescribedBy(const kube::Json& status) const {
  return kube::TextAt(status, "/from") == from && kube::TextAt(status, "/databases") == databases;
}

const char* NameOfStep(Import::Step step) {
  constexpr const char* kNames[] = {"Follow", "Prepare", "Switch", "Done", "Abandon"};
  return kNames[static_cast<int>(step)];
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
  using enum Import::Step;
  for (const Import::Step step : {kPrepare, kSwitch, kDone, kAbandon}) {
    if (TextAt(spec, "/step") == NameOfStep(step)) parsed.step = step;
  }
  return parsed;
}

}  // namespace kdb::api
