// Records the calls of a run and the violations. It checks each reply by itself; judge.h compares
// them with each other.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/resp/reply_reader.h"
#include "pkg/testing/sim/order/call.h"

namespace kdb::order {

enum class Rule : uint8_t { kOnce, kSlot, kPush, kStrict, kMultiKey, kWalk, kDelete, kLiveness };
std::string_view NameOf(Rule rule);

// The proxies' settings of the same names.
struct Promises {
  bool strict_order = false;
  bool atomic_multi_key = true;
  bool ordered_deletes = true;
};

// Not thread-safe.
class History {
 public:
  // Says whether the run's faults explain a call's error, which comes without its '-'.
  using Excuse = std::function<bool(size_t number, std::string_view error)>;

  History(Keys keys, Promises promises, Excuse excuse);

  size_t NewConnection() { return ++connections_; }
  // Returns the call's number.
  size_t Add(Call call);
  void Answer(size_t number, std::string_view bytes);
  // The client has its reply, because all earlier calls of its connection have theirs.
  void Deliver(size_t number);
  // A group stores `value` in log entry `entry`. This is optional, and sharpens the judge.
  void NoteStored(std::string_view value, size_t entry);
  // Keeps the first violation of each rule, with a line for each of `calls`.
  void Blame(Rule rule, std::string_view what, const std::vector<size_t>& calls = {});

  std::string Describe(size_t number) const;
  const Keys& keys() const { return keys_; }
  const Promises& promises() const { return promises_; }
  const std::deque<Call>& calls() const { return calls_; }
  const std::map<Rule, std::string>& violations() const { return violations_; }

 private:
  void OnError(size_t number, std::string_view error);
  // These return Access::seen.
  std::optional<size_t> Read(size_t number, Access& access, const resp::Reply& part);
  std::optional<size_t> ReadCount(size_t number, size_t family, size_t count);
  std::optional<size_t> ReadValues(size_t number, size_t family, const resp::Reply& values);
  std::optional<size_t> ReadPlainPage(size_t family, const resp::Reply& page) const;
  void CheckAllStrings(size_t number, const resp::Reply& names);
  void BlamePart(size_t number);

  const Keys keys_;
  const Promises promises_;
  const Excuse excuse_;
  std::deque<Call> calls_;
  size_t connections_ = 0;
  std::array<size_t, kLogs> created_ = {};  // each log existed before this call was sent
  std::map<Rule, std::string> violations_;
};

}  // namespace kdb::order
