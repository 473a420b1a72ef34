// Founding a lost meta group again (FORMAT.md). These are pure functions of the state.
#pragma once

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// True if the certificate is that of a group which succeeds a lost one: its ids do not start at 1.
bool SucceedsLostGroup(const catalog::BirthCertificate& birth);

// Such a group has no catalog until `recover` is logged.
inline bool AwaitsRecovery(const metalog::State& state) {
  return state.catalog().version() == 0 && state.index_base() == 0;
}
// UNAVAILABLE while it awaits recovery: its empty catalog would let every client in.
absl::Status CheckHasCatalog(const metalog::State& state);

// Returns whether the catalog changed. The caller sets its version.
absl::StatusOr<bool> ApplyRecover(const metalog::Recover& command, metalog::State* state);

}  // namespace kdb::meta
