#include "pkg/migrate/follow/scan/scanned_source.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/crc32c.h"
#include "pkg/migrate/follow/discovery.h"

namespace kdb::migrate::follow {

// After a fail-over, --from may no longer answer.
absl::StatusOr<std::vector<SourceState>> ScannedSource::AskKnownServers() const {
  std::vector<std::string> others;
  for (const Primary& primary : primaries_) {
    others.push_back(primary.address());
    std::ranges::copy(primary.replicas(), std::back_inserter(others));
  }
  auto states = FindPrimaries(start_.runtime, start_.options, start_.options.source);
  for (const std::string& address : others) {
    if (!absl::IsUnavailable(states.status())) break;
    auto found = FindPrimaries(start_.runtime, start_.options, address);
    if (found.ok()) return found;
  }
  // The error of a resharding is final only for an import with PSYNC.
  if (MessageOf(states.status()).find("resharding") == std::string::npos) return states;
  return absl::UnavailableError(states.status().message());
}

absl::Status ScannedSource::Find() {
  const Options& options = start_.options;
  const Clock& clock = start_.runtime.clock();
  KDB_ASSIGN_OR_RETURN(states_, AskKnownServers());
  KDB_ASSIGN_OR_RETURN(target_,
                       compare::Server::Open(options.target, options.target_access, clock));
  KDB_ASSIGN_OR_RETURN(
      servers_, compare::OpenSources({states_[0].address}, options.source_access, clock, *target_));
  watchers_.clear();
  for (const SourceState& state : states_) {
    const auto is_it = [&](const compare::Source& one) { return one.server->id() == state.run_id; };
    if (servers_.size() != states_.size() || std::ranges::none_of(servers_, is_it)) {
      return absl::UnavailableError("the source's primaries are changing");
    }
    watchers_.emplace_back(state.address, options.source_access);
  }
  KDB_RETURN_IF_ERROR(FindOtherDatabase());
  KDB_RETURN_IF_ERROR(RequireData());
  RememberPrimaries();
  return absl::OkStatus();
}

absl::Status ScannedSource::FindOtherDatabase() {
  other_database_.reset();
  for (const compare::Source& source : servers_) {
    const std::vector<uint64_t>& counts = source.server->counts();
    for (uint64_t database = 0; database < counts.size(); ++database) {
      if (counts[database] > 0 && !databases_.contains(database)) other_database_ = database;
    }
  }
  if (!other_database_ || start_.options.skips || !start_.options.databases.takes_all()) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      fmt::format("cannot import the keys of database {}, because ERaftKDB has the databases 0 to "
                  "15; choose the databases with --db, or pass --skip",
                  *other_database_));
}

// The target may have the only copy of the data. A flush at the same server is followed.
absl::Status ScannedSource::RequireData() {
  uint32_t servers = 0;
  bool has_failed_over = true;
  for (const SourceState& state : states_) {
    servers = ExtendCrc32c(servers, state.run_id + ";");
    has_failed_over &=
        histories_.contains(state.history) || histories_.contains(state.former_history);
  }
  int64_t source_keys = 0, target_keys = 0;
  for (auto& [number, database] : databases_) {
    if (has_failed_over || !database.is_claimed() || database.servers() == servers) continue;
    KDB_ASSIGN_OR_RETURN(const int64_t keys, database.CountKeys());
    target_keys += keys;
    for (const compare::Source& source : servers_) {
      const std::vector<uint64_t>& counts = source.server->counts();
      if (number < counts.size()) source_keys += static_cast<int64_t>(counts[number]);
    }
  }
  if (source_keys < target_keys - target_keys / 10) {
    return absl::DataLossError(
        fmt::format("the source has restarted or was replaced, and has only {} keys, but the "
                    "target has {}; the import has deleted none of them",
                    source_keys, target_keys));
  }
  for (auto& [number, database] : databases_) database.set_servers(servers);
  for (const SourceState& state : states_) {
    if (!state.history.empty()) histories_.insert(state.history);
  }
  return absl::OkStatus();
}

// A managed service lists replicas that only its own network reaches.
void ScannedSource::RememberPrimaries() {
  for (size_t i = 0; i < states_.size(); ++i) {
    const SourceState& state = states_[i];
    if (i == primaries_.size()) {
      primaries_.emplace_back(start_.runtime, start_.options.source_access, state);
    }
    primaries_[i].MoveTo(state.address, state.history);
    std::vector<std::string> replicas = state.relatives;
    std::erase_if(replicas, [&](const std::string& address) {
      const auto [known, is_new] = replica_answers_.emplace(address, false);
      Peer replica = primaries_[i].NewPeer(address);
      if (is_new) known->second = Inspect(replica).ok();
      return !known->second;
    });
    primaries_[i].RememberReplicas(replicas);
  }
}

Primaries ScannedSource::primaries() const {
  Primaries primaries = PrimariesIn(primaries_);
  primaries.resize(std::min(primaries.size(), states_.size()));
  return primaries;
}

bool ScannedSource::shows_writes() const {
  return !other_database_ && std::ranges::all_of(states_, [](const SourceState& state) {
    return state.write_calls && !state.run_id.empty();
  });
}

absl::StatusOr<std::string> ScannedSource::DescribeChange() {
  for (size_t i = 0; i < states_.size(); ++i) {
    const SourceState& before = states_[i];
    KDB_ASSIGN_OR_RETURN(const SourceState now, Inspect(watchers_[i]));
    if (now.run_id != before.run_id || !now.is_primary || now.slots != before.slots) {
      return fmt::format("source {} has restarted, failed over or moved slots", now.address);
    }
    if (shows_writes() && now.write_calls != before.write_calls) {
      return fmt::format("source {} has run {} write commands", now.address,
                         now.write_calls.value_or(0) - before.write_calls.value_or(0));
    }
  }
  return "";
}

}  // namespace kdb::migrate::follow
