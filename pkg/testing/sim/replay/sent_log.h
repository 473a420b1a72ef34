// Rebuilds the log of a shard group from the entries that its members sent to each other, and
// applies it again. That yields the replies that no engine has stored and no proxy has got.
#pragma once

#include <map>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "pkg/kv/shard_state.h"
#include "pkg/raft/types.h"
#include "proto/catalog.pb.h"

namespace kdb::sim {

// Not thread-safe.
class SentLog {
 public:
  using Position = std::pair<raft::Index, raft::Term>;

  explicit SentLog(catalog::BirthCertificate birth) : birth_(std::move(birth)) {}

  void Note(const raft::Message& message);

  // Applies the log that ends at `last` to an empty state, and passes on each entry's result.
  // NOT_FOUND: an entry was never sent, because the group had a single member. Other errors are
  // those of the state.
  absl::Status Replay(Position last, const kv::ShardOptions& options,
                      absl::FunctionRef<void(std::string_view)> on_result) const;

 private:
  struct Linked {
    raft::Entry entry;
    raft::Term previous_term = 0;
  };

  catalog::BirthCertificate birth_;
  std::map<Position, Linked> entries_;  // also those that were never committed
};

}  // namespace kdb::sim
