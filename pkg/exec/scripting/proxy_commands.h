// Answers the commands that a proxy runs itself, when a script calls them inside a shard group.
#pragma once

#include <span>
#include <string_view>

#include "pkg/exec/executor.h"

namespace kdb::exec {

// Whether scripts may call this command, whose route is kProxy or kCatalog.
bool AnswersProxyCommand(const Environment& env, const redis::Command& command);

// Whether it is WAIT or WAITAOF, and the apply level lets scripts call it despite its flag
// noscript.
bool AnswersWait(const Environment& env, const redis::Command& command);

// Appends the reply to such a command, except TIME. PUBSUB needs `env.subscribers`. Returns the
// steps that it costs beyond those of any call.
uint64_t AnswerProxyCommand(Environment& env, const redis::Command& command,
                            std::span<const std::string_view> args, resp::ReplyWriter& reply);

}  // namespace kdb::exec
