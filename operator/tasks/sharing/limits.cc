// Follows spec.databases. The servers refuse a change that endangers stored keys, and only the
// entry's `confirm` overrides that. Messages have no figures that change: each change of the status
// starts another pass.
#include <fmt/format.h>

#include <algorithm>
#include <string>

#include "operator/tasks/tasks.h"
#include "pkg/base/size_text.h"
#include "pkg/shard/database.h"

namespace kdb::tasks {
namespace {

// A call to a group without a leader would hold up the pass.
bool OwnerLacksLeader(const Scope& scope, uint32_t database) {
  const uint32_t slot = shard::SlotOfDatabase(database);
  return std::ranges::any_of(scope.catalog->slots(), [&](const catalog::SlotRange& range) {
    return range.first() <= slot && slot <= range.last() && scope.IsCore(range.gid()) &&
           std::ranges::none_of(scope.Group(range.gid()), &Server::Leads);
  });
}

absl::StatusOr<limitspb::SetReply> SendLimit(Scope& scope, uint32_t database, uint64_t bytes,
                                             const api::DatabaseLimit& policy, bool confirmed) {
  limitspb::Change change;
  change.set_number(database);
  change.set_max_bytes(bytes);
  change.set_evicts(policy.evicts());
  change.set_eviction(static_cast<limitspb::Eviction>(policy.eviction()));
  change.set_confirmed(confirmed);
  return scope.database.SetLimit(*scope.catalog, change);
}

Outcome LimitError(uint32_t database, const absl::Status& error) {
  const std::string text = fmt::format("database {}: {}", database, std::string(error.message()));
  return absl::IsInvalidArgument(error) ? Fail("LimitInvalid", text)
                                        : Retry("SettingLimits", absl::UnavailableError(text));
}

Outcome AskForConfirmation(uint32_t database, const api::DatabaseLimit& limit,
                           limitspb::SetReply::Outcome refusal) {
  const std::string danger =
      refusal == limitspb::SetReply::HAS_KEYS
          ? "has keys, and a cache may lose any of them"
          : fmt::format("holds more than {}, so it would {} at once", limit.max_size,
                        limit.evicts() ? "evict keys" : "refuse writes");
  return Fail("ConfirmationNeeded",
              fmt::format("database {} {}. The new limit is not set: correct its entry in "
                          "spec.databases, or add `confirm: {}` to it",
                          database, danger, limit.Confirmation(database)));
}

Outcome ChangeLimit(Scope& scope, const limitspb::Database& present,
                    const api::DatabaseLimit& limit) {
  const uint32_t database = present.number();
  const absl::StatusOr<uint64_t> bytes = ParseSize(limit.max_size);
  if (!bytes.ok()) return LimitError(database, bytes.status());
  if (*bytes == 0) {
    return LimitError(database,
                      absl::InvalidArgumentError("maxSize is 0; for no limit, remove the entry"));
  }
  if (present.max_bytes() == *bytes && shard::EvictionRank(present) == shard::EvictionRank(limit))
    return Done();
  if (!scope.floor.done()) return scope.floor;
  // Another try would make a cache of a queue as soon as that is empty for a moment.
  if (!limit.held_back.empty()) return Fail("ConfirmationNeeded", limit.held_back);
  const auto reply =
      SendLimit(scope, database, *bytes, limit, limit.confirm == limit.Confirmation(database));
  if (!reply.ok()) return LimitError(database, reply.status());
  if (reply->outcome() == limitspb::SetReply::DONE) return Done();
  Outcome held = AskForConfirmation(database, limit, reply->outcome());
  scope.held_limits[database] = held.message;
  return held;
}

Outcome KeepLimit(Scope& scope, uint32_t database, const api::DatabaseLimit& limit) {
  const auto present = scope.database.GetLimit(*scope.catalog, database);
  if (!present.ok()) return LimitError(database, present.status());
  Outcome outcome = ChangeLimit(scope, *present, limit);
  // A safer policy applies at once, even if its new size is refused.
  if (outcome.kind == Outcome::Kind::kFail &&
      shard::EvictionRank(limit) < shard::EvictionRank(*present)) {
    const auto reply = SendLimit(scope, database, present->max_bytes(), limit, /*confirmed=*/true);
    if (!reply.ok()) return LimitError(database, reply.status());
  }
  return outcome;
}

Outcome ReleaseLimit(Scope& scope, uint32_t database) {
  const auto present = scope.database.GetLimit(*scope.catalog, database);
  if (!present.ok()) return LimitError(database, present.status());
  if (present->max_bytes() != 0) {
    if (!scope.floor.done()) return scope.floor;
    const auto reply = SendLimit(scope, database, 0, {}, /*confirmed=*/false);
    if (!reply.ok()) return LimitError(database, reply.status());
  }
  scope.released_databases.insert(database);
  return Done();
}

Outcome AwaitLimit(uint32_t database, const char* state) {
  return Deferred("SettingLimits", fmt::format("database {} {}", database, state));
}

}  // namespace

Outcome KeepLimits(Scope& scope) {
  const api::Sharing& sharing = scope.cluster.sharing;
  Outcome worst;
  for (const auto& [database, limit] : sharing.databases) {
    if (sharing.recorded_databases.contains(database)) continue;
    KeepWorse(AwaitLimit(database, "is about to get its limit"), &worst);
  }
  for (const uint32_t database : sharing.recorded_databases) {
    if (OwnerLacksLeader(scope, database)) {
      KeepWorse(AwaitLimit(database, "is in a group without a leader"), &worst);
      continue;
    }
    const auto entry = sharing.databases.find(database);
    const Outcome outcome = entry == sharing.databases.end()
                                ? ReleaseLimit(scope, database)
                                : KeepLimit(scope, database, entry->second);
    KeepWorse(outcome, &worst);
    if (outcome.kind == Outcome::Kind::kRetry) break;  // each further call may time out, too
  }
  return worst;
}

}  // namespace kdb::tasks
