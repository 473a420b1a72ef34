#include "pkg/backup/restore/rdb_export.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/exec/dump/key_export.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/event_rule.h"
#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/exec/scripting/function_store.h"
#include "pkg/kv/system_records.h"
#include "pkg/migrate/quote_key.h"
#include "pkg/rdb/file_writer.h"
#include "pkg/redis/glob.h"

namespace kdb::backup {

class RdbExport::Impl {
 public:
  Impl(Sink sink, Options options)
      : options_(std::move(options)),
        file_(std::move(sink), options_.rewrite_start ? Sink(options_.rewrite_start) : Sink()) {}

  absl::Status AddSlots(const storage::Reader& state, std::span<const shard::Slot> slots,
                        exec::LogCalendar calendar) {
    KDB_RETURN_IF_ERROR(KeepNewestLibraries(state));
    KDB_ASSIGN_OR_RETURN(const exec::ExpiryHold hold, exec::ReadHold(state));
    exec::KeyExport out(state, file_,
                        {calendar.LogOf(options_.now_ms), hold, options_.drop_field_expiry,
                         options_.padding, calendar, options_.stream_extras});
    for (const shard::Slot slot : slots) {
      // Redis refuses a file that has a key twice.
      if (slot >= shard::kSlots || added_[slot]) {
        return absl::InvalidArgumentError(fmt::format("slot {} is invalid or repeated", slot));
      }
      added_.set(slot);
      KDB_RETURN_IF_ERROR(AddSlot(state, slot, out));
    }
    expiring_fields_ += out.expiring_fields();
    streams_with_extras_ += out.streams_with_extras();
    held_keys_ += out.held_keys();
    documents_ += out.documents();
    return absl::OkStatus();
  }

  absl::Status Finish() {
    for (const auto& [name, library] : libraries_.libraries) {
      if (TakesLibraries()) KDB_RETURN_IF_ERROR(file_.AddLibrary(library.code));
    }
    return file_.Finish();
  }

  uint64_t keys() const { return keys_; }
  uint64_t expiring_fields() const { return expiring_fields_; }
  uint64_t streams_with_extras() const { return streams_with_extras_; }
  uint64_t held_keys() const { return held_keys_; }
  uint64_t documents() const { return documents_; }
  const std::set<int>& limited_databases() const { return limited_databases_; }
  const std::set<int>& streamed_databases() const { return streamed_databases_; }
  std::vector<std::string> omitted_libraries() const {
    std::vector<std::string> names;
    for (const auto& [name, library] : libraries_.libraries) {
      if (!TakesLibraries()) names.push_back(name);
    }
    return names;
  }

 private:
  bool TakesLibraries() const { return TakesAll() && options_.databases.takes_all(); }
  bool TakesAll() const { return options_.match.empty() || options_.match == "*"; }

  bool IsWantedHead(std::string_view key) const {
    return key.size() >= exec::kKeyPrefixBytes &&
           exec::KindOfRecord(key) == exec::RecordKind::kHead &&
           (TakesAll() || redis::GlobMatch(options_.match, key.substr(exec::kKeyPrefixBytes)));
  }

  absl::Status AddKey(std::string_view record_key, std::string_view head, exec::KeyExport& out) {
    const uint64_t source = exec::DatabaseOfRecord(record_key);
    const std::optional<uint64_t> target = options_.databases.TargetOf(source);
    if (!target) return absl::OkStatus();
    if (options_.wanted && !options_.wanted(record_key.substr(exec::kKeyPrefixBytes))) {
      return absl::OkStatus();
    }
    const absl::StatusOr<bool> written = out.Add(record_key, head, static_cast<uint8_t>(*target));
    if (absl::IsInvalidArgument(written.status())) {
      return absl::InvalidArgumentError(fmt::format(
          "the key {} in database {}: {}; name the server that will load the file with --for",
          migrate::QuoteKey(record_key.substr(exec::kKeyPrefixBytes)), source,
          std::string(written.status().message())));
    }
    KDB_RETURN_IF_ERROR(written.status());
    keys_ += *written ? 1 : 0;
    return absl::OkStatus();
  }

  absl::Status AddSlot(const storage::Reader& state, shard::Slot slot, exec::KeyExport& out) {
    exec::SlotAudit audit;
    const kv::KeyRange range = kv::RecordsOfSlot(slot);
    const std::unique_ptr<storage::Iterator> records = state.NewScan(range.lower, range.upper);
    for (records->SeekToFirst(); records->Valid(); records->Next()) {
      audit.Add(records->key(), records->value());
      if (exec::IsLimitRecord(records->key(), records->value()) &&
          options_.databases.TargetOf(shard::DatabaseIn(slot))) {
        limited_databases_.insert(shard::DatabaseIn(slot));
      }
      if (exec::IsEventRuleKey(records->key()) &&
          options_.databases.TargetOf(shard::DatabaseIn(slot))) {
        streamed_databases_.insert(shard::DatabaseIn(slot));
      }
      if (IsWantedHead(records->key())) {
        KDB_RETURN_IF_ERROR(AddKey(records->key(), records->value(), out));
      }
    }
    KDB_RETURN_IF_ERROR(records->status());

    std::string bytes;
    kv::SlotRecord record;
    KDB_ASSIGN_OR_RETURN(const bool found, state.Get(kv::SlotKey(slot), &bytes));
    if (found) {
      KDB_ASSIGN_OR_RETURN(record, kv::DecodeSlotRecord(bytes));
    }
    return audit.Check(slot, record.keys, record.expires);
  }

  absl::Status KeepNewestLibraries(const storage::Reader& state) {
    std::string bytes;
    KDB_ASSIGN_OR_RETURN(const bool found, state.Get(exec::LibrarySetKey(), &bytes));
    if (!found) return absl::OkStatus();
    std::optional<exec::LibrarySet> set = exec::DecodeLibrarySet(bytes);
    if (!set) return absl::DataLossError("the function libraries are damaged");
    if (const std::string_view stamp = exec::StampOfLibrarySet(bytes); stamp > library_stamp_) {
      library_stamp_ = stamp;
      libraries_ = *std::move(set);
    }
    return absl::OkStatus();
  }

  const Options options_;
  rdb::FileWriter file_;
  exec::SlotSet added_;
  exec::LibrarySet libraries_;
  std::string library_stamp_;
  uint64_t keys_ = 0;
  uint64_t expiring_fields_ = 0;
  uint64_t streams_with_extras_ = 0;
  uint64_t held_keys_ = 0;
  uint64_t documents_ = 0;
  std::set<int> limited_databases_;
  std::set<int> streamed_databases_;
};

RdbExport::RdbExport(Sink sink, Options options)
    : impl_(std::make_unique<Impl>(std::move(sink), std::move(options))) {}
RdbExport::~RdbExport() = default;

absl::Status RdbExport::AddSlots(const storage::Reader& state, std::span<const shard::Slot> slots,
                                 exec::LogCalendar calendar) {
  return impl_->AddSlots(state, slots, calendar);
}
absl::Status RdbExport::Finish() { return impl_->Finish(); }
uint64_t RdbExport::keys() const { return impl_->keys(); }
uint64_t RdbExport::expiring_fields() const { return impl_->expiring_fields(); }
uint64_t RdbExport::streams_with_extras() const { return impl_->streams_with_extras(); }
uint64_t RdbExport::held_keys() const { return impl_->held_keys(); }
uint64_t RdbExport::documents() const { return impl_->documents(); }
const std::set<int>& RdbExport::limited_databases() const { return impl_->limited_databases(); }
const std::set<int>& RdbExport::streamed_databases() const { return impl_->streamed_databases(); }
std::vector<std::string> RdbExport::omitted_libraries() const { return impl_->omitted_libraries(); }

}  // namespace kdb::backup
