// Positions on the earth as scores of a sorted set, with Redis's encoding and its spherical earth.
// Results are the same on every replica, because they use the functions of script::MathOf. Those
// are slow, so a search estimates with the C library first, and trusts no estimate that is in
// doubt.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pkg/redis/geo_arguments.h"
#include "pkg/script/math_functions.h"

namespace kdb::exec {

using redis::GeoPoint;
using redis::GeoShape;

// Interleaves 26 bits of each coordinate. The point is within the limits of geo_arguments.h.
double GeoScore(GeoPoint point);
// Returns the middle of the score's cell. Any score gives a valid point.
GeoPoint GeoPointOf(double score);
// The bits of a score, as WITHHASH shows them.
uint64_t GeoBits(double score);
// The standard geohash of 11 characters.
std::string GeoHashText(GeoPoint point);

double MetersBetween(const script::MathFunctions& math, GeoPoint a, GeoPoint b);
// Has four decimals.
std::string FormatDistance(double distance);

// The exact distance is within this many meters of its estimate. Estimates may differ between
// replicas, so nothing may depend on where in that range they are, not even a price.
double GeoDoubt(double estimate);

// The scores in [first, end).
struct GeoCell {
  double first;
  double end;
};

// A shape around a center. A polygon's center is the mean of its vertices on the sphere.
class GeoArea {
 public:
  GeoArea(const script::MathFunctions& math, GeoPoint center, const GeoShape& shape);

  // Returns a few cells, in ascending order, that together cover the area.
  std::vector<GeoCell> Cells() const;
  // A cheap test that all points of the area pass.
  bool MayContain(GeoPoint point) const;
  // Estimates the point's distance from the center if it is in the area. That decision is exact.
  std::optional<double> Estimate(GeoPoint point) const;
  // The exact distance from the center.
  double MetersTo(GeoPoint point) const { return MetersBetween(math_, center_, point); }
  // Returns FormatDistance of the exact distance, in the shape's unit.
  std::string DistanceText(GeoPoint point, double estimate) const;

 private:
  // The estimate is on the same side of `limit` as the exact distance.
  double EstimateBetween(GeoPoint a, GeoPoint b, double limit) const;

  const script::MathFunctions& math_;
  GeoPoint center_;
  GeoShape shape_;
  // No point of the area differs from the center by more degrees than these.
  double latitude_reach_ = 0;
  double longitude_reach_ = 0;
};

}  // namespace kdb::exec
