// Reads the users that KDBUsers and the ACL file of spec.auth.usersSecretName declare.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "operator/tasks/outcome.h"
#include "operator/tasks/scope.h"

namespace kdb::tasks {

// A KDBUser or the ACL file.
struct Declaration {
  std::string source;   // the `declared_by` of its users
  kube::Object object;  // null: the file
  // Not done: it could not be read, and its users stay as they are. It quotes no rule or password.
  Outcome outcome = {};
  std::map<std::string, std::string> rules = {};  // in canonical form, by user name
};

// The file comes first. If two declare a name, the earlier one has it.
std::vector<Declaration> ReadDeclarations(Scope& scope, const std::vector<kube::Object>& objects);

}  // namespace kdb::tasks
