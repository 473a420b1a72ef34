// Reads the Secrets that certificates come from, and keeps the operator's CA.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "operator/tasks/certificates.h"
#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// By name. One that does not exist is null.
using Secrets = std::map<std::string, kube::Json>;

// Names the Secrets that ReadSource needs.
std::vector<std::string> SourceSecrets(const api::Cluster& cluster, const api::PodTls& in_use);

// Creates or replaces the operator's CA if that is due, and checks the user's Secrets. The outcome
// is the first problem; `source` has the parts that it does not concern.
Outcome ReadSource(Scope& scope, const api::PodTls& in_use, const Secrets& secrets,
                   CertificateSource* source);

}  // namespace kdb::tasks
