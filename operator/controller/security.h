// The condition Secure, and status.tls.
#pragma once

#include "operator/controller/conditions.h"
#include "operator/tasks/pass.h"

namespace kdb::controller {

// True: nothing travels in plain text, and nobody gets in without a password or a certificate.
// Otherwise the reason is the first thing that is missing, and the message names all.
Condition Secure(const tasks::Scope& scope, const tasks::Pass& pass);

// Null for a cluster without TLS.
kube::Json TlsStatus(const tasks::Scope& scope);

}  // namespace kdb::controller
