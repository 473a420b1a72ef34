// The variables and configuration files of other images of Redis and Valkey, such as Bitnami's and
// Redis Stack's. Each variable that begins with REDIS_ or VALKEY_ is obeyed, refused or named.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/ctl/standalone/arguments.h"
#include "pkg/ctl/standalone/directives.h"

namespace kdb::ctl {

// Returns what they ask for, except for the password. Appends the other variables to `notes`.
// INVALID_ARGUMENT: one asks for something that a standalone lacks, such as replicas.
absl::StatusOr<std::vector<Directive>> DirectivesOfImage(const Variables& variables,
                                                         std::vector<std::string>* notes);

// Takes the password of REDIS_PASSWORD and its relatives, unless another setting gives one.
void ApplyImagePassword(const Variables& variables, StandaloneOptions* options);

}  // namespace kdb::ctl
