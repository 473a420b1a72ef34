// A client that moves elements and whole collections between keys, and writes keys that expire.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/testing/sim/loans/bank_client.h"

namespace kdb::sim {

// Collections of one type. Together they have each element of the stock once.
struct Shelf {
  Words keys;
  Words listing;  // the command that reads one of them, without its key

  Words ListingOf(const std::string& key) const;
};

// All porters share this state.
struct Stock {
  enum Type : uint8_t { kLists, kSets, kSortedSets };
  // With small pages, a loan brings only the edges of a collection of this size.
  static constexpr size_t kElements = 60;
  static constexpr size_t kMostKeys = 14;

  explicit Stock(const Scenario& scenario);

  // Takes the listings of all keys of a shelf. Returns a violation, or nothing.
  std::string Check(const std::vector<resp::Reply>& listings, bool may_be_empty) const;

  Words elements;  // sorted
  std::array<Shelf, 3> shelves;
  Words twins;         // they get the same value and expiry; they share the slots of accounts
  Words neighbors;     // they come and go in the slots of the twins, and so change their counts
  std::string marker;  // exists once the shelves are filled
  bool filled = false;
  std::map<std::string, TtlWrite, std::less<>> twin_writes;  // by value; the shortest TTL of each
  // By value: how often each twin's slot had migrated when the write was sent.
  std::map<std::string, std::vector<uint64_t>, std::less<>> twin_moves;
};

// Not thread-safe.
class Porter final : public BankClient {
 public:
  // All three outlive it.
  Porter(World& world, SimProxy& proxy, Stock& stock)
      : BankClient(world, proxy, proxy.name() + "port"), stock_(stock) {}

 private:
  void Act() override;
  bool MayFailWith(Troubles::Time began, std::string_view error) const override;

  void Fill();
  void Count(const Shelf& shelf);
  void UseLists();
  void UseSets();
  void UseSortedSets();
  void UseTwins();
  void JudgeTwins(Troubles::Time began, const std::vector<resp::Reply>& values);
  void UseNeighbors();
  // Returns the shelf's keys in a random order.
  Words Shuffled(Stock::Type type);

  Stock& stock_;
};

}  // namespace kdb::sim
