// Decides which of two operators acts on a cluster. A Lease elects only among those of one
// namespace, so the cluster's status names the namespace of its operator. Another one asks there
// whether that operator still runs, and takes over if it gets no answer.
#pragma once

#include <cstdint>
#include <string>

#include "operator/kube/api.h"

namespace kdb::controller {

struct Turn {
  bool acts = false;
  kube::Json record;  // status.operator, as it should be now
};

Turn TakeTurn(const kube::Json& record, const std::string& own_namespace, int64_t wall_millis);

}  // namespace kdb::controller
