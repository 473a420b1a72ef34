// Accounts for every element of the queues (queues.h): none is delivered twice, and none is lost
// without a reason that the design allows.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::sim {

// All lists, or all sorted sets, of one database. A pop takes its element from one pool.
struct Pool {
  uint8_t database = 0;
  bool lists = true;

  friend auto operator<=>(const Pool&, const Pool&) = default;
};

// Elements are unique, and begin with "[". Not thread-safe.
class ElementLedger {
 public:
  // A push is sent at time `now`. Its outcome is unknown until one of the next two calls.
  void Offered(const std::string& element, Pool pool, int64_t now);
  void Pushed(std::string_view element) { entries_[std::string(element)].pushed = true; }
  void Refused(std::string_view element) { entries_[std::string(element)].possible = false; }
  // BLMOVE has returned it. It is still in a list, from which nobody moves it again.
  void Moved(std::string_view element) { ++entries_[std::string(element)].moves; }
  void Delivered(std::string_view element);

  // A group has executed a batch with this wire::BatchReply, which names the elements of its pops.
  // The same reply may be noted any number of times.
  void Logged(std::string_view batch_reply);
  // The reply of a pop has brought it to its proxy's waiters.
  void Received(std::string_view element) { ++entries_[std::string(element)].received; }

  // It may be lost: "If the proxy is killed, an element on its way to the client is lost." So may
  // one whose put-back has no known outcome, as "Put-backs" in docs/data-types.md says.
  void Excuse(std::string_view element) { entries_[std::string(element)].excused = true; }
  // A pop of unknown outcome may have taken up to `elements`. That explains only the loss of an
  // element that the log has popped more often than proxies have received it.
  void Doubt(Pool pool, uint64_t elements = 1) { doubts_[pool] += elements; }

  uint64_t deliveries() const { return deliveries_; }
  bool WasDelivered(const std::string& element) const;
  // Returns the violations, once all queues are empty. A FLUSHALL may have deleted the elements
  // that were offered until `flushed`. Without `sees_all_pops`, Logged may have missed a pop, and
  // a doubt explains the loss of any element of its pool.
  std::vector<std::string> Check(int64_t flushed, bool sees_all_pops = true) const;

 private:
  struct Entry {
    Pool pool;
    int64_t offered = 0;
    bool possible = false;  // its push may have been executed
    bool pushed = false;    // its push was acknowledged
    bool excused = false;
    std::set<size_t> pops = {};  // in the log; each is a hash of its reply and its place there
    size_t received = 0;
    int moves = 0;
    int deliveries = 0;
  };

  std::map<std::string, Entry> entries_;
  std::map<Pool, uint64_t> doubts_;
  uint64_t deliveries_ = 0;
};

}  // namespace kdb::sim
