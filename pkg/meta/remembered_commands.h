// Meta's record of the commands that would fail across groups. Their counts end with the proxy or
// kv server that made them, and the operator may not run at that time.
#pragma once

#include "proto/meta_log.pb.h"

namespace kdb::meta {

// Proxies know far fewer such commands. Further names are ignored.
inline constexpr int kMaxRememberedCommands = 128;

void ApplyRememberCommands(const metalog::CommandNames& names, metalog::State* state);
void ApplyForgetCommands(const metalog::CommandNames& names, metalog::State* state);

}  // namespace kdb::meta
