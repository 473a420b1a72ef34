// Finishes commands across groups that a proxy has abandoned. pkg/rounds/README.md has the
// protocol.
//
// As a lender, it asks the home about each old loan, and sends the verdict to its own group. As a
// home, it sends the lenders their outcomes of each old decision, and then forgets the decision.
// Every step may be repeated, so a new leader simply starts again from the records.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string_view>
#include <utility>

#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/random.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/routing/shard_link.h"
#include "pkg/server/moves/move_source.h"
#include "pkg/shard/slot_table.h"
#include "pkg/wire/loan.h"

namespace kdb::server {

// Not thread-safe: it is made, used and destroyed on its executor, where it reads from the disk.
// Each Mover has one, and drives it.
//
// It works on one loan for each home and one outcome for each lender at a time. That bounds its
// memory, and a group that is down delays no other.
class Settler {
 public:
  // A proxy has this long to finish by itself, in log time.
  static constexpr int64_t kLoanPatienceMs = 1000;
  static constexpr int64_t kDecisionPatienceMs = 2000;
  // After a lender has refused an outcome this often, this leader stops sending it. The loan and
  // the decision stay, because either way out would show half of a transaction.
  static constexpr int kMostRefusals = 3;

  // All outlive it.
  struct Parts {
    uint64_t gid = 0;
    MoveSource& source;
    routing::ShardLinkFactory& links;  // calls its handlers on `executor`
    Executor& executor;
    const Clock& clock;
    obs::Registry& metrics;
    obs::Logger logger;
    uint64_t seed = 0;
  };
  explicit Settler(Parts parts);
  ~Settler();
  Settler(const Settler&) = delete;
  Settler& operator=(const Settler&) = delete;

  // `table` is newer than the last one.
  void SetCatalog(std::shared_ptr<const shard::SlotTable> table);
  // Starts whatever is due, retries what has failed, and sets the gauges. Call it several times a
  // second.
  void Look();

 private:
  struct Channel;
  struct Metrics {
    explicit Metrics(obs::Registry& registry);
    void Show(const kv::LoanBook& book, int64_t now_ms) const;

    obs::Gauge& open;
    obs::Gauge& lent_slots;
    obs::Gauge& locked_keys;
    obs::Gauge& oldest_seconds;
    obs::Gauge& decisions;
    obs::Gauge& refused;
    obs::Counter& committed;
    obs::Counter& aborted;
  };

  // Drops all work.
  void Reset();
  // Starts a pass for each group that has old loans or decisions, and no pass yet.
  void StartPasses();

  // A pass goes through the old loans of one home, in the order of their ids.
  void AskNext(const wire::LoanId& after);
  void OnVerdict(const wire::LoanId& id, const absl::StatusOr<wire::LoanAnswer>& answer);
  // An empty outcome aborts the attempt.
  void EndLoan(const wire::LoanId& id, std::string_view outcome);

  // A pass goes through the old decisions of one lender in the same way.
  void DeliverNext(uint64_t lender, const wire::LoanId& after);
  bool Awaits(const wire::LoanId& id, uint64_t lender) const;
  void ForgetDelivered();

  // Counts the answer to a return if the lender has refused the outcome. Returns Succeeded.
  bool Returned(const wire::LoanId& id, uint64_t lender,
                const absl::StatusOr<wire::LoanAnswer>& answer);
  bool IsGivenUp(const wire::LoanId& id, uint64_t lender) const;
  void ShowRefusals();

  bool IsOld(const kv::Loan& loan) const { return now_ms_ - loan.since_ms >= kLoanPatienceMs; }
  bool IsOld(const kv::Decision& decision) const {
    return now_ms_ - decision.since_ms >= kDecisionPatienceMs;
  }
  bool IsRetired(uint64_t gid) const;
  // The group is abandoned and not retired yet. Its answers do not count: the rescue settles for
  // it.
  bool AwaitsRescue(uint64_t gid) const;
  // Whether the answer is kDone. Logs any other.
  bool Succeeded(uint64_t gid, const absl::StatusOr<wire::LoanAnswer>& answer);
  void OnReadError(const absl::Status& error);
  Channel& channel();
  void CloseChannel();

  const Parts parts_;
  const Metrics metrics_;
  Random random_;
  std::shared_ptr<const shard::SlotTable> table_;  // shared with the router

  // Reset clears all below.
  kv::ShardState::LoansView book_;                             // as of the last look
  int64_t now_ms_ = 0;                                         // the log time of that look
  std::set<uint64_t> asking_;                                  // homes with a pass under way
  std::set<uint64_t> delivering_;                              // lenders with a pass under way
  std::map<wire::LoanId, std::set<uint64_t>> delivered_;       // lenders that have answered kDone
  std::map<std::pair<wire::LoanId, uint64_t>, int> refusals_;  // by attempt and lender
  bool forgetting_ = false;
  bool warned_ = false;
  std::unique_ptr<Channel> channel_;  // null while there is nothing to settle
};

}  // namespace kdb::server
