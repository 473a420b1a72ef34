#include "pkg/exec/keyspace/expired_count.h"

#include <string>

#include "pkg/base/coding.h"
#include "pkg/base/status.h"

namespace kdb::exec {
namespace {

constexpr std::string_view kExpiredCountKey = "\xFF\xFF\x10";

}  // namespace

absl::StatusOr<uint64_t> ExpiredCount(const Environment& env) {
  std::string record;
  KDB_ASSIGN_OR_RETURN(const bool found, env.reader.Get(kExpiredCountKey, &record));
  if (!found) return 0;
  if (record.size() != sizeof(uint64_t)) {
    return absl::DataLossError("the record with the count of expired keys is damaged");
  }
  return LoadLittle<uint64_t>(record.data());
}

absl::Status CountExpired(Environment& env) {
  if (env.level < kStreamLevel) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const uint64_t count, ExpiredCount(env));
  std::string record;
  AppendLittle(record, count + 1);
  env.writer->Put(kExpiredCountKey, record);
  return absl::OkStatus();
}

}  // namespace kdb::exec
