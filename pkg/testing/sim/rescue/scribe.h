// A client in runs with a rescue. It appends to one key or, in a transaction, to two, and reads
// with and without WATCH.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "pkg/testing/sim/loans/bank_client.h"
#include "pkg/testing/sim/rescue/journal.h"

namespace kdb::sim {

// All scribes of a run share it.
struct Scrolls {
  Scrolls();

  Words keys;  // each in a slot of its own
  Journal journal;
  std::map<std::pair<size_t, uint64_t>, std::string> watched;  // values, by key and version
};

// Names a proxy's process, as its reports to meta do.
std::string ProcessOf(const SimProxy& proxy);

// Not thread-safe.
class Scribe final : public BankClient {
 public:
  // All outlive it.
  Scribe(World& world, SimProxy& proxy, std::string name, Scrolls& scrolls)
      : BankClient(world, proxy, std::move(name)), scrolls_(scrolls) {}

  // Appends to each key, and then reads it. Call it after Stop.
  void UseAll();

 private:
  void Act() override;
  bool MayFailWith(Troubles::Time began, std::string_view error) const override;

  void Append(const std::vector<size_t>& keys);
  void Get(size_t key);
  void GetWatched(size_t key);
  size_t Begin(bool writes, std::vector<size_t> keys);
  // Returns whether the deed was carried out.
  bool End(size_t number, const resp::Reply& reply);

  Scrolls& scrolls_;
};

}  // namespace kdb::sim
