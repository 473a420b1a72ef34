// For the golden logs: plays the lines of cross-shard transactions, between the log's own group and
// two peers. README.md lists the lines.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/kv/golden/log_line_test.h"
#include "pkg/kv/golden/result_printer_test.h"
#include "pkg/kv/loans/loan_fixture_test.h"

namespace kdb::kv::golden {

// Each Play function returns whole lines. The references must outlive it. Not thread-safe.
class RoundPlayer {
 public:
  // Logs the op at the log's own group, applies it, and returns its reply.
  using LogOp = std::function<std::string(const wire::Op& op)>;

  RoundPlayer(const LogBuilder& log, Replica& replica, const ResultPrinter& printer, LogOp log_op)
      : log_(log), replica_(replica), printer_(printer), log_op_(std::move(log_op)) {}

  // Begins a round of `ops` if the line names a home, and takes the steps that the line lists.
  std::string PlayRound(const Line& line, const std::vector<wire::Op>& ops);
  // Sends one op of a loan to the log's own group.
  std::string PlayLoanOp(const Line& line);
  // Runs the ops at a peer.
  std::string PlayAtPeer(const Line& line, const std::vector<wire::Op>& ops);
  // Lists the loans, decisions and claims of the log's own group.
  std::string PlayLocks();
  // The next line that needs peers gets empty ones, at the level that the log has by then.
  void DropPeers();

 private:
  LoanPeers& Peers();
  void Begin(const Line& line, const std::vector<wire::Op>& ops, std::optional<TestRound>& round);
  wire::Claimant ClaimantOf(const Line& line, const wire::Claimant& otherwise) const;
  // Returns the reply, and adds its text to text_.
  std::string Send(uint64_t gid, const wire::Op& op);
  std::string ClaimsText();

  const LogBuilder& log_;
  Replica& replica_;
  const ResultPrinter& printer_;
  const LogOp log_op_;
  std::optional<LoanPeers> peers_;
  std::map<std::string, std::optional<TestRound>> rounds_;  // by name
  std::string text_;
};

}  // namespace kdb::kv::golden
