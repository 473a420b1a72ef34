// Reads the release from the name of an image.
#pragma once

#include <string>
#include <string_view>

namespace kdb::tasks {

// True if the image's tag names an earlier minor release than `release`, such as "0.11.0". Only a
// tag such as 0.10, v0.10.0 or 0.10.0-minimal tells, if it has `least_numbers` numbers.
bool IsTaggedBefore(const std::string& image, std::string_view release, size_t least_numbers = 2);
// True if the tag names that minor release or a later one. Both are false for a tag such as latest.
bool IsTaggedSince(const std::string& image, std::string_view release);

}  // namespace kdb::tasks
