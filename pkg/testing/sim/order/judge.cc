#include "pkg/testing/sim/order/judge.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>
#include <vector>

#include "pkg/testing/sim/order/precedence.h"

namespace kdb::order {
namespace {

// Both calls are of one connection, and were sent in this order.
bool MustPrecede(Rule rule, const Call& first, const Call& second) {
  if (rule == Rule::kSlot) return (first.places & second.places).any();
  if (rule == Rule::kDelete) return (first.is_data || first.pushes) && second.deletes;
  return rule == Rule::kStrict || (first.is_data && second.pushes);
}

class Trial {
 public:
  explicit Trial(History& history)
      : history_(history), calls_(history.calls()), facts_(calls_.size()) {}

  void Run() {
    for (size_t number = 0; number < calls_.size(); ++number) Collect(number);
    for (const std::vector<size_t>& log : logs_) OrderWriters(log);
    for (size_t number = 0; number < calls_.size(); ++number) {
      CheckWrites(number);
      if (calls_[number].aborted != kNever && !IsAbortExplained(calls_[number])) {
        history_.Blame(Rule::kOnce, "a call was aborted, but no watched key changed", {number});
      }
      for (const Access& access : calls_[number].accesses) {
        if (!access.seen) continue;
        access.on_log() ? PlaceInLog(number, access) : PlaceInFamily(number, access);
      }
    }
    CheckRules();
  }

 private:
  struct Version {
    size_t writer;
    size_t state;
  };

  bool IsDone(size_t number) const { return calls_[number].outcome == Outcome::kDone; }

  void Collect(size_t number) {
    const Call& call = calls_[number];
    facts_.OrderBeforeAll(number, call.ended);
    if (call.outcome == Outcome::kRefused) return;
    for (const Access& access : call.accesses) {
      if (access.kind == Access::kContent && access.seen) logs_[access.object] = access.content;
      if (!access.on_family() || !access.writes()) continue;
      families_[access.object].push_back({number, access.kind == Access::kSet ? number : kAbsent});
    }
  }

  // Writes to one key keep their order even if their outcomes are unknown.
  void OrderWriters(const std::vector<size_t>& log) {
    std::map<size_t, size_t> last;  // by connection
    for (size_t i = 0; i < log.size(); ++i) {
      if (i > 0) facts_.Order(log[i - 1], log[i]);
      const size_t before = std::exchange(last[calls_.at(log[i]).connection], log[i]);
      if (before > log[i]) history_.Blame(Rule::kSlot, "two writes are swapped", {log[i], before});
    }
  }

  void CheckWrites(size_t number) {
    const Call& call = calls_[number];
    std::vector<ptrdiff_t> counts;
    for (const Access& access : call.accesses) {
      if (access.kind != Access::kAppend) continue;
      counts.push_back(std::ranges::count(logs_[access.object], number));
    }
    const bool left_traces =
        call.stored != kNever || std::ranges::count(counts, 0) != std::ssize(counts);
    if (!left_traces && !IsDone(number)) return;
    const Rule rule = call.multi_key ? Rule::kMultiKey : Rule::kOnce;
    if (call.outcome == Outcome::kRefused) {
      history_.Blame(rule, "a refused call was executed", {number});
    } else if (std::ranges::count(counts, 1) != std::ssize(counts)) {
      history_.Blame(rule, "a write is lost or doubled", {number});
    }
  }

  // "A watched key that does not exist can also abort the transaction when another key of its slot
  // is deleted" (docs/guarantees.md), if "a cross-shard transaction locks the watched key, or locks
  // whole slots of the group". Each log shares its slot with keys that come and go under such
  // locks. A log is absent only until its first write.
  bool IsAbortExplained(const Call& call) const {
    if (!call.watch) return false;
    const Watch watch = *call.watch;
    return watch.absent || std::ranges::any_of(logs_[watch.log], [&](size_t writer) {
             return writer < call.aborted && calls_.at(writer).ended > watch.call;
           });
  }

  void PlaceInLog(size_t number, const Access& access) {
    const std::vector<size_t>& log = logs_[access.object];
    const size_t seen = access.seen.value_or(0);
    if (seen > log.size() || (access.writes() && (seen == log.size() || log[seen] != number)) ||
        !std::equal(access.content.begin(), access.content.end(), log.begin())) {
      return history_.Blame(Rule::kOnce, "a call saw a value that its key never had", {number});
    }
    if (seen > 0) facts_.Order(log[seen - 1], number);
    if (seen < log.size()) facts_.Order(number, log[seen]);
  }

  // A family with one writer has its versions in the order sent. Several may look alike, so the
  // call lies between the first and the last one that it can have seen.
  void PlaceInFamily(size_t number, const Access& access) {
    if (access.object == kSharedFamily) return;
    const Call& call = calls_[number];
    const std::vector<Version>& versions = families_[access.object];
    const bool own = !versions.empty() && calls_[versions[0].writer].connection == call.connection;
    bool found = access.seen == kAbsent;
    size_t after = kNever;
    size_t before = kNever;
    std::vector<size_t> shown;
    for (const auto [writer, state] : versions) {
      if (IsDone(writer) && (own ? writer < number : calls_[writer].ended <= number)) {
        found = false;  // all earlier versions were overwritten by then
        shown.clear();
      }
      if (writer < call.ended && writer != number) shown.push_back(writer);
      if (IsDone(writer) && !found) after = writer;
      if (IsDone(writer) && before == kNever) before = writer;
      const bool fits = access.seen == state || (access.seen == kPresent && state != kAbsent);
      if (!fits || writer >= (own ? number : call.ended)) continue;
      found = true;
      before = kNever;
    }
    if (!found) {
      shown.insert(shown.begin(), number);
      const Rule rule = call.walks ? Rule::kWalk : own ? Rule::kSlot : Rule::kOnce;
      return history_.Blame(rule, "the first call saw the wrong one of these writes", shown);
    }
    if (access.kind == Access::kPlainPage) return;  // it ignores loans, so it is no single moment
    if (after != kNever) facts_.Order(after, number);
    if (before != kNever) facts_.Order(number, before);
  }

  // Each rule adds to those that hold, so that a violation counts against one rule only.
  void CheckRules() {
    if (!IsSerial(Rule::kOnce, facts_)) return;
    with_multi_key_ = history_.promises().atomic_multi_key;
    with_multi_key_ = IsSerial(Rule::kMultiKey, facts_) && with_multi_key_;
    with_walks_ = true;
    with_walks_ = IsSerial(Rule::kWalk, facts_);
    for (const Rule rule : {Rule::kSlot, Rule::kPush, Rule::kDelete, Rule::kStrict}) {
      if (rule == Rule::kDelete && !history_.promises().ordered_deletes) continue;
      if (rule == Rule::kStrict && !history_.promises().strict_order) continue;
      Precedence demanded = facts_;
      AddConnectionOrder(rule, demanded);
      if (IsSerial(rule, demanded)) facts_ = std::move(demanded);
    }
  }

  void AddConnectionOrder(Rule rule, Precedence& demanded) {
    std::map<size_t, std::vector<size_t>> under_way;  // by connection
    for (size_t number = 0; number < calls_.size(); ++number) {
      const Call& call = calls_[number];
      std::vector<size_t>& earlier = under_way[call.connection];
      std::erase_if(earlier, [&](size_t other) { return calls_[other].ended <= number; });
      for (const size_t other : earlier) {
        const Call& first = calls_[other];
        if (!MustPrecede(rule, first, call)) continue;
        if (IsDone(other)) demanded.Order(other, number);
        if (first.stored != kNever && call.stored < first.stored && Counts(first) && Counts(call)) {
          history_.Blame(rule, "the later write was stored first", {other, number});
        }
      }
      if (IsDone(number) || call.outcome == Outcome::kUnanswered) earlier.push_back(number);
    }
  }

  bool Counts(const Call& call) const {
    return (with_multi_key_ || !call.multi_key) && (with_walks_ || !call.walks);
  }

  bool IsSerial(Rule rule, Precedence precedence) {
    for (size_t number = 0; number < calls_.size(); ++number) {
      if (!Counts(calls_[number])) precedence.Drop(number);
    }
    const std::vector<size_t> cycle = precedence.FindCycle();
    if (!cycle.empty()) {
      history_.Blame(rule, "each call must precede the next, and the last one the first", cycle);
    }
    return !history_.violations().contains(rule);
  }

  History& history_;
  const std::deque<Call>& calls_;
  std::array<std::vector<size_t>, kLogs> logs_;  // their writers, as the last read saw them
  std::array<std::vector<Version>, kFamilies> families_;
  Precedence facts_;
  bool with_multi_key_ = false;
  bool with_walks_ = false;
};

}  // namespace

void Judge(History& history) { Trial(history).Run(); }

}  // namespace kdb::order
