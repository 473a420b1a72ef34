// spec.rescue of a KDBCluster.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "operator/api/backup.h"

namespace kdb::api {

struct Rescue {
  std::set<uint64_t> groups;
  std::string token;  // empty: the spec asks for no rescue
  // Their fields must repeat the token, so that a later rescue does not inherit them.
  bool accept_empty = false;
  bool choose_again = false;
  BackupPods pods;  // as in spec.backup, also if that names no store
};

// Such a token accepts any copy.
std::string WithoutTimes(const std::string& token);

// Takes the whole spec.
Rescue ParseRescue(const kube::Json& spec);

}  // namespace kdb::api
