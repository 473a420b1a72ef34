// Judges whether transactions on accounts were strictly serializable. An account is a string, and
// each write appends an entry that names its transaction. So the accounts' last values give the
// order of all writes, and a length says which of them a transaction saw.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/testing/sim/op_log.h"

namespace kdb::sim {

// Not thread-safe. Times are those of the simulation, in nanoseconds.
class AccountHistory {
 public:
  static constexpr size_t kEntryBytes = 6;

  // The state of an account before the transaction's own write.
  struct Sight {
    size_t account = 0;
    size_t bytes = 0;
    std::optional<std::string> text = {};  // if it read all of it
  };

  // `sign` is '+' or '-' for the halves of a transfer, and '=' for a lone write.
  static std::string Entry(char sign, size_t transaction);
  // A transfer's amount is its number plus one, so all accounts together have the balance 0.
  static int64_t BalanceOf(std::string_view account);

  // Returns the transaction's number. It will append `entries` entries, each to another account.
  // Those of one connection keep their order on each account; connection 0 has no order.
  size_t Begin(uint64_t connection, size_t entries, int64_t now);
  void Done(size_t transaction, std::vector<Sight> sights, int64_t now);
  // It was not executed, and never will be. Without Done or Refused, its outcome is unknown.
  void Refused(size_t transaction) { transactions_[transaction].outcome = Outcome::kNothing; }
  // It got a null, which needs a write to one of the `watched` accounts since their WATCH was sent.
  // If it watched absent keys, Check asks `lost_neighbor` whether one's slot has lost a key since.
  void Aborted(size_t transaction, std::vector<size_t> watched, int64_t watch_call, int64_t now,
               std::function<bool()> lost_neighbor = {});
  // Asks the aborted transaction's `lost_neighbor` now, so that later deletions excuse nothing.
  void IgnoreLaterDeletions(size_t transaction);

  // Returns the first violation, or nothing. No write came after `accounts` were read.
  std::string Check(std::span<const std::string> accounts) const;

 private:
  struct Transaction {
    uint64_t connection = 0;
    size_t entries = 0;
    int64_t call = 0;
    int64_t ret = 0;
    Outcome outcome = Outcome::kOpen;
    std::vector<Sight> sights = {};
  };
  struct Abort {
    size_t transaction = 0;
    std::vector<size_t> watched;
    int64_t from = 0;
    int64_t to = 0;
    std::function<bool()> lost_neighbor;
  };
  using Writers = std::vector<std::vector<size_t>>;  // by account, then by entry
  class Graph;

  std::string CheckWrites(const Writers& writers) const;
  std::string CheckSights(std::span<const std::string> accounts, const Writers& writers) const;
  std::string CheckAborts(const Writers& writers) const;
  void AddDataOrder(const Writers& writers, Graph& graph) const;
  void AddConnectionOrder(Graph& graph) const;
  void AddRealTime(Graph& graph) const;

  std::vector<Transaction> transactions_;
  std::vector<Abort> aborts_;
};

}  // namespace kdb::sim
