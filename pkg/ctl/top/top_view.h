// The page of `kdbctl top`, as text and as JSON.
#pragma once

#include <cstddef>
#include <string>

#include "proto/meta.pb.h"

namespace kdb::ctl {

// Both list all groups and databases, and at most `rows` slots and hot keys.
std::string TopText(const metapb::ListWeightsReply& reply, size_t rows);
std::string TopJson(const metapb::ListWeightsReply& reply, size_t rows);

}  // namespace kdb::ctl
