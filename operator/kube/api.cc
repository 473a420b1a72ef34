#include "operator/kube/api.h"

#include <cstdint>

#include "absl/strings/cord.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"

namespace kdb::kube {
namespace {

constexpr char kRetryAfterPayload[] = "kdb/retry-after";

std::string TextIn(const Json& map, const std::string& key) {
  const auto found = map.find(key);
  return found != map.end() && found->is_string() ? found->get<std::string>() : "";
}

// Null if there is none.
const Json* ChildOf(const Json& parent, std::string_view key) {
  if (parent.is_array()) {
    size_t index = 0;
    const bool within = absl::SimpleAtoi({key.data(), key.size()}, &index) && index < parent.size();
    return within ? &parent[index] : nullptr;
  }
  if (key.find('~') != key.npos) {
    const auto found =
        parent.find(absl::StrReplaceAll(std::string(key), {{"~1", "/"}, {"~0", "~"}}));
    return found == parent.end() ? nullptr : &*found;
  }
  const auto found = parent.find(key);
  return found == parent.end() ? nullptr : &*found;
}

}  // namespace

// A pass reads thousands of parts, and Json::json_pointer allocates for each step of each.
const Json& PartAt(const Json& object, const char* pointer) {
  static const Json kNone;
  const Json* part = &object;
  for (std::string_view rest = pointer; !rest.empty();) {
    const std::string_view key = rest.substr(1, rest.find('/', 1) - 1);
    rest.remove_prefix(1 + key.size());
    part = ChildOf(*part, key);
    if (part == nullptr) return kNone;
  }
  return *part;
}

absl::Status WithRetryAfter(absl::Status error, std::chrono::seconds pause) {
  if (pause.count() > 0) {
    // Cord's constructor from a temporary string does not link with clang 18 and GCC's Abseil.
    const std::string seconds = std::to_string(pause.count());
    error.SetPayload(kRetryAfterPayload, absl::Cord(seconds));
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
