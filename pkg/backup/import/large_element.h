// An element that no payload of RESTORE can hold goes in a command of its type, such as RPUSH.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "pkg/backup/import/pipeline.h"
#include "pkg/backup/import/survey.h"
#include "pkg/rdb/element.h"

namespace kdb::backup {

// It is never true of a stream's counters, groups, consumers and pending entries.
bool NeedsOwnCommand(const rdb::Element& element, const TargetLimits& limits);
// Whether the proxy takes that command, or the SET of a string.
bool FitsOwnCommand(std::string_view key, rdb::Kind kind, const rdb::Element& element,
                    const TargetLimits& limits);

// Adds the element to the end of the collection, which it creates if needed.
absl::Status PostElement(std::string_view key, rdb::Kind kind, const rdb::Element& element,
                         Pipeline& target);

}  // namespace kdb::backup
