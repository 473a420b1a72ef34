// For the random test: links with delays and faults. Requests arrive in order or not at all. An
// unanswered batch was executed or not, and a deposed leader's proposal may still commit.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "pkg/rounds/random/group_test.h"
#include "pkg/routing/shard_link.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::rounds::random_test {

// Each fault happens once in this many cases; 0: never.
struct LinkFaults {
  uint64_t breaks = 0;     // messages, either way
  uint64_t stalls = 0;     // messages and commits, for some milliseconds
  uint64_t busy = 0;       // write batches; some of these find the disk full
  uint64_t full_read = 0;  // reads, which find their batch full
};

struct LinkEnds {
  testing::SimLoop& loop;
  const LinkFaults& faults;
  Group& group;
  std::string member;
  Executor& executor;  // the router's
  routing::ShardLinkHandler& handler;
};

std::unique_ptr<routing::ShardLink> NewFaultyLink(LinkEnds ends);

}  // namespace kdb::rounds::random_test
