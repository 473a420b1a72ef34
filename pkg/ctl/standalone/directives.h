// Splits the arguments and the configuration files of redis-server into directives.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::ctl {

// An option with its values: "--save 60 1" as arguments, or "save 60 1" in a file.
struct Directive {
  std::string name;  // in lower case, without the dashes
  std::vector<std::string> values;
  std::string origin = {};  // "redis.conf:12" or a variable's name; empty: the command line
  std::pair<size_t, size_t> first_value = {};  // an argument's index, and the offset in it
};

// Accepts "--name value", "--name=value", and both words in one argument, as Redis does. A first
// argument that is no option names a file, and becomes an `include`.
absl::StatusOr<std::vector<Directive>> DirectivesOfArguments(const std::vector<std::string>& args);

// Splits a line by the quoting rules of Redis.
absl::StatusOr<std::vector<std::string>> WordsOfLine(std::string_view line);

// Replaces each `include` by the directives of its files. A path may have wildcards, and "-" is
// standard input. Appends warnings to `notes`. Errors name the file and line, but no value.
// A relative path is tried in `dir`, which a directive may change, and then in the working
// directory.
absl::StatusOr<std::vector<Directive>> ExpandIncludes(std::vector<Directive> directives,
                                                      const std::string& dir,
                                                      std::vector<std::string>* notes);

}  // namespace kdb::ctl
