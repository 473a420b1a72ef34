// Tells a client how to get around the limit that its command has reached. The error of a logged op
// is a result, so these texts count from kStepLevel on.
#pragma once

#include <string>
#include <string_view>

#include "pkg/exec/work.h"

namespace kdb::exec {

// The advice for a command that was interrupted with kSteps, kMemory or kReply.
std::string LimitAdvice(const Environment& env, const redis::Command& command,
                        Interruption::Cause cause);

// Appends `advice` to an error that has none below kStepLevel.
std::string WithAdvice(const Environment& env, std::string_view error, std::string_view advice);

}  // namespace kdb::exec
