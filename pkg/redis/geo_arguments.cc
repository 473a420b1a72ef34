#include "pkg/redis/geo_arguments.h"

#include <fmt/format.h>

#include <cmath>

#include "pkg/base/status.h"
#include "pkg/redis/parse.h"
#include "pkg/redis/scores.h"

namespace kdb::redis {
namespace {

absl::StatusOr<double> ParseGeoSize(std::string_view text, std::string_view what) {
  if (const std::optional<double> size = ParseScore(text)) return *size;
  return ClientError(fmt::format("ERR need numeric {}", what));
}

class GeoSearchParser {
 public:
  GeoSearchParser(ArgSpan args, GeoSearchForm form, bool key_exists, GeoLocator locate,
                  uint32_t level)
      : name_(args[0]),
        args_(args.subspan(form.stores_first() ? 3 : 2)),
        form_(form),
        key_exists_(key_exists),
        locate_(locate),
        level_(level) {
    if (form.stores_first()) search_.store = args[1];
  }

  absl::StatusOr<GeoSearch> Parse() {
    if (form_.center == Center::kMember && !key_exists_) {
      args_.Take(3);
    } else if (form_.center != Center::kOption) {
      KDB_RETURN_IF_ERROR(form_.center == Center::kPoint ? TakePoint() : TakeMember());
      KDB_RETURN_IF_ERROR(TakeCircle());
    }
    while (!args_.done()) {
      if (!TakeFlag()) KDB_RETURN_IF_ERROR(TakeOperands());
    }
    KDB_RETURN_IF_ERROR(Check());
    if (search_.count > 0 && !search_.any && search_.order == Order::kNone)
      search_.order = Order::kNearestFirst;
    return search_;
  }

 private:
  using Center = GeoSearchForm::Center;
  using Order = GeoSearch::Order;

  bool is_polygon() const { return !search_.shape.vertices.empty(); }

  bool TakeFlag() {
    auto flag = [this](std::string_view name, auto& field, auto value) {
      const bool given = args_.Option(name);
      if (given) field = value;
      return given;
    };
    return flag("WITHDIST", search_.with_distance, true) ||
           flag("WITHHASH", search_.with_hash, true) ||
           flag("WITHCOORD", search_.with_point, true) || flag("ANY", search_.any, true) ||
           flag("ASC", search_.order, Order::kNearestFirst) ||
           flag("DESC", search_.order, Order::kFarthestFirst) ||
           (form_.stores_first() && flag("STOREDIST", search_.stores_distance, true));
  }

  absl::Status TakeOperands() {
    if (args_.Option("COUNT", 1)) return TakeCount();
    if (form_.center == Center::kOption) {
      const bool has_center = has_point_ || has_member_;
      const bool may_be_polygon = !has_center && !has_circle_ && !search_.shape.is_box;
      if (level_ >= kHoldLevel && may_be_polygon && args_.Option("BYPOLYGON", 2))
        return TakePolygon();
      if (is_polygon()) return SyntaxError();
      if (!has_point_ && args_.Option("FROMMEMBER", 1)) return TakeMember();
      if (!has_member_ && args_.Option("FROMLONLAT", 2)) return TakePoint();
      if (!search_.shape.is_box && args_.Option("BYRADIUS", 2)) return TakeCircle();
      if (!has_circle_ && args_.Option("BYBOX", 3)) return TakeBox();
      return SyntaxError();
    }
    search_.stores_distance = args_.Option("STOREDIST", 1);
    if (!form_.may_store || (!search_.stores_distance && !args_.Option("STORE", 1)))
      return SyntaxError();
    search_.store = args_.Next();
    return absl::OkStatus();
  }

  absl::Status TakeCount() {
    KDB_ASSIGN_OR_RETURN(const int64_t count, args_.Integer());
    if (count <= 0) return ClientError("ERR COUNT must be > 0");
    search_.count = static_cast<uint64_t>(count);
    return absl::OkStatus();
  }

  absl::Status TakePoint() {
    has_point_ = true;
    KDB_ASSIGN_OR_RETURN(search_.center, ParseGeoPoint(args_));
    return absl::OkStatus();
  }

  absl::Status TakeMember() {
    has_member_ = true;
    const std::optional<GeoPoint> point = locate_(args_.Next());
    if (!point && key_exists_) return ClientError("ERR could not decode requested zset member");
    search_.center = point.value_or(GeoPoint());
    return absl::OkStatus();
  }

  absl::Status TakeCircle() {
    has_circle_ = true;
    KDB_ASSIGN_OR_RETURN(const double radius, ParseGeoSize(args_.Next(), "radius"));
    if (radius < 0) return ClientError("ERR radius cannot be negative");
    KDB_ASSIGN_OR_RETURN(const double unit, ParseGeoUnit(args_.Next()));
    search_.shape = {.radius = radius * unit, .unit = unit};
    return absl::OkStatus();
  }

  absl::Status TakeBox() {
    KDB_ASSIGN_OR_RETURN(const double width, ParseGeoSize(args_.Next(), "width"));
    KDB_ASSIGN_OR_RETURN(const double height, ParseGeoSize(args_.Next(), "height"));
    if (width < 0 || height < 0) return ClientError("ERR height or width cannot be negative");
    KDB_ASSIGN_OR_RETURN(const double unit, ParseGeoUnit(args_.Next()));
    search_.shape = {.is_box = true, .width = width * unit, .height = height * unit, .unit = unit};
    return absl::OkStatus();
  }

  // Valkey 9 has this option, and these are its errors.
  absl::Status TakePolygon() {
    const std::optional<int64_t> count = ParseInteger(args_.Next());
    if (!count || *count < INT32_MIN || *count > INT32_MAX) {
      return ClientError("ERR invalid number of vertices");
    }
    if (*count < 3 || *count > std::ssize(args_.rest()) / 2) {
      return ClientError("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
    }
    search_.shape.vertices.resize(static_cast<size_t>(*count));
    for (GeoPoint& vertex : search_.shape.vertices) {
      KDB_ASSIGN_OR_RETURN(vertex, ParseGeoPoint(args_));
    }
    return absl::OkStatus();
  }

  absl::Status Check() const {
    if (search_.store && (search_.with_distance || search_.with_hash || search_.with_point)) {
      return ClientError(
          fmt::format("ERR {} is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
                      form_.stores_first() ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS"));
    }
    const bool needs_options = form_.center == Center::kOption && !is_polygon();
    if (needs_options && !has_member_ && !has_point_) return NeedsOneOf("FROMMEMBER or FROMLONLAT");
    if (needs_options && !has_circle_ && !search_.shape.is_box)
      return NeedsOneOf("BYRADIUS and BYBOX");
    if (search_.any && search_.count == 0)
      return ClientError("ERR the ANY argument requires COUNT argument");
    return absl::OkStatus();
  }

  absl::Status NeedsOneOf(std::string_view options) const {
    return ClientError(
        fmt::format("ERR exactly one of {} can be specified for {}", options, name_));
  }

  const std::string_view name_;
  Arguments args_;
  const GeoSearchForm form_;
  const bool key_exists_;
  const GeoLocator locate_;
  const uint32_t level_;
  GeoSearch search_;
  bool has_point_ = false;
  bool has_member_ = false;
  bool has_circle_ = false;
};

}  // namespace

absl::StatusOr<GeoPoint> ParseGeoPoint(Arguments& args) {
  const std::optional<double> longitude = ParseScore(args.Next());
  const std::optional<double> latitude = ParseScore(args.Next());
  if (!longitude || !latitude) return NotAFloat();
  if (std::abs(*longitude) > kMaxLongitude || std::abs(*latitude) > kMaxLatitude) {
    return ClientError(
        fmt::format("ERR invalid longitude,latitude pair {:f},{:f}", *longitude, *latitude));
  }
  return GeoPoint{*longitude, *latitude};
}

absl::StatusOr<double> ParseGeoUnit(std::string_view text) {
  if (EqualsIgnoreCase(text, "m")) return 1.0;
  if (EqualsIgnoreCase(text, "km")) return 1000.0;
  if (EqualsIgnoreCase(text, "ft")) return 0.3048;
  if (EqualsIgnoreCase(text, "mi")) return 1609.34;
  return ClientError("ERR unsupported unit provided. please use M, KM, FT, MI");
}

absl::StatusOr<GeoSearch> ParseGeoSearch(ArgSpan args, GeoSearchForm form, bool key_exists,
                                         GeoLocator locate, uint32_t level) {
  return GeoSearchParser(args, form, key_exists, locate, level).Parse();
}

}  // namespace kdb::redis
