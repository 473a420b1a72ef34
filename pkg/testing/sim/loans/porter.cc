#include "pkg/testing/sim/loans/porter.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace kdb::sim {
namespace {

constexpr size_t kLargestStockElement = 80;
constexpr uint64_t kLongestTwinTtlMs = 400;

constexpr char kFillShelves[] =
    "if redis.call('setnx', KEYS[1], 1) == 0 then return 0 end for i, e in ipairs(ARGV) do "
    "redis.call('rpush', KEYS[2], e) redis.call('sadd', KEYS[3], e) "
    "redis.call('zadd', KEYS[4], i, e) end return 1";
// These two read pages that no loan brings at first.
constexpr char kMoveFromMiddle[] =
    "local e = redis.call('lindex', KEYS[1], math.floor(redis.call('llen', KEYS[1]) / 2)) "
    "if not e then return 0 end redis.call('lrem', KEYS[1], 1, e) "
    "return redis.call('rpush', ARGV[1], e)";
constexpr char kMoveAnyMember[] =
    "local e = redis.call('spop', KEYS[1]) return e and redis.call('sadd', KEYS[2], e)";

// The next count judges what such a command did.
void LeaveToCount(const resp::Reply& /*reply*/) {}

}  // namespace

Words Shelf::ListingOf(const std::string& key) const {
  Words args = listing;
  args.insert(args.begin() + 1, key);
  return args;
}

Stock::Stock(const Scenario& scenario)
    : shelves{Shelf{{BankKey("list", 0, 1), BankKey("list", 3), BankKey("list", 5, 1)},
                    {"lrange", "0", "-1"}},
              Shelf{{BankKey("set", 1, 1), BankKey("set", 4, 1)}, {"smembers"}},
              Shelf{{BankKey("sorted", 0, 2), BankKey("sorted", 2, 2), BankKey("sorted", 5, 2)},
                    {"zrange", "0", "-1"}}},
      twins{BankKey("twin", 1), BankKey("twin", 4)},
      neighbors{BankKey("neighbor", 1), BankKey("neighbor", 4)},
      marker(BankKey("filled", 2, 1)) {
  const size_t bytes =
      std::min(scenario.replica.shard.rules.limits.page_bytes / 2, kLargestStockElement);
  for (size_t i = 0; i < kElements; ++i)
    elements.push_back(fmt::format("{:02}{:.<{}}", i, "", bytes));
}

std::string Stock::Check(const std::vector<resp::Reply>& listings, bool may_be_empty) const {
  std::vector<std::string_view> found;
  for (const resp::Reply& listing : listings) {
    if (IsError(listing)) return fmt::format("a shelf cannot be read: {}", listing.text);
    for (const resp::Reply& element : listing.elements) found.push_back(element.text);
  }
  std::ranges::sort(found);
  if (std::ranges::equal(found, elements) || (found.empty() && may_be_empty)) return "";
  return fmt::format("a shelf has lost or doubled elements: it has {} of {}", found.size(),
                     kElements);
}

void Porter::Act() {
  if (!stock_.filled) return Fill();
  const uint64_t kind = random_.Uniform(15);
  if (kind < 3) return UseLists();
  if (kind < 5) return UseSets();
  if (kind < 6) return UseSortedSets();
  if (kind < 7) return Count(stock_.shelves[random_.Uniform(stock_.shelves.size())]);
  kind < 12 ? UseTwins() : UseNeighbors();
}

// Another porter can rename a key first, or write to it between the steps of a copy.
bool Porter::MayFailWith(Troubles::Time /*began*/, std::string_view error) const {
  return error.starts_with("ERR no such key") ||
         error.find("the copy had to start again") != std::string_view::npos;
}

void Porter::Fill() {
  Words args{"eval", kFillShelves, "4", stock_.marker};
  for (const Shelf& shelf : stock_.shelves) args.push_back(shelf.keys.front());
  args.insert(args.end(), stock_.elements.begin(), stock_.elements.end());
  Command(args, [this](const resp::Reply& reply) { stock_.filled |= !IsError(reply); });
}

void Porter::Count(const Shelf& shelf) {
  std::vector<Words> commands;
  for (const std::string& key : shelf.keys) commands.push_back(shelf.ListingOf(key));
  Transaction(commands, {}, [this](const resp::Reply& reply) {
    if (IsError(reply)) return;
    std::string violation = stock_.Check(reply.elements, /*may_be_empty=*/false);
    if (!violation.empty()) world_.Problem(std::move(violation));
  });
}

void Porter::UseLists() {
  const Words keys = Shuffled(Stock::kLists);
  if (random_.OneIn(2)) return Command({"lmove", keys[0], keys[1], "left", "right"}, LeaveToCount);
  if (random_.OneIn(2))
    return Command({"eval", kMoveFromMiddle, "1", keys[0], keys[1]}, LeaveToCount);
  // A swap loses nothing, even if one of the lists does not exist.
  const std::string aside = "aside";
  Transaction(
      {{"rename", keys[0], aside}, {"rename", keys[1], keys[0]}, {"rename", aside, keys[1]}}, {},
      LeaveToCount);
}

void Porter::UseSets() {
  const Words keys = Shuffled(Stock::kSets);
  if (random_.OneIn(8)) {
    return Transaction({{"sunionstore", keys[0], keys[0], keys[1]}, {"del", keys[1]}}, {},
                       LeaveToCount);
  }
  const std::string& element = stock_.elements[random_.Uniform(Stock::kElements)];
  Command(random_.OneIn(2) ? Words{"smove", keys[0], keys[1], element}
                           : Words{"eval", kMoveAnyMember, "2", keys[0], keys[1]},
          LeaveToCount);
}

// Only one of the keys exists at any time.
void Porter::UseSortedSets() {
  const Words keys = Shuffled(Stock::kSortedSets);
  if (!random_.OneIn(3)) return Command({"rename", keys[0], keys[1]}, LeaveToCount);
  Transaction({{"copy", keys[0], keys[1]}, {"del", keys[0]}}, {}, LeaveToCount);
}

void Porter::UseTwins() {
  const Words& twins = stock_.twins;
  if (random_.OneIn(3)) {
    const std::string value = std::to_string(Now());
    const std::chrono::milliseconds lasts(1 + random_.Uniform(kLongestTwinTtlMs));
    const TtlWrite fresh{.slots = {}, .sent = world_.loop.Now(), .ttl = lasts};
    TtlWrite& write = stock_.twin_writes.try_emplace(value, fresh).first->second;
    write.ttl = std::min(write.ttl, lasts);
    stock_.twin_moves.try_emplace(value,
                                  std::vector{world_.slots.MovesOf(shard::SlotOf(twins[0])),
                                              world_.slots.MovesOf(shard::SlotOf(twins[1]))});
    const std::string ttl = std::to_string(lasts.count());
    return Transaction({{"set", twins[0], value, "px", ttl}, {"set", twins[1], value, "px", ttl}},
                       {}, LeaveToCount);
  }
  Transaction({{"get", twins[0]}, {"get", twins[1]}}, {},
              [this, began = world_.loop.Now()](const resp::Reply& reply) {
                if (!IsError(reply)) JudgeTwins(began, reply.elements);
              });
}

void Porter::JudgeTwins(Troubles::Time began, const std::vector<resp::Reply>& values) {
  if (values.at(0).text == values.at(1).text) return;
  const size_t gone = values[0].text.empty() ? 0 : 1;
  const auto written = stock_.twin_writes.find(values[1 - gone].text);
  // The guarantees: "a cross-shard transaction retries for at least 100 ms".
  const bool has_waited = world_.loop.Now() - began >= std::chrono::milliseconds(100);
  // They also say that a slot migration moves an expiry later.
  const auto has_migrated = [&] {
    return world_.slots.MovesOf(shard::SlotOf(stock_.twins[1 - gone])) !=
           stock_.twin_moves.at(written->first)[1 - gone];
  };
  if (!values[gone].text.empty() || written == stock_.twin_writes.end() ||
      !(has_waited || world_.log_times_parted || has_migrated())) {
    return world_.Problem(fmt::format("two keys that expire together differ: '{}' and '{}'",
                                      values[0].text, values[1].text));
  }
  // Each key must still have lasted its TTL, by its own group's clocks.
  TtlWrite write = written->second;
  write.slots = {shard::SlotOf(stock_.twins[gone])};
  write.answered = world_.loop.Now();
  world_.ttl_lives.push_back({.name = stock_.twins[gone],
                              .write = std::move(write),
                              .sightings = {Sighting{began, world_.loop.Now()}}});
}

// SlotWatch judges the counts.
void Porter::UseNeighbors() {
  const std::string& key = stock_.neighbors[random_.Uniform(stock_.neighbors.size())];
  if (random_.OneIn(2)) return Command({"del", key}, LeaveToCount);
  const std::string ttl = std::to_string(1 + random_.Uniform(kLongestTwinTtlMs));
  Command({"set", key, "v", "px", ttl}, LeaveToCount);
}

Words Porter::Shuffled(Stock::Type type) {
  Words keys = stock_.shelves[type].keys;
  for (size_t i = keys.size(); i > 1; --i) keys[i - 1].swap(keys[random_.Uniform(i)]);
  return keys;
}

}  // namespace kdb::sim
