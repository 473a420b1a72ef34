// Generates a log that passes through all apply levels, and applies it to a cold replica.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/kv/loans/loan_fixture_test.h"
#include "pkg/kv/moves/move_step.h"
#include "pkg/testing/commands/command_drawer.h"
#include "pkg/testing/determinism/coverage_test.h"
#include "pkg/testing/determinism/history_test.h"
#include "pkg/wire/import.h"

namespace kdb::determinism {

struct LogOptions {
  uint64_t seed = 1;
  uint32_t last_level = kv::kApplyLevel;
  // Below kDigestLevel an empty batch precedes each expiry step, as leaders after 0.3.0 logged it.
  bool guard_old_steps = true;
};

class LogGenerator {
 public:
  explicit LogGenerator(const LogOptions& options);

  // Goes on until the log has every row and every limit, or is far too long. Call it once.
  History Generate();
  const Coverage& coverage() const { return coverage_; }

 private:
  struct Session {
    uint64_t id = 0;
    uint64_t seq = 0;
  };

  // An op that has got `unfinished`.
  struct Unfinished {
    std::vector<std::string> args;
    uint8_t database = 0;
    std::string cursor;
  };

  void AddSomething();
  // These apply what they append.
  const Outcome& ApplyLast() { return outcome_ = cold_.Apply(log_.log().back()); }
  const Outcome& Add(kv::EntryKind kind, std::string_view body = {});
  void AddOther();
  void AddQuietStretch();
  void AddHold();
  void AddDemotion();
  void AddExpiryStep();
  bool HasGarbage() const;

  // --- Batches, in log_batches_test.cc.
  // The reply is valid until the next entry.
  wire::BatchReply Send(std::vector<wire::Op> ops, size_t op_memory);
  wire::BatchReply SendAs(const wire::BatchHeader& header, const std::vector<wire::Op>& ops,
                          size_t op_memory);
  void OwnSlotsOf(const std::vector<wire::Op>& ops);
  void AddClientBatch();
  void AddWatch();
  void AddConditions();
  void AddOddBatch();
  void AddLimitCase();
  void AddExpiringFields();
  void AddTemplatePayload();
  std::vector<std::string> DrawCommand();
  wire::Op DrawOp();
  wire::Op OpOf(std::vector<std::string> args, uint8_t database);
  wire::Op OpOf(std::string_view line);
  static wire::Op Transaction(const std::vector<wire::Op>& commands);
  uint8_t DrawDatabase();
  size_t DrawOpMemory();

  // --- Libraries, in log_libraries_test.cc.
  void AddLibraryCase();
  wire::Op LoadLibrary();
  void CallLibrary();

  // --- The limits of databases, in log_limits_test.cc.
  void AddDatabaseLimit();
  void AddMeasurement(uint8_t database);

  // --- Event streams, in log_events_test.cc.
  void AddEventStream();

  // --- Moves, in log_moves_test.cc. A slot leaves the group, and then comes back.
  void AddMove(uint8_t database);
  uint64_t Step(kv::MoveStep::Kind kind, shard::Slot slot, uint64_t attempt = 0);
  void Import(const wire::Import& import);

  // --- Steps, in log_steps_test.cc.
  void AddLargeKeyCase();
  // Something happens between two steps. `write` changes the large key.
  void DisturbSteps(std::string_view write);
  void SendStep(wire::Op op);
  // Returns the next step of one of the unfinished ops.
  wire::Op TakeUnfinished();
  void DamageCursor(std::string& cursor);
  void KeepUnfinished(const std::vector<wire::Op>& ops, const wire::BatchReply& reply);
  size_t OpenCopiesIn(shard::Slot slot) const;

  // --- Loans, in log_loans_test.cc. The group is a lender or the home, and peers do the rest.
  void AddRound();
  void UpdatePeers();
  std::vector<wire::Op> DrawRoundOps(uint64_t home, bool by_keys);
  std::string SendInRound(uint64_t gid, const wire::Op& op, size_t op_memory);
  // Others want the slots of a round that has borrowed or held them.
  void AddRivals(kv::TestRound& round);
  // Others want a locked key, and change its neighbors.
  void AddKeyRivals(kv::TestRound& round);

  uint32_t level() const { return outcome_.level; }

  const LogOptions options_;
  Random random_;
  testing::CommandDrawer drawer_;
  kv::LogBuilder log_;
  ColdReplica cold_;
  Outcome outcome_;  // of the newest entry
  Coverage coverage_{options_.last_level};
  std::vector<Session> sessions_;
  exec::SlotSet owned_;
  uint64_t move_ = 10;
  size_t limit_cases_ = 0;
  size_t large_key_cases_ = 0;
  uint64_t rounds_ = 0;
  std::optional<kv::LoanPeers> peers_;
  bool peers_lock_keys_ = false;
  bool peers_ahead_ = false;
  std::vector<Unfinished> unfinished_;          // the oldest are abandoned
  std::deque<std::vector<std::string>> texts_;  // ops point into them
};

}  // namespace kdb::determinism
