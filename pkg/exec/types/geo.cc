#include "pkg/exec/types/geo.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <numbers>

namespace kdb::exec {
namespace {

using redis::kMaxLatitude;
using redis::kMaxLongitude;
using script::MathFunctions;

constexpr double kEarthRadiusMeters = 6372797.560856;  // as in Redis
constexpr double kRadiansPerDegree = std::numbers::pi / 180;
constexpr int kGeoAxisBits = 26;
constexpr double kGeoAxisCells = 1 << kGeoAxisBits;
// A search area is widened by this, which is more than a cell and any rounding error.
constexpr double kSlackDegrees = 1e-5;
// A search takes the smallest cells of which it needs about this many along each axis.
constexpr uint32_t kCellsAcross = 4;
// In meters. Nearer to the antipode, asin magnifies the errors of an estimate too much.
constexpr double kFarthestEstimate = 18'700'000;

// An axis goes from -limit to limit. The limit itself gets a cell beyond the last one, as in Redis.
uint32_t CellOnAxis(double degrees, double limit) {
  return static_cast<uint32_t>((std::clamp(degrees, -limit, limit) + limit) / (2 * limit) *
                               kGeoAxisCells);
}

double MiddleOfCell(uint32_t cell, double limit) {
  auto edge = [limit](double at) { return at / kGeoAxisCells * (2 * limit) - limit; };
  return std::min((edge(cell) + edge(cell + 1.0)) / 2, limit);
}

// The latitude takes the even bits.
uint64_t InterleaveAxes(uint32_t longitude, uint32_t latitude) {
  uint64_t bits = 0;
  for (int i = 0; i <= kGeoAxisBits; ++i) {
    bits |= uint64_t{(longitude >> i & 1) << 1 | (latitude >> i & 1)} << 2 * i;
  }
  return bits;
}

uint32_t EvenBitsOf(uint64_t bits) {
  bits &= 0x5555555555555555;
  int shift = 1;
  for (const uint64_t mask : {0x3333333333333333UL, 0x0f0f0f0f0f0f0f0fUL, 0x00ff00ff00ff00ffUL,
                              0x0000ffff0000ffffUL, 0xffffffffUL}) {
    bits = (bits | bits >> shift) & mask;
    shift *= 2;
  }
  return static_cast<uint32_t>(bits);
}

double MetersAlongMeridian(double from, double to) {
  return kEarthRadiusMeters * std::abs(to * kRadiansPerDegree - from * kRadiansPerDegree);
}

// Any C library is right to a few units of the last digit, which is about 1e-16 of a result.
struct LibraryMath {
  static double sin(double x) { return std::sin(x); }
  static double cos(double x) { return std::cos(x); }
  static double asin(double x) { return std::asin(x); }
};

// The haversine formula.
template <typename Math>
double HaversineMeters(const Math& math, GeoPoint a, GeoPoint b) {
  const double east =
      math.sin((b.longitude * kRadiansPerDegree - a.longitude * kRadiansPerDegree) / 2);
  if (east == 0) return MetersAlongMeridian(a.latitude, b.latitude);
  const double from = a.latitude * kRadiansPerDegree, to = b.latitude * kRadiansPerDegree;
  const double north = math.sin((to - from) / 2);
  const double haversine = north * north + math.cos(from) * math.cos(to) * east * east;
  return 2 * kEarthRadiusMeters * math.asin(std::sqrt(std::min(haversine, 1.0)));
}

// Returns the angle in degrees whose sine is sin(arc) / cos(latitude), or 180 if there is none.
double WidenAt(const MathFunctions& math, double latitude, double arc) {
  if (arc >= std::numbers::pi / 2) return 180;
  const double sine = math.sin(arc) / math.cos(latitude * kRadiansPerDegree);
  return sine < 0.999 ? math.asin(sine) / kRadiansPerDegree : 180;
}

GeoPoint MeanOnSphere(const MathFunctions& math, const std::vector<GeoPoint>& points) {
  double x = 0, y = 0, z = 0;
  for (const GeoPoint& point : points) {
    const double east = point.longitude * kRadiansPerDegree;
    const double north = point.latitude * kRadiansPerDegree;
    x += math.cos(north) * math.cos(east);
    y += math.cos(north) * math.sin(east);
    z += math.sin(north);
  }
  return {math.atan2(y, x) / kRadiansPerDegree,
          math.atan2(z, std::sqrt(x * x + y * y)) / kRadiansPerDegree};
}

// A ray from a point inside crosses an odd number of edges. As in Valkey, edges are straight lines
// in longitude and latitude.
bool PolygonContains(const std::vector<GeoPoint>& vertices, GeoPoint point) {
  bool inside = false;
  GeoPoint from = vertices.back();
  for (const GeoPoint& to : vertices) {
    if ((from.latitude > point.latitude) != (to.latitude > point.latitude)) {
      const double share = (point.latitude - to.latitude) / (from.latitude - to.latitude);
      inside ^= point.longitude < to.longitude + share * (from.longitude - to.longitude);
    }
    from = to;
  }
  return inside;
}

}  // namespace

double GeoScore(GeoPoint point) {
  return static_cast<double>(InterleaveAxes(CellOnAxis(point.longitude, kMaxLongitude),
                                            CellOnAxis(point.latitude, kMaxLatitude)));
}

uint64_t GeoBits(double score) {
  if (score >= 0x1p64) return 0;
  if (score >= 0) return static_cast<uint64_t>(score);
  return static_cast<uint64_t>(static_cast<int64_t>(std::max(score, -0x1p63)));
}

GeoPoint GeoPointOf(double score) {
  const uint64_t bits = GeoBits(score);
  return {MiddleOfCell(EvenBitsOf(bits >> 1), kMaxLongitude),
          MiddleOfCell(EvenBitsOf(bits), kMaxLatitude)};
}

// The 52 bits fill ten characters. Redis always adds a zero.
std::string GeoHashText(GeoPoint point) {
  constexpr std::string_view kDigits = "0123456789bcdefghjkmnpqrstuvwxyz";
  const uint64_t bits =
      InterleaveAxes(CellOnAxis(point.longitude, kMaxLongitude), CellOnAxis(point.latitude, 90));
  std::string text;
  for (int shift = 2 * kGeoAxisBits - 5; shift >= 0; shift -= 5)
    text += kDigits[bits >> shift & 31];
  return text + '0';
}

double MetersBetween(const MathFunctions& math, GeoPoint a, GeoPoint b) {
  return HaversineMeters(math, a, b);
}

// Up to kFarthestEstimate, rounding errors stay below 1e-14 of the distance.
double GeoDoubt(double estimate) { return 1e-12 * estimate + 1e-7; }

std::string FormatDistance(double distance) {
  const auto parts = static_cast<int64_t>(std::nearbyint(distance * 10'000));
  return fmt::format("{}.{:04}", parts / 10'000, parts % 10'000);
}

GeoArea::GeoArea(const MathFunctions& math, GeoPoint center, const GeoShape& shape)
    : math_(math), center_(center), shape_(shape) {
  if (!shape.vertices.empty()) {
    center_ = MeanOnSphere(math, shape.vertices);
    for (const GeoPoint& vertex : shape.vertices) {
      latitude_reach_ = std::max(latitude_reach_, std::abs(vertex.latitude - center_.latitude));
      longitude_reach_ = std::max(longitude_reach_, std::abs(vertex.longitude - center_.longitude));
    }
    latitude_reach_ += kSlackDegrees;
    longitude_reach_ = std::min(longitude_reach_ + kSlackDegrees, kMaxLongitude);
    return;
  }
  const double arc = (shape.is_box ? shape.height / 2 : shape.radius) / kEarthRadiusMeters;
  latitude_reach_ = arc / kRadiansPerDegree + kSlackDegrees;
  if (shape.is_box) {
    // A box is widest in degrees where it is nearest to a pole.
    const double farthest = std::min(std::abs(center.latitude) + latitude_reach_, kMaxLatitude);
    longitude_reach_ = 2 * WidenAt(math, farthest, shape.width / 4 / kEarthRadiusMeters);
  } else {
    longitude_reach_ = WidenAt(math, center.latitude, arc);
  }
  longitude_reach_ = std::min(longitude_reach_ + kSlackDegrees, kMaxLongitude);
}

std::vector<GeoCell> GeoArea::Cells() const {
  const uint32_t south = CellOnAxis(center_.latitude - latitude_reach_, kMaxLatitude);
  const uint32_t north = CellOnAxis(center_.latitude + latitude_reach_, kMaxLatitude);
  const auto across = static_cast<uint32_t>(longitude_reach_ / kMaxLongitude * kGeoAxisCells);
  // Cells are at least two wide: at longitude 180, a double has no room for a score's lowest bit.
  int shift = 1;
  while (std::max(north - south, across) >> shift >= kCellsAcross) ++shift;
  std::vector<uint64_t> prefixes;
  // The area may reach over the date line on either side.
  for (const double turn : {-360.0, 0.0, 360.0}) {
    const double west = center_.longitude + turn - longitude_reach_;
    const double east = center_.longitude + turn + longitude_reach_;
    if (east < -kMaxLongitude || west > kMaxLongitude) continue;
    for (uint32_t x = CellOnAxis(west, kMaxLongitude) >> shift;
         x <= CellOnAxis(east, kMaxLongitude) >> shift; ++x) {
      for (uint32_t y = south >> shift; y <= north >> shift; ++y)
        prefixes.push_back(InterleaveAxes(x, y));
    }
  }
  std::ranges::sort(prefixes);
  std::vector<GeoCell> cells;
  for (const uint64_t prefix : prefixes) {
    const auto first = static_cast<double>(prefix << 2 * shift);
    if (cells.empty() || cells.back().end < first) cells.push_back({first, first});
    cells.back().end = static_cast<double>((prefix + 1) << 2 * shift);
  }
  return cells;
}

bool GeoArea::MayContain(GeoPoint point) const {
  const double apart = std::abs(point.longitude - center_.longitude);
  return std::abs(point.latitude - center_.latitude) <= latitude_reach_ &&
         std::min(apart, 360 - apart) <= longitude_reach_;
}

double GeoArea::EstimateBetween(GeoPoint a, GeoPoint b, double limit) const {
  const double estimate = HaversineMeters(LibraryMath(), a, b);
  const bool sure = estimate < kFarthestEstimate && std::abs(estimate - limit) > GeoDoubt(estimate);
  return sure ? estimate : MetersBetween(math_, a, b);
}

// As in Redis, the width of a box is measured at the point's own latitude.
std::optional<double> GeoArea::Estimate(GeoPoint point) const {
  if (!shape_.vertices.empty()) {
    if (!PolygonContains(shape_.vertices, point)) return std::nullopt;
    return EstimateBetween(center_, point, /*limit=*/0);
  }
  const double half_width = shape_.width / 2;
  if (shape_.is_box &&
      (MetersAlongMeridian(point.latitude, center_.latitude) > shape_.height / 2 ||
       EstimateBetween(point, {center_.longitude, point.latitude}, half_width) > half_width)) {
    return std::nullopt;
  }
  const double meters = EstimateBetween(center_, point, shape_.radius);
  return shape_.is_box || meters <= shape_.radius ? std::optional(meters) : std::nullopt;
}

std::string GeoArea::DistanceText(GeoPoint point, double estimate) const {
  const double doubt = GeoDoubt(estimate);
  std::string text = FormatDistance((estimate + doubt) / shape_.unit);
  if (text == FormatDistance(std::max(estimate - doubt, 0.0) / shape_.unit)) return text;
  return FormatDistance(MetersTo(point) / shape_.unit);
}

}  // namespace kdb::exec
