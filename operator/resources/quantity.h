// Kubernetes's quantities of memory and disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "operator/kube/api.h"

namespace kdb::resources {

// Bytes of "512Mi", "1.5Gi", "500M", "1e9" or "1000000"; nullopt: it is none.
std::optional<uint64_t> ParseQuantity(const std::string& text);
// The same for a field of an object, which may be a number.
std::optional<uint64_t> BytesOf(const kube::Json& quantity);

}  // namespace kdb::resources
