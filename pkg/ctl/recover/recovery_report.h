// How kdbctl recover shows its plan.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "pkg/ctl/cluster.h"
#include "pkg/ctl/recover/recovery_plan.h"

namespace kdb::ctl {

// `answered`: the addresses of the kv servers that have answered, by group. Users are only counted.
std::string DescribeRecovery(const recoverypb::RecoverRequest& plan,
                             const catalog::BirthCertificate& birth, const FactsByGroup& groups,
                             const std::map<uint64_t, std::set<std::string>>& answered,
                             Output output);

}  // namespace kdb::ctl
