#include "pkg/obs/info_gauges.h"

#include <utility>

namespace kdb::obs {

InfoGauges::InfoGauges(Registry& registry, const std::string& name, const std::string& help)
    : family_(prometheus::BuildGauge().Name(name).Help(help).Register(*registry.prometheus())) {}

void InfoGauges::Set(const std::vector<Labels>& series) {
  const std::set<Gauge*> before = std::exchange(gauges_, {});
  for (const Labels& labels : series) {
    Gauge& gauge = family_.Add(labels);
    gauge.Set(1);
    gauges_.insert(&gauge);
  }
  for (Gauge* old : before) {
    if (!gauges_.contains(old)) family_.Remove(old);
  }
}

}  // namespace kdb::obs
