#include "pkg/migrate/import/staged_key.h"

#include <fmt/format.h>

#include "pkg/base/status.h"
#include "pkg/migrate/quote_key.h"
#include "pkg/shard/slot.h"

namespace kdb::migrate {

std::string StagedName(std::string_view key, std::string_view run_id) {
  constexpr size_t kPrefixBytes = 200;
  const shard::Slot slot = shard::SlotOf(key);
  // A hash tag in the prefix is the key's own. Without a tag, one number in 1,024 fits.
  for (uint32_t number = 0;; ++number) {
    std::string name =
        fmt::format("{}:kdb-import:{}:{}", key.substr(0, kPrefixBytes), run_id, number);
    if (shard::SlotOf(name) == slot) return name;
  }
}

std::string_view LengthCommandOf(rdb::Kind kind) {
  if (kind == rdb::Kind::kList) return "LLEN";
  if (kind == rdb::Kind::kSet) return "SCARD";
  if (kind == rdb::Kind::kHash) return "HLEN";
  return kind == rdb::Kind::kStream ? "XLEN" : "ZCARD";
}

StagedKey::StagedKey(std::string_view key, rdb::Kind kind, std::string_view expiry, uint64_t run_id,
                     CommandSink& target)
    : key_(key),
      kind_(kind),
      expiry_(expiry),
      run_id_(std::to_string(run_id)),
      name_(StagedName(key, run_id_)),
      run_key_(StagedName(key, "run")),
      target_(target) {}

absl::StatusOr<bool> StagedKey::Begin() {
  KDB_ASSIGN_OR_RETURN(const resp::Reply exists, Ask({"EXISTS", key_}));
  if (exists.integer != 0) return false;
  // The temporary key does not exist yet, so these commands only test the user's rights.
  KDB_RETURN_IF_ERROR(Ask({LengthCommandOf(kind_), name_}).status());
  KDB_RETURN_IF_ERROR(Rename().status());
  KDB_ASSIGN_OR_RETURN(const resp::Reply earlier,
                       Ask({"SET", run_key_, run_id_, "GET", "PX", std::to_string(kStagedTtlMs)}));
  has_written_ = true;
  if (earlier.type == resp::Reply::Type::kBulk &&
      earlier.text.find_first_not_of("0123456789") == std::string_view::npos) {
    KDB_RETURN_IF_ERROR(Ask({"DEL", StagedName(key_, earlier.text)}).status());
  }
  return true;
}

absl::StatusOr<StagedKey::Outcome> StagedKey::Publish(int64_t length) {
  KDB_ASSIGN_OR_RETURN(const resp::Reply found, Ask({LengthCommandOf(kind_), name_}));
  if (found.integer < length) return Outcome::kLost;
  KDB_ASSIGN_OR_RETURN(const resp::Reply replies, Rename());
  if (replies.elements.size() != 3) return absl::AbortedError("EXEC gave an unexpected reply");
  const resp::Reply& timed = replies.elements[0];
  const resp::Reply& renamed = replies.elements[1];
  KDB_RETURN_IF_ERROR(ErrorIn(timed));
  if (renamed.text == "ERR no such key") {  // the text of Redis
    const bool has_expired = timed.integer != 0 || (kind_ == rdb::Kind::kHash && length == 0);
    return has_expired ? Outcome::kPublished : Outcome::kLost;
  }
  KDB_RETURN_IF_ERROR(ErrorIn(renamed));
  return renamed.integer == 0 ? Outcome::kTaken : Outcome::kPublished;
}

// One transaction, so that a kill cannot leave the temporary key without its expiry.
absl::StatusOr<resp::Reply> StagedKey::Rename() {
  KDB_RETURN_IF_ERROR(Ask({"MULTI"}).status());
  KDB_RETURN_IF_ERROR(
      (expiry_ == "0" ? Ask({"PERSIST", name_}) : Ask({"PEXPIREAT", name_, expiry_})).status());
  KDB_RETURN_IF_ERROR(Ask({"RENAMENX", name_, key_}).status());
  KDB_RETURN_IF_ERROR(Ask({"DEL", name_}).status());
  return Ask({"EXEC"});
}

absl::Status StagedKey::Discard() {
  return has_written_ ? Ask({"DEL", name_, run_key_}).status() : absl::OkStatus();
}

absl::StatusOr<resp::Reply> StagedKey::Ask(std::initializer_list<std::string_view> args) {
  KDB_ASSIGN_OR_RETURN(resp::Reply reply, target_.Call(args));
  KDB_RETURN_IF_ERROR(ErrorIn(reply));
  return reply;
}

absl::Status StagedKey::ErrorIn(const resp::Reply& reply) const {
  if (reply.type != resp::Reply::Type::kError) return absl::OkStatus();
  constexpr std::string_view kRights =
      "\n--keep-existing builds a large collection under the name KEY:kdb-import:*, and then "
      "renames it. The user needs to read and write such keys, and needs: +set +restore +exists "
      "+del +renamenx +multi +exec +persist +pexpire +pexpireat +llen +scard +zcard +hlen +xlen";
  return absl::AbortedError(fmt::format("the cluster refused {}: {}{}", QuoteKey(key_), reply.text,
                                        reply.text.starts_with("NOPERM") ? kRights : ""));
}

}  // namespace kdb::migrate
