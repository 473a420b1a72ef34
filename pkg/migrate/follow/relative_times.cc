#include "pkg/migrate/follow/relative_times.h"

#include <algorithm>
#include <string_view>

#include "pkg/base/status.h"
#include "pkg/redis/command.h"
#include "pkg/redis/databases.h"
#include "pkg/resp/integer.h"

namespace kdb::migrate::follow {
namespace {

// A renamed key counts too: the source no longer knows the expiry under the old name.
bool MaySetRelativeTime(const redis::Command& row, Args args) {
  return row.relative_expiry_from != 0 && args.size() >= row.relative_expiry_from;
}

// Reads the replies to TIME and PTTL. Returns 0 if the key has no expiry.
absl::StatusOr<int64_t> ReadRealExpiry(Peer& source) {
  KDB_ASSIGN_OR_RETURN(const Answer time, source.Next("TIME"));
  KDB_ASSIGN_OR_RETURN(const Answer left, source.Next("PTTL"));
  if (left.number == compare::kNoExpiry) return 0;
  const int64_t seconds = resp::ParseInteger(time[0].text).value_or(-1);
  const int64_t micros = resp::ParseInteger(time[1].text).value_or(-1);
  if (seconds < 0 || seconds > UINT32_MAX || micros < 0) {
    return absl::FailedPreconditionError("the source's reply to TIME is not a valid time");
  }
  const int64_t now_ms = seconds * 1000 + micros / 1000;
  return now_ms + std::min(left.number, INT64_MAX - now_ms);  // a key that is gone becomes due
}

}  // namespace

void RelativeTimes::Note(Args args, uint8_t database, size_t index) {
  const redis::Command* row = redis::FindCommand(args[0]);
  if (row == nullptr || !MaySetRelativeTime(*row, args)) return;
  std::vector<int> positions;
  redis::KeyPositions(*row, args, &positions);
  redis::ForEachKey(*row, args, positions, database, [&](std::string_view key, uint8_t in) {
    keys_.push_back({std::string(key), in, index});
  });
}

absl::Status RelativeTimes::Correct(Peer& source, std::span<Write> writes) const {
  if (keys_.empty()) return absl::OkStatus();
  std::string request;
  for (const Key& key : keys_) {
    request += Encode({"SELECT", std::to_string(key.database)}) + Encode({"TIME"}) +
               Encode({"PTTL", key.name});
  }
  KDB_RETURN_IF_ERROR(source.Send(request));
  std::vector<int64_t> expiries(keys_.size());
  for (int64_t& expiry : expiries) {
    KDB_RETURN_IF_ERROR(source.Next("SELECT").status());
    KDB_ASSIGN_OR_RETURN(expiry, ReadRealExpiry(source));
  }
  for (size_t i = 0; i < keys_.size(); ++i) {
    if (expiries[i] == 0) continue;
    const Key& key = keys_[i];
    Write& write = writes[key.write];
    const auto add = [&write](Words words) {
      write.request += Encode(words);
      ++write.commands;
    };
    if (key.database != write.database) add({"SELECT", std::to_string(key.database)});
    add({"PEXPIREAT", key.name, std::to_string(expiries[i]), "XX"});
    if (key.database != write.database) add({"SELECT", std::to_string(write.database)});
  }
  return absl::OkStatus();
}

}  // namespace kdb::migrate::follow
