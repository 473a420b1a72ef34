// Answers the calls of proto/limits.proto at a group's leader. They may wait for the disk.
#pragma once

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/kv/shard_state.h"
#include "pkg/server/proposer.h"
#include "proto/limits.pb.h"

namespace kdb::server {

absl::StatusOr<limitspb::Database> GetLimit(const kv::ShardState& state,
                                            const limitspb::GetRequest& request);

using SetLimitDone = absl::AnyInvocable<void(absl::StatusOr<limitspb::SetReply>)>;
void SetLimit(const kv::ShardState& state, Proposer& proposer, const limitspb::SetRequest& request,
              SetLimitDone done);

}  // namespace kdb::server
