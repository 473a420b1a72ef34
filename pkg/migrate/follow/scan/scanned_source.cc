#include "pkg/migrate/follow/scan/scanned_source.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/crc32c.h"
#include "pkg/migrate/compare/compare.h"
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

uint64_t ScannedSource::KeysIn(uint64_t database) const {
  uint64_t keys = 0;
  for (const compare::Source& source : servers_) {
    if (database < source.server->counts().size()) keys += source.server->counts()[database];
  }
  return keys;
}

// The target may have the only copy of the data. So a flush is followed only at a primary that
// continues one of the last Find.
absl::Status ScannedSource::RequireData() {
  const auto require = [](int64_t keys, int64_t before, const std::string& where) {
    if (keys >= before - before / 10) return absl::OkStatus();
    return absl::DataLossError(fmt::format(
        "the source has restarted or failed over, and has only {} of {} keys {}. The import has "
        "deleted nothing; to use the target as it is, delete the keys {}* in its databases",
        keys, before, where, compare::kOffsetKeyPrefix));
  };
  uint32_t servers = 0;
  bool are_known = true;
  std::map<std::string, int64_t> keys_by_slots;
  for (const SourceState& state : states_) {
    servers = ExtendCrc32c(servers, state.run_id + state.former_history + ";");
    int64_t& keys = keys_by_slots[state.slots];
    for (const compare::Source& source : servers_) {
      if (source.server->id() == state.run_id)
        keys = static_cast<int64_t>(source.server->counts()[0]);
    }
    const auto precedes = [&](const SourceState& earlier) { return state.Continues(earlier); };
    if (std::ranges::any_of(trusted_, precedes)) continue;
    are_known = false;
    if (states_.size() == 1 || !keys_by_slots_.contains(state.slots)) continue;
    KDB_RETURN_IF_ERROR(require(keys, keys_by_slots_[state.slots], "at " + state.address));
  }
  for (auto& [number, database] : databases_) {
    // A resumed database may come from servers that this run has never seen.
    const bool is_followed = are_known && database.servers() == servers_checksum_;
    if (is_followed || !database.is_claimed()) continue;
    KDB_ASSIGN_OR_RETURN(const int64_t before, database.CountKeys());
    KDB_RETURN_IF_ERROR(require(static_cast<int64_t>(KeysIn(number)), before,
                                fmt::format("in database {}", number)));
  }
  for (auto& [number, database] : databases_) database.set_servers(servers);
  trusted_ = states_;
  servers_checksum_ = servers;
  keys_by_slots_ = std::move(keys_by_slots);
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
      if (is_new) {
        Peer peer = primaries_[i].NewPeer(address);
        known->second = Inspect(peer).ok();
      }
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
    if (const int64_t writes = now.WritesSince(before); shows_writes() && writes != 0) {
      return fmt::format("source {} has run {} write commands", now.address, writes);
    }
  }
  return "";
}

}  // namespace kdb::migrate::follow
