#include "pkg/testing/sim/replay/sent_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::sim {

void SentLog::Note(const raft::Message& message) {
  if (message.type != raft::MessageType::kAppend) return;
  raft::Term previous_term = message.log_term;
  for (const raft::Entry& entry : message.entries) {
    entries_.try_emplace({entry.index, entry.term}, Linked{entry, previous_term});
    previous_term = entry.term;
  }
}

absl::Status SentLog::Replay(Position last, const kv::ShardOptions& options,
                             absl::FunctionRef<void(std::string_view)> on_result) const {
  std::vector<raftnode::CommittedEntry> log;
  while (last.first > 0) {
    const auto found = entries_.find(last);
    if (found == entries_.end()) {
      return absl::NotFoundError(fmt::format("entry {} was never sent", last.first));
    }
    log.push_back({found->second.entry, nullptr});  // no result depends on the members
    last = {last.first - 1, found->second.previous_term};
  }
  std::ranges::reverse(log);
  const std::unique_ptr<storage::Engine> engine = storage::NewMemoryEngine();
  obs::Registry metrics;
  KDB_ASSIGN_OR_RETURN(const auto state, kv::ShardState::Open(options, birth_, *engine, metrics));
  for (const raftnode::CommittedEntry& committed : log) {
    std::vector<Payload> results;
    KDB_RETURN_IF_ERROR(state->Apply({&committed, 1}, &results));
    KDB_RETURN_IF_ERROR(state->Commit());
    on_result(results.at(0).view());
  }
  return absl::OkStatus();
}

}  // namespace kdb::sim
