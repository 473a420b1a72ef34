// Follows each entry of one stream through one consumer group, and judges what the clients saw.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace kdb::sim {

// A command counts as possibly executed from the moment that it is sent. Each consumer has one
// command under way at most, apart from those of unknown outcome. Not thread-safe.
class DeliveryLedger {
 public:
  struct Entry {
    std::string id;
    std::string value;  // unique
  };
  using Entries = std::vector<Entry>;

  // The most entries that a read of new entries asks for.
  static constexpr size_t kEntriesPerRead = 4;

  // `blame` gets each violation.
  explicit DeliveryLedger(std::function<void(std::string)> blame) : blame_(std::move(blame)) {}

  // XADD.
  void AddSent(const std::string& value) { values_.emplace(value, Value()); }
  void AddRefused(const std::string& value);
  void Added(const Entry& entry) { NoteId(entry); }

  // XREADGROUP of new entries. A read that was refused has got none.
  void ReadSent(const std::string& consumer) { consumers_[consumer].unseen += kEntriesPerRead; }
  void Read(const std::string& consumer, const Entries& entries);
  // XREADGROUP of all the consumer's pending entries.
  void Listed(const std::string& consumer, const Entries& entries);

  // XACK. `count` is its reply, or nullopt if it was refused.
  void AckSent(const Entries& entries);
  void AckEnded(const std::string& consumer, const Entries& entries, std::optional<size_t> count);

  uint64_t acknowledged() const { return acknowledged_; }
  // Returns the id of an entry that is known to exist, and is not acknowledged yet.
  std::optional<std::string> AnyUnfinished() const;

 private:
  struct Value {
    std::string id = {};  // empty until a reply names it
    bool refused = false;
  };
  struct Consumer {
    std::set<std::string> pending;  // ids
    size_t unseen = 0;              // its reads of unknown outcome may have taken this many entries
  };

  void NoteId(const Entry& entry);
  void Deliver(Consumer& consumer, const Entry& entry);
  void Finish(Consumer& consumer, const std::string& id);

  const std::function<void(std::string)> blame_;
  std::map<std::string, Value> values_;
  std::map<std::string, Consumer> consumers_;
  std::set<std::string> delivered_;       // ids
  std::set<std::string> unfinished_;      // ids
  std::map<std::string, int> open_acks_;  // by id; counts the XACKs that may have run
  uint64_t acknowledged_ = 0;
};

}  // namespace kdb::sim
