// Reads the metrics that a pod serves in Prometheus's text format.
#pragma once

#include <optional>
#include <string_view>

namespace kdb::resources {

// Returns the first sample of `series`, which is a metric's name with or without its labels.
// Nullopt: the series is missing, or its value is not a number from 0 to below `limit`.
std::optional<double> SampleOf(std::string_view metrics, std::string_view series, double limit);

}  // namespace kdb::resources
