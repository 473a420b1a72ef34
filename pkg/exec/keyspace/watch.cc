#include "pkg/exec/keyspace/watch.h"

#include <algorithm>
#include <string>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/keyspace.h"
#include "pkg/storage/system_record.h"

namespace kdb::exec {
namespace {

struct Seen {
  bool live = false;          // its time has not come
  bool hides_fields = false;  // some have expired, and the expiry step will change its rev
  uint64_t rev = 0;           // of its head, also of one whose time has come; 0: there is none
};

absl::StatusOr<Seen> Look(const Environment& env, std::string_view key, uint8_t database) {
  std::string record_key, record;
  const Partition partition = PartitionOf(key, database);
  HeadKey(partition, key, &record_key);
  KDB_ASSIGN_OR_RETURN(bool found, env.reader.Get(record_key, &record));
  if (!found) return Seen{};
  Head head;
  if (!DecodeHead(record, &head)) return BadHead(record);
  return Seen{
      .live = !Expired(env, partition.slot, head),
      .hides_fields = head.fields.count > 0 && Expired(env, partition.slot, head.first_field_ms()),
      .rev = head.rev};
}

// Readers of a snapshot have no counter of their own: it is the snapshot's.
absl::StatusOr<uint64_t> GroupRev(const Environment& env) {
  if (env.writer != nullptr) return *env.rev;
  KDB_ASSIGN_OR_RETURN(storage::SystemRecord system, storage::ReadSystemRecord(env.reader));
  return system.rev;
}

}  // namespace

absl::StatusOr<uint64_t> WatchVersion(const Environment& env, std::string_view key) {
  KDB_ASSIGN_OR_RETURN(Seen seen, Look(env, key, env.database));
  if (seen.live) return 2 * seen.rev;
  KDB_ASSIGN_OR_RETURN(uint64_t rev, GroupRev(env));
  return 2 * rev + 1;
}

absl::StatusOr<bool> Unchanged(const Environment& env, std::string_view key, uint8_t database,
                               uint64_t version) {
  KDB_ASSIGN_OR_RETURN(Seen seen, Look(env, key, database));
  if (KDB_MUTANT(run_aborts_every_watch) && env.borrowing != nullptr) return false;
  const bool was_there = version % 2 == 0;
  const uint64_t rev = version / 2;
  if (was_there || seen.live)
    return was_there && seen.live && seen.rev == rev && !seen.hides_fields;
  if (KDB_MUTANT(absent_key_aborts)) return false;
  // It may have come and gone. One that had expired before was written before, too.
  KDB_ASSIGN_OR_RETURN(const uint64_t deleted, LastDeletion(env, PartitionOf(key, database), key));
  return std::max(seen.rev, deleted) <= rev;
}

}  // namespace kdb::exec
