// Makes and reads passwords, of the cluster and of its users.
#pragma once

#include <string>

#include "operator/kube/api.h"

namespace kdb::tasks {

// Takes every character from the operating system's randomness.
std::string NewPassword();
// Proxies accept all passwords under the key. Applications get the first. Empty: there is none.
std::string FirstPassword(const kube::Json& secret, const std::string& key);

}  // namespace kdb::tasks
