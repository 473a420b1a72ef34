// The condition Secure, and status.tls.
#pragma once

#include "operator/controller/conditions.h"
#include "operator/tasks/pass.h"

namespace kdb::controller {

// Part of the message of Secure, and the message of an Event.
inline constexpr char kNopassIgnored[] =
    "the ACL file's line for the user default is ignored, because nopass would admit clients "
    "without a password. Delete that line. To allow such clients, declare default in a KDBUser";

// True: nothing travels in plain text, and nobody gets in without a password or a certificate.
// Otherwise the reason is the first thing that is missing, and the message names all.
Condition Secure(const tasks::Scope& scope, const tasks::Pass& pass);

// Null for a cluster without TLS.
kube::Json TlsStatus(const tasks::Scope& scope);

}  // namespace kdb::controller
