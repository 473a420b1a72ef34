// Checks the floor's rules (pkg/shard/feature_versions.h), in every run: a new group begins
// there, too. A violation is a problem of the world.
#pragma once

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "pkg/member/raft_transport.h"
#include "pkg/raft/types.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// A member of group `gid` sends `message` from `sender`, while it knows that `version` is in force.
// Below the floor it may propose only the raise, its term's empty entry, and changes of members.
void CheckProposals(World& world, testing::EndpointId sender, uint64_t gid, uint32_t version,
                    const raft::Message& message);

// The kv server answers a request of a proxy or a mover. `served` says whether it carried that out.
void CheckAnswer(World& world, const SimServer& server, absl::FunctionRef<bool()> served);

// A message of the stream with this hello reaches the node of `receiver`. Neither end may run a
// release below the floor.
void CheckDelivery(World& world, const raftpb::Hello& hello,
                   const member::MemberIdentity& receiver);

}  // namespace kdb::sim
