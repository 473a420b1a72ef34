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
  std::string secret = {};   // with the generated password; empty: there is none
  std::string ignored = {};  // names the lines of the given Secret that are no passwords
};

// Also writes the Secrets of generated passwords.
// The file comes first. If two declare a name, the earlier one has it.
std::vector<Declaration> ReadDeclarations(Scope& scope, const std::vector<kube::Object>& objects);

// Takes Ready from the KDBUsers of a cluster that does not exist.
Outcome ReportMissingCluster(kube::Api& api, const kube::Store& store, int64_t wall_millis,
                             const std::string& ns, const std::string& cluster);

}  // namespace kdb::tasks
