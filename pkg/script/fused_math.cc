// Compiles exact_math.cc a second time, into the namespace `fused`. CMakeLists.txt lets the
// compiler fuse multiplications and additions in this file, as it did in releases up to 0.3.0. It
// does so on arm64. On amd64, both copies give the same results.
#include "pkg/base/apply_levels.h"
#include "pkg/script/math_functions.h"

#define exact fused
#include "pkg/script/exact_math.cc"  // NOLINT(bugprone-suspicious-include)
#undef exact

namespace kdb::script {
namespace exact {
extern const MathFunctions kMath;
}  // namespace exact

const MathFunctions& MathOf(uint32_t apply_level) {
  return apply_level >= kDigestLevel ? exact::kMath : fused::kMath;
}

}  // namespace kdb::script
