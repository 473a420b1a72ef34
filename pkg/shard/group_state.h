// Questions about a group's state in the catalog.
#pragma once

#include "proto/catalog.pb.h"

namespace kdb::shard {

// True for a joined or leaving group.
inline bool HasJoined(const catalog::Group& group) {
  return group.state() == catalog::Group::JOINED || group.state() == catalog::Group::LEAVING;
}

}  // namespace kdb::shard
