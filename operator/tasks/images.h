// Reads the release from the name of an image.
#pragma once

#include <string>
#include <string_view>

namespace kdb::tasks {

// True if the image's tag names an earlier minor release than `release`, such as "0.9.0". Only a
// tag such as 0.8, v0.8.0 or 0.8.0-minimal tells, if it has `least_numbers` numbers. Any other
// image counts as new.
bool IsTaggedBefore(const std::string& image, std::string_view release, size_t least_numbers = 2);

}  // namespace kdb::tasks
