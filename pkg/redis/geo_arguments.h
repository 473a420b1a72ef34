// The arguments of the geo commands. Errors have the text of Redis's reply.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/redis/arguments.h"

namespace kdb::redis {

// Coordinates are in degrees, between these limits and their negatives.
inline constexpr double kMaxLongitude = 180;
inline constexpr double kMaxLatitude = 85.05112878;

struct GeoPoint {
  double longitude = 0;
  double latitude = 0;
};
// Takes two arguments.
absl::StatusOr<GeoPoint> ParseGeoPoint(Arguments& args);
// Returns the meters of one unit.
absl::StatusOr<double> ParseGeoUnit(std::string_view text);

// A circle, a box or a polygon. Sizes are in meters.
struct GeoShape {
  bool is_box = false;
  double radius = 0;
  double width = 0;
  double height = 0;
  double unit = 1;  // the meters of the unit in which the client wants distances
  std::vector<GeoPoint> vertices = {};  // of a polygon
};

// Tells the six commands that search apart.
struct GeoSearchForm {
  enum class Center : uint8_t { kPoint, kMember, kOption };
  Center center;  // kOption: GEOSEARCH and GEOSEARCHSTORE, which also take the shape as an option
  bool may_store;

  // GEOSEARCHSTORE has its destination before its source.
  bool stores_first() const { return center == Center::kOption && may_store; }
};

struct GeoSearch {
  enum class Order : uint8_t { kNone, kNearestFirst, kFarthestFirst };

  GeoPoint center;  // a polygon has none
  GeoShape shape;
  Order order = Order::kNone;
  uint64_t count = 0;  // 0: all
  bool any = false;
  bool with_distance = false;
  bool with_hash = false;
  bool with_point = false;
  std::optional<std::string_view> store;
  bool stores_distance = false;
};

// Returns the position of a member; nullopt if the key lacks it.
using GeoLocator = absl::FunctionRef<std::optional<GeoPoint>(std::string_view member)>;
// `args` is the whole command. If the source key is missing, Redis checks fewer arguments.
absl::StatusOr<GeoSearch> ParseGeoSearch(ArgSpan args, GeoSearchForm form, bool key_exists,
                                         GeoLocator locate, uint32_t level);

}  // namespace kdb::redis
