// Executes one log entry on the replicated state.
//
// From kDigestLevel on, the result and the changes depend only on the entry, the state and the
// rules. An executor lives for one entry and has its own meter. Below that level, CarriedMeter
// passes a count from one entry to the next. The executor cannot reach a setting or a clock:
// scripts/checks/layering.py checks that.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/base/payload.h"
#include "pkg/exec/executor.h"
#include "pkg/kv/entry.h"
#include "pkg/kv/loans/ledger.h"
#include "pkg/kv/op_runner.h"
#include "pkg/kv/rules.h"
#include "pkg/kv/sessions.h"
#include "pkg/kv/slots.h"
#include "pkg/redis/databases.h"
#include "pkg/storage/overlay.h"
#include "pkg/storage/system_record.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {

inline constexpr size_t kBatchCodes = static_cast<size_t>(wire::BatchCode::kDiskFull) + 1;

// Counts what was executed, for metrics.
struct ApplyCounts {
  uint64_t entries = 0;
  uint64_t repeats = 0;
  std::array<uint64_t, kBatchCodes> batches = {};
  ResultCounts results = {};
};

// The part of the replicated state that is also in memory. It is loaded from the engine.
struct GroupState {
  storage::SystemRecord system;
  Slots slots;
  Sessions sessions;
  Ledger ledger;
  exec::ExpiryBounds expiries;
  exec::ExpiryHold hold;
  // The databases with a limit, among those whose slots are owned or frozen.
  redis::DatabaseSet limited;
  redis::DatabaseSet streamed;  // the same for those with an event stream

  // Reads whether the slot's database has a limit or an event stream: after a start, and when it
  // becomes owned.
  absl::Status LookAtDatabase(const storage::Reader& reader, shard::Slot slot);
  // Lets the expiry step look at the slot if it has keys with an expiry, or garbage.
  absl::Status LookForExpiries(const storage::Reader& reader, shard::Slot slot);
};

// Below kDigestLevel, an expiry step goes on with the meter of the last batch, and skips hashes
// when that passes op-memory. A restart loses the count, so replicas can differ. It stays because
// old logs must replay with their results.
struct CarriedMeter {
  std::optional<storage::Overlay::Meter> meter;
  size_t op_memory;  // of the newest stamp
};

// Not thread-safe.
class EntryExecutor {
 public:
  // All outlive the executor.
  struct Parts {
    const Rules& rules;
    const GroupRecord& group;
    GroupState& state;
    storage::Overlay& overlay;
    exec::ScriptRunner& scripts;
    exec::Outbox& outbox;
    ApplyCounts& counts;
    CarriedMeter& carried;
    exec::OnDueKeys on_due;
    LoadMeter* load = nullptr;
  };
  explicit EntryExecutor(const Parts& parts);

  // Executes the entry at the system record's applied index, and adds it to the running digest.
  // `entry` is null for an entry of Raft's own, and an error for one that cannot be decoded.
  // A non-OK status is the engine's, and nothing may be kept then.
  absl::StatusOr<Payload> Execute(const absl::StatusOr<DecodedEntry>* entry);
  // The steps that its ops have spent.
  int64_t steps() const { return steps_; }

 private:
  // The fields of exec::Environment that depend on the kind of entry.
  struct Setup {
    size_t max_op_bytes = SIZE_MAX;
    bool background = false;
    std::optional<absl::FunctionRef<std::string()>> subscribers = {};
    redis::Receivers* receivers = nullptr;
  };

  absl::StatusOr<Payload> ExecuteKind(const DecodedEntry& entry);
  absl::StatusOr<Payload> ExecuteStampedBatch(std::string_view body);
  absl::StatusOr<Payload> ExecuteBatch(std::string_view bytes, const BatchStamp& stamp);
  absl::StatusOr<std::string> ExecuteNext(const wire::BatchHeader& header, std::string_view bytes,
                                          const BatchStamp& stamp);
  absl::Status RunOps(const wire::Batch& batch, exec::Environment& env,
                      wire::BatchReplyBuilder& results);
  // `spent`: the entry's budget is used up.
  absl::Status RunLoanOp(const wire::Op& op, bool spent, exec::Environment& env,
                         wire::BatchReplyBuilder& results);
  Payload OpenSession();
  Payload EndSessions(std::string_view body);
  absl::StatusOr<Payload> Expire(std::string_view body);
  absl::StatusOr<Payload> SetLimit(std::string_view body);
  absl::StatusOr<Payload> TakeMeasurement(std::string_view body);
  Payload Own(std::string_view body);
  Payload Move(std::string_view body);
  Payload SetRole(std::string_view body);
  Payload RaiseLevel(std::string_view body);
  Payload Refuse(wire::BatchCode code, const wire::BatchHeader& header = {}, uint64_t last = 0);
  exec::Environment NewEnvironment(const Setup& setup);
  void AddToDigest(std::string_view result);

  const Parts parts_;
  GroupState& state_;
  storage::SystemRecord& system_;
  exec::SlotAccess access_;
  std::optional<storage::Overlay::Meter> meter_;  // nullopt: the carried one counts
  int64_t steps_ = 0;
};

}  // namespace kdb::kv
