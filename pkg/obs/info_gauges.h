// A metric whose facts are in its labels, and change while the process runs.
#pragma once

#include <prometheus/family.h>

#include <set>
#include <string>
#include <vector>

#include "pkg/obs/metrics.h"

namespace kdb::obs {

// Not thread-safe. Several may share a name if their labels differ.
class InfoGauges {
 public:
  // `registry` outlives it.
  InfoGauges(Registry& registry, const std::string& name, const std::string& help);

  // Exports 1 for each set of labels, and removes the series of the last call.
  void Set(const std::vector<Labels>& series);

 private:
  prometheus::Family<Gauge>& family_;
  std::set<Gauge*> gauges_;
};

}  // namespace kdb::obs
