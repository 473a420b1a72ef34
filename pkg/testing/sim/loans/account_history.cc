#include "pkg/testing/sim/loans/account_history.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <utility>

namespace kdb::sim {
namespace {

// Returns SIZE_MAX if it is no entry.
size_t WriterOfEntry(std::string_view entry) {
  size_t number = SIZE_MAX;
  if (entry.size() == AccountHistory::kEntryBytes) {
    std::from_chars(entry.data() + 1, entry.data() + entry.size(), number);
  }
  return number;
}

}  // namespace

// Says which transactions must precede which. A serial order exists if it has no cycle.
class AccountHistory::Graph {
 public:
  explicit Graph(size_t nodes) : earlier_(nodes) {}

  size_t AddNode() {
    earlier_.emplace_back();
    return earlier_.size() - 1;
  }
  void Order(size_t first, size_t second) {
    if (first != second) earlier_[second].push_back(first);
  }

  // Searches depth first, without recursion. Each node of the result precedes the next.
  std::vector<size_t> FindCycle() const {
    std::vector<size_t> followed(earlier_.size());
    std::vector<bool> on_path(earlier_.size());
    for (size_t root = 0; root < earlier_.size(); ++root) {
      for (std::vector<size_t> path{root}; !path.empty();) {
        const size_t node = path.back();
        on_path[node] = followed[node] < earlier_[node].size();
        if (!on_path[node]) {
          path.pop_back();
          continue;
        }
        const size_t next = earlier_[node][followed[node]++];
        if (on_path[next]) return {path.rbegin(), std::find(path.rbegin(), path.rend(), next) + 1};
        path.push_back(next);
      }
    }
    return {};
  }

 private:
  std::vector<std::vector<size_t>> earlier_;
};

std::string AccountHistory::Entry(char sign, size_t transaction) {
  return fmt::format("{}{:0{}}", sign, transaction, kEntryBytes - 1);
}

int64_t AccountHistory::BalanceOf(std::string_view account) {
  int64_t balance = 0;
  for (size_t at = 0; at < account.size(); at += kEntryBytes) {
    const auto amount = static_cast<int64_t>(WriterOfEntry(account.substr(at, kEntryBytes)) + 1);
    if (account[at] != '=') balance += account[at] == '+' ? amount : -amount;
  }
  return balance;
}

size_t AccountHistory::Begin(uint64_t connection, size_t entries, int64_t now) {
  transactions_.push_back({.connection = connection, .entries = entries, .call = now});
  return transactions_.size() - 1;
}

void AccountHistory::Done(size_t transaction, std::vector<Sight> sights, int64_t now) {
  Transaction& done = transactions_[transaction];
  done.outcome = Outcome::kDone;
  done.ret = now;
  done.sights = std::move(sights);
}

void AccountHistory::Aborted(size_t transaction, std::vector<size_t> watched, int64_t watch_call,
                             int64_t now, std::function<bool()> lost_neighbor) {
  Refused(transaction);
  aborts_.push_back({transaction, std::move(watched), watch_call, now, std::move(lost_neighbor)});
}

void AccountHistory::IgnoreLaterDeletions(size_t transaction) {
  const auto aborted = std::ranges::find(aborts_, transaction, &Abort::transaction);
  if (aborted->lost_neighbor && !aborted->lost_neighbor()) aborted->lost_neighbor = nullptr;
}

std::string AccountHistory::Check(std::span<const std::string> accounts) const {
  Writers writers;
  for (const std::string_view account : accounts) {
    writers.emplace_back();
    for (size_t at = 0; at < account.size(); at += kEntryBytes) {
      const std::string_view entry = account.substr(at, kEntryBytes);
      writers.back().push_back(WriterOfEntry(entry));
      if (writers.back().back() < transactions_.size()) continue;
      return fmt::format("an account has the entry '{}', which nobody wrote", entry);
    }
  }
  if (std::string wrong = CheckWrites(writers); !wrong.empty()) return wrong;
  if (std::string wrong = CheckSights(accounts, writers); !wrong.empty()) return wrong;
  if (std::string wrong = CheckAborts(writers); !wrong.empty()) return wrong;
  Graph graph(transactions_.size());
  AddDataOrder(writers, graph);
  AddConnectionOrder(graph);
  AddRealTime(graph);
  std::vector<size_t> cycle = graph.FindCycle();
  std::erase_if(cycle, [this](size_t node) { return node >= transactions_.size(); });
  if (cycle.empty()) return "";
  return fmt::format("not strictly serializable: transactions {} form a cycle",
                     fmt::join(cycle, " "));
}

std::string AccountHistory::CheckWrites(const Writers& writers) const {
  std::vector<size_t> found(transactions_.size());
  for (const std::vector<size_t>& account : writers) {
    for (const size_t writer : account) ++found[writer];
  }
  for (size_t i = 0; i < transactions_.size(); ++i) {
    const Transaction& transaction = transactions_[i];
    const bool whole = found[i] == transaction.entries && transaction.outcome != Outcome::kNothing;
    if (whole || (found[i] == 0 && transaction.outcome != Outcome::kDone)) continue;
    return fmt::format("{}transaction {} has left {} of its {} entries",
                       transaction.outcome == Outcome::kNothing ? "refused " : "", i, found[i],
                       transaction.entries);
  }
  return "";
}

std::string AccountHistory::CheckSights(std::span<const std::string> accounts,
                                        const Writers& writers) const {
  for (size_t i = 0; i < transactions_.size(); ++i) {
    for (const Sight& sight : transactions_[i].sights) {
      const std::string& last = accounts[sight.account];
      const size_t entries = sight.bytes / kEntryBytes;
      if (sight.bytes % kEntryBytes == 0 && sight.bytes <= last.size() &&
          (!sight.text || last.starts_with(*sight.text)) &&
          (entries == 0 || writers[sight.account][entries - 1] != i)) {
        continue;
      }
      return fmt::format("transaction {} saw a value of account {} that is not in its history", i,
                         sight.account);
    }
  }
  return "";
}

std::string AccountHistory::CheckAborts(const Writers& writers) const {
  for (const Abort& aborted : aborts_) {
    auto overlaps = [&](size_t writer) {
      const Transaction& write = transactions_[writer];
      return write.call <= aborted.to &&
             (write.outcome != Outcome::kDone || write.ret >= aborted.from);
    };
    auto was_written = [&](size_t account) {
      return std::ranges::any_of(writers[account], overlaps);
    };
    if (std::ranges::any_of(aborted.watched, was_written)) continue;
    if (aborted.lost_neighbor && aborted.lost_neighbor()) continue;
    return fmt::format("transaction {} was aborted, but no watched key changed",
                       aborted.transaction);
  }
  return "";
}

void AccountHistory::AddDataOrder(const Writers& writers, Graph& graph) const {
  for (const std::vector<size_t>& account : writers) {
    for (size_t i = 1; i < account.size(); ++i) graph.Order(account[i - 1], account[i]);
  }
  for (size_t i = 0; i < transactions_.size(); ++i) {
    for (const Sight& sight : transactions_[i].sights) {
      const std::vector<size_t>& account = writers[sight.account];
      const size_t entries = sight.bytes / kEntryBytes;
      if (entries > 0) graph.Order(account[entries - 1], i);
      if (entries < account.size()) graph.Order(i, account[entries]);
    }
  }
}

void AccountHistory::AddConnectionOrder(Graph& graph) const {
  std::map<std::pair<uint64_t, size_t>, size_t> last;  // by connection and account
  for (size_t i = 0; i < transactions_.size(); ++i) {
    const Transaction& transaction = transactions_[i];
    if (transaction.connection == 0) continue;
    for (const Sight& sight : transaction.sights) {
      size_t& before = last.try_emplace({transaction.connection, sight.account}, i).first->second;
      graph.Order(std::exchange(before, i), i);
    }
  }
}

// A chain of extra nodes stands for the moments of the replies. So the edges grow only linearly.
void AccountHistory::AddRealTime(Graph& graph) const {
  std::map<int64_t, size_t> moments;
  for (size_t i = 0; i < transactions_.size(); ++i) {
    if (transactions_[i].outcome != Outcome::kDone) continue;
    const auto [moment, is_new] = moments.try_emplace(transactions_[i].ret);
    if (is_new) moment->second = graph.AddNode();
    graph.Order(i, moment->second);
  }
  for (auto it = moments.begin(); it != moments.end(); ++it) {
    if (it != moments.begin()) graph.Order(std::prev(it)->second, it->second);
  }
  for (size_t i = 0; i < transactions_.size(); ++i) {
    const auto later = moments.lower_bound(transactions_[i].call);
    if (later != moments.begin()) graph.Order(std::prev(later)->second, i);
  }
}

}  // namespace kdb::sim
