// What a script can call, as far as its text tells.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::script {

// The names of all commands that it can call, in its letters. nullopt: it may call others, for it
// uses redis.call in another way than `redis.call('name', ...)`, or is no script.
std::optional<std::vector<std::string>> CalledCommands(std::string_view source);

}  // namespace kdb::script
