// Recognizes the write batches that a leader must not slow down.
#pragma once

#include <string_view>

namespace kdb::server {

// Whether every op of an encoded wire::Batch ends a loan, a decision or a claim, or asks for a
// verdict. Clients and moves wait for these ops.
bool OnlyEndsLoans(std::string_view batch);

}  // namespace kdb::server
