#include "pkg/exec/keyspace/expired_count.h"

#include <string>

#include "pkg/base/coding.h"
#include "pkg/base/status.h"

namespace kdb::exec {
namespace {

constexpr std::string_view kExpiredCountKey = "\xFF\xFF\x10";
constexpr std::string_view kExpiredFieldCountKey = "\xFF\xFF\x11";

absl::StatusOr<uint64_t> ReadExpiredCount(const storage::Reader& reader, std::string_view key) {
  std::string record;
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(key, &record));
  if (!found) return 0;
  if (record.size() != sizeof(uint64_t)) {
    return absl::DataLossError("a record with the count of expired keys or fields is damaged");
  }
  return LoadLittle<uint64_t>(record.data());
}

absl::Status RaiseExpiredCount(Environment& env, std::string_view key, uint64_t more) {
  KDB_ASSIGN_OR_RETURN(const uint64_t count, ReadExpiredCount(env.reader, key));
  std::string record;
  AppendLittle(record, count + more);
  env.writer->Put(key, record);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<uint64_t> ExpiredCount(const storage::Reader& reader) {
  return ReadExpiredCount(reader, kExpiredCountKey);
}

absl::StatusOr<uint64_t> ExpiredFieldCount(const storage::Reader& reader) {
  return ReadExpiredCount(reader, kExpiredFieldCountKey);
}

absl::Status CountExpired(Environment& env) {
  if (env.level < kStreamLevel) return absl::OkStatus();
  return RaiseExpiredCount(env, kExpiredCountKey, 1);
}

absl::Status CountExpiredFields(Environment& env, uint64_t fields) {
  if (env.level < kStepLevel) return absl::OkStatus();
  return RaiseExpiredCount(env, kExpiredFieldCountKey, fields);
}

}  // namespace kdb::exec
