// The iterators of a run. They only go forwards.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "pkg/storage/engine.h"

namespace kdb::kv {

using RecordView = std::pair<std::string_view, std::string_view>;  // key and value

// Shows those of `records` in [lower, upper). They are sorted, and outlive the iterator.
std::unique_ptr<storage::Iterator> IterateBorrowed(std::span<const RecordView> records,
                                                   std::string_view lower, std::string_view upper);
// Shows the records of `home`, and notes its errors and damaged heads in `status`.
std::unique_ptr<storage::Iterator> IterateHome(std::unique_ptr<storage::Iterator> home,
                                               absl::Status& status);
// Returns an empty iterator with an error.
std::unique_ptr<storage::Iterator> RefuseIteration();

}  // namespace kdb::kv
