// Records what the clients of a run with a rescue asked and were told, and judges what was lost.
// Every write appends an entry of its own to one or two keys, so a value is its key's history.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "pkg/testing/sim/op_log.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::sim {

// One command or transaction.
struct Deed {
  using Time = testing::SimLoop::Duration;
  static constexpr Time kNever = Time::max();

  bool writes = false;
  std::vector<size_t> keys;  // by number
  std::string proxy = {};    // as meta knows its process
  Time began{0};
  Time ended = kNever;
  Outcome outcome = Outcome::kOpen;
  std::vector<std::string> values = {};  // of a read, one for each key
};

// Says which losses the rescues of a run allow.
struct Aftermath {
  std::vector<std::string> values;  // of all keys, at the end
  // The reports promise every write that was acknowledged before.
  Deed::Time whole_until = Deed::kNever;
  // From then on, no abandoned group gets a command of a proxy that meta had heard from.
  Deed::Time planned_at{0};
  std::optional<std::set<std::string>> heard_proxies = {};  // nullopt: all
  // Each copy had every entry that its group ever committed.
  bool complete = false;
  // A group had a later leader than its copy knew, so the copy's tail may contradict replies.
  bool forked = false;
  // Whether the loss of a group can have taken this entry from the key.
  std::function<bool(size_t key, const std::string& entry)> exposed = {};
};

// Not thread-safe.
class Journal {
 public:
  // Returns its number.
  size_t Add(Deed deed);
  Deed& operator[](size_t number) { return deeds_[number]; }
  const std::vector<Deed>& deeds() const { return deeds_; }
  // What the write of this number appends.
  static std::string EntryOf(size_t number);

  // Returns the violations.
  std::vector<std::string> Judge(const Aftermath& after) const;
  // How many acknowledged writes lack an entry.
  size_t CountLost(const std::vector<std::string>& values) const;

 private:
  struct Kept {
    size_t write = 0;
    size_t at = 0;  // where its entry is in the last value
  };

  // These return a violation, or nothing.
  std::string JudgeWrite(size_t number, const Aftermath& after) const;
  // `kept` lists, for each key, the acknowledged writes that it has at the end.
  std::string JudgeRead(size_t number, const Aftermath& after,
                        const std::vector<std::vector<Kept>>& kept) const;

  std::vector<Deed> deeds_;
};

}  // namespace kdb::sim
