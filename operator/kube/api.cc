#include "operator/kube/api.h"

#include <cstdint>

#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"

namespace kdb::kube {
namespace {

constexpr char kRetryAfterPayload[] = "kdb/retry-after";

std::string TextIn(const Json& map, const std::string& key) {
  const auto found = map.find(key);
  return found != map.end() && found->is_string() ? found->get<std::string>() : "";
}

}  // namespace

absl::Status WithRetryAfter(absl::Status error, std::chrono::seconds pause) {
  if (pause.count() > 0) {
    error.SetPayload(kRetryAfterPayload, absl::Cord(std::to_string(pause.count())));
  }
  return error;
}

std::chrono::seconds RetryAfter(const absl::Status& error) {
  const auto payload = error.GetPayload(kRetryAfterPayload);
  int64_t seconds = 0;
  const bool given = payload.has_value() && absl::SimpleAtoi(std::string(*payload), &seconds);
  return std::chrono::seconds(given ? seconds : 0);
}

std::string LabelOf(const Json& object, const std::string& key) {
  return TextIn(PartAt(object, "/metadata/labels"), key);
}

std::string AnnotationOf(const Json& object, const std::string& key) {
  return TextIn(PartAt(object, "/metadata/annotations"), key);
}

const Json& ConditionOf(const Json& object, std::string_view type) {
  static const Json kNoCondition;
  for (const Json& condition : PartAt(object, "/status/conditions")) {
    if (TextAt(condition, "/type") == type) return condition;
  }
  return kNoCondition;
}

}  // namespace kdb::kube
