#include "pkg/server/limits/limit_calls.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/base/size_text.h"
#include "pkg/base/status.h"
#include "pkg/kv/limits/database_meter.h"
#include "pkg/kv/limits/limit_entries.h"
#include "pkg/shard/database.h"
#include "pkg/shard/database_limit.h"

namespace kdb::server {
namespace {

struct DescribedDatabase {
  limitspb::Database database;
  uint64_t least_bytes = 0;  // a cache must not evict because of a sample
};

absl::Status DatabaseNotServed(uint32_t number) {
  return absl::UnavailableError(fmt::format(
      "the slot of database {} is migrating, or is locked by a cross-shard transaction: try again",
      number));
}

absl::StatusOr<DescribedDatabase> DescribeDatabase(const kv::ShardState& state, uint64_t gid,
                                                   uint8_t number, bool estimate,
                                                   uint64_t new_limit = 0) {
  KDB_ASSIGN_OR_RETURN(const kv::ShardState::View view, state.NewView());
  if (number == 0 && !view.ownership->owned.all()) return shard::CheckLimit(number);
  if (!view.ownership->records[shard::SlotOfDatabase(number)].held()) {
    return DatabaseNotServed(number);
  }
  const kv::SnapshotCounts counts(*view.snapshot, view.counts);
  KDB_ASSIGN_OR_RETURN(const auto record, exec::CountedRecordOf(*view.snapshot, counts, number));
  KDB_RETURN_IF_ERROR(counts.status());
  kv::SizeEstimate size{record.limit.used_bytes, record.limit.used_bytes};
  // The record's size is too low while the leader still counts a large database.
  const bool lowers =
      new_limit != 0 && new_limit >= size.likely && new_limit < record.limit.max_bytes;
  if (estimate && (record.limit.max_bytes == 0 || lowers) && record.keys > 0) {
    KDB_ASSIGN_OR_RETURN(size, kv::EstimateDatabase(*view.snapshot, number));
  }
  limitspb::Database database;
  database.set_number(number);
  database.set_gid(gid);
  database.set_max_bytes(record.limit.max_bytes);
  database.set_evicts(record.limit.evicts);
  database.set_eviction(static_cast<limitspb::Eviction>(record.limit.eviction));
  database.set_used_bytes(size.likely);
  database.set_keys(record.keys);
  database.set_evicted_keys(record.limit.evicted_keys);
  database.set_full(record.limit.full);
  return DescribedDatabase{std::move(database), size.at_least};
}

bool IsBelowStored(const limitspb::Change& change, const limitspb::Database& now) {
  const bool tightens = now.max_bytes() == 0 || change.max_bytes() < now.max_bytes();
  return change.max_bytes() != 0 && tightens && change.max_bytes() < now.used_bytes();
}

absl::StatusOr<limitspb::SetReply> ReplyToChange(const limitspb::Change& change,
                                                 limitspb::SetReply reply,
                                                 const absl::StatusOr<Payload>& bytes) {
  if (raftnode::IsDiskFull(bytes.status())) return bytes.status();
  if (!bytes.ok()) return absl::UnavailableError(bytes.status().message());
  KDB_ASSIGN_OR_RETURN(const kv::LimitResult result, kv::DecodeLimitResult(bytes->view()));
  limitspb::Database& database = *reply.mutable_database();
  if (result.code == kv::LimitResult::Code::kHasKeys) {
    reply.set_outcome(limitspb::SetReply::HAS_KEYS);
    reply.set_reason(fmt::format("database {} has {} key{}, and {}", change.number(),
                                 database.keys(), database.keys() == 1 ? "" : "s",
                                 database.evicts()
                                     ? "the new policy evicts keys without an expiry sooner"
                                     : "a cache may lose any of them"));
    return reply;
  }
  if (result.code == kv::LimitResult::Code::kHasEventStream) {
    return absl::InvalidArgumentError(
        fmt::format("database {} has an event stream, which eviction could delete: remove its "
                    "notify-keyspace-stream first, or let it refuse writes when full",
                    change.number()));
  }
  if (result.code != kv::LimitResult::Code::kDone) return DatabaseNotServed(change.number());
  const bool limited = change.max_bytes() != 0;
  database.set_max_bytes(change.max_bytes());
  database.set_evicts(limited && change.evicts());
  database.set_eviction(database.evicts() ? change.eviction() : limitspb::EXPIRING_FIRST);
  database.set_full(limited && !change.evicts() && database.used_bytes() > change.max_bytes());
  return reply;
}

}  // namespace

absl::StatusOr<limitspb::Database> GetLimit(const kv::ShardState& state,
                                            const limitspb::GetRequest& request) {
  KDB_RETURN_IF_ERROR(shard::CheckStandaloneLimit(request.number()));
  const auto number = static_cast<uint8_t>(request.number());
  KDB_ASSIGN_OR_RETURN(const DescribedDatabase described,
                       DescribeDatabase(state, request.gid(), number, request.estimate()));
  return described.database;
}

void SetLimit(const kv::ShardState& state, Proposer& proposer, const limitspb::SetRequest& request,
              SetLimitDone done) {
  const limitspb::Change& change = request.change();
  if (absl::Status s = shard::CheckStandaloneLimit(change.number(), change.max_bytes()); !s.ok()) {
    return done(s);
  }
  if (!limitspb::Eviction_IsValid(change.eviction())) {
    return done(absl::InvalidArgumentError("this release does not know that eviction policy"));
  }
  const auto number = static_cast<uint8_t>(change.number());
  kv::LimitChange entry{.database = number,
                        .max_bytes = change.max_bytes(),
                        .evicts = change.evicts(),
                        .confirmed = change.confirmed(),
                        .eviction = static_cast<shard::Eviction>(change.eviction())};
  const auto now =
      DescribeDatabase(state, request.gid(), number, /*estimate=*/true, change.max_bytes());
  if (!now.ok()) return done(now.status());
  if (state.stats().role.demoted()) {
    return done(
        absl::InvalidArgumentError("the cluster is demoted: set the limit at its successor"));
  }
  limitspb::SetReply reply;
  *reply.mutable_database() = now->database;
  if (!change.confirmed() && IsBelowStored(change, now->database)) {
    reply.set_outcome(limitspb::SetReply::BELOW_STORED);
    reply.set_reason(
        fmt::format("database {} holds about {}, which is more than {}: it would {} at once",
                    number, SizeText(now->database.used_bytes()), SizeText(change.max_bytes()),
                    change.evicts() ? "evict keys" : "refuse writes"));
    return done(reply);
  }
  entry.used_bytes = now->least_bytes;
  proposer.Propose(
      kv::EntryKind::kSetLimit, kv::EncodeLimitChange(entry),
      [change, reply, done = std::move(done)](const absl::StatusOr<Payload>& result) mutable {
        done(ReplyToChange(change, std::move(reply), result));
      });
}

}  // namespace kdb::server
