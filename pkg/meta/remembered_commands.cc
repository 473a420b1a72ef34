#include "pkg/meta/remembered_commands.h"

#include <set>
#include <string>

namespace kdb::meta {

void ApplyRememberCommands(const metalog::CommandNames& names, metalog::State* state) {
  auto& remembered = *state->mutable_remembered_commands();
  std::set<std::string> all(remembered.begin(), remembered.end());
  for (const std::string& name : names.names()) {
    if (all.size() < kMaxRememberedCommands) all.insert(name);
  }
  remembered.Assign(all.begin(), all.end());
}

void ApplyForgetCommands(const metalog::CommandNames& names, metalog::State* state) {
  auto& remembered = *state->mutable_remembered_commands();
  std::set<std::string> rest(remembered.begin(), remembered.end());
  for (const std::string& name : names.names()) rest.erase(name);
  remembered.Assign(rest.begin(), rest.end());
}

}  // namespace kdb::meta
