// Runs the real operator through disturbances that overlap. README.md has what a run must show.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kdb::simulation {

struct Report {
  std::string violation;  // empty: the seed has passed
  std::vector<std::string> trace;
};

// The result depends only on the seed.
// With `shared`, limits of databases and the balancer's setting change, too.
Report Run(uint64_t seed, bool shared = false);

}  // namespace kdb::simulation
