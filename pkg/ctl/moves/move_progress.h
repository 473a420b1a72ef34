// How far the moves of one command have come, judged by meta's list of moves.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/shard/slot.h"
#include "proto/meta.pb.h"

namespace kdb::ctl {

struct Progress {
  enum class State {
    kGoing,
    kDone,
    kCancelled,
    kReplaced,  // by a rebalance over other groups
  };
  State state = State::kGoing;
  size_t slots_left = 0;
  uint64_t keys_left = 0;  // in those slots
  uint64_t keys_sent = 0;
  uint64_t bytes_per_second = 0;
  std::string waits_for = {};  // completes "waiting for"; empty: some move advances
};

// Done when `gid` owns `slots`, which are ascending.
Progress ProgressOfMove(const metapb::ListMovesReply& reply, uint64_t gid,
                        const std::vector<shard::Slot>& slots);
// Done when `gids`, which are ascending, have even shares and the other groups are retired.
Progress ProgressOfRebalance(const metapb::ListMovesReply& reply,
                             const std::vector<uint64_t>& gids);

}  // namespace kdb::ctl
