// The settings of Redis that a standalone does not have.
#pragma once

#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/ctl/standalone/directives.h"

namespace kdb::ctl {

// Returns the reason why the setting can be ignored. INVALID_ARGUMENT, with the cure: it is
// unknown, or users would rely on an effect that it does not have.
absl::StatusOr<std::string_view> WhyNeedless(const Directive& directive, std::string_view password);

}  // namespace kdb::ctl
