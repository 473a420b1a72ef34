// Draws the calls of all connections of a run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/testing/sim/order/history.h"

namespace kdb::order {

struct WorkloadOptions {
  bool walks = true;     // scripts and transactions use KEYS and SCAN
  bool digests = false;  // EVALSHA is used, so proxies must keep the texts of scripts
};

// A call has the token of the history's next number, so add it before drawing another. Not
// thread-safe.
class Workload {
 public:
  // `history` outlives it.
  Workload(const History& history, WorkloadOptions options, Random random);

  // Returns a family for one connection to write, or the shared one when none is left.
  size_t TakeFamily() { return families_ < kFamilies ? families_++ : kSharedFamily; }

  Call Any(size_t own_family);
  Call Data(size_t own_family);
  Call Push();
  // Only its reply shows when it took effect, unless it also appends to the place's string.
  Call Delete(size_t place);
  Call SeldomWritingScript();
  // A script that is called often. Unless `proven`, it strays now and then, but not early in a run.
  Call UsualScript(size_t place, bool proven);
  Call Plain(Access::Kind kind, size_t object) const;
  Call Transaction(std::vector<Access> accesses) const;
  // The script names only the first access's key, or none in a database other than 0.
  Call Unproven(const std::string& label, std::vector<Access> accesses, uint8_t database = 0) const;
  // Once this has succeeded, call NotePrepared. SORT is drawn from then on.
  Call Prepare() const;
  void NotePrepared() { prepared_ = true; }
  bool prepared() const { return prepared_; }
  const WorkloadOptions& options() const { return options_; }

 private:
  using Draw = Call (Workload::*)();

  Call Read();
  Call Write();
  Call Upkeep();
  Call ReadStrings();
  Call ReadFamily();
  Call WriteFamily();
  Call Scan();
  Call ForAllGroups();
  Call Sort();
  Call AnyTransaction();
  Call ProvenScript();
  Call StrayScript();
  Call Walk();

  Call Proven(std::vector<Access> accesses) const;
  Words CommandFor(const Access& access) const;
  std::vector<Access> TwoAccesses();
  size_t AnyPlace() { return random_.Uniform(kPlaces); }
  size_t OtherPlace(size_t place) { return (place + 1 + random_.Uniform(kPlaces - 1)) % kPlaces; }
  size_t AnyFamily();
  size_t next() const { return history_.calls().size(); }

  const History& history_;
  const Keys& keys_;
  const WorkloadOptions options_;
  Random random_;
  const size_t index_place_;
  std::vector<Draw> mix_;  // each run has its own weights
  size_t families_ = kSharedFamily + 1;
  size_t own_family_ = kSharedFamily;  // of the connection that draws
  size_t usual_calls_ = 0;
  bool prepared_ = false;
};

}  // namespace kdb::order
