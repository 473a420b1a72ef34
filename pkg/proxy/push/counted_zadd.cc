#include "pkg/proxy/push/counted_zadd.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "pkg/redis/arguments.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::proxy {

bool HidesNewScores(const redis::Command& command, std::span<const std::string_view> args) {
  if (command.name != "zadd") return false;
  redis::Arguments rest(args.subspan(2));
  while (rest.Option("NX") || rest.Option("XX") || rest.Option("GT") || rest.Option("LT")) {
  }
  return !rest.Option("CH") && !rest.Option("INCR");
}

std::vector<routing::QueuedCommand> CountedZadd(const redis::Command& zadd,
                                                std::span<const std::string_view> args,
                                                uint8_t database) {
  routing::QueuedCommand size{redis::FindCommand("zcard"), {}, database};
  size.args.Add(size.command->name);
  size.args.Add(args[1]);
  std::vector<routing::QueuedCommand> commands{size, {&zadd, {}, database}, size};
  routing::OwnedArgs& added = commands[1].args;
  for (const std::string_view arg : args.first(2)) added.Add(arg);
  added.Add("CH");
  for (const std::string_view arg : args.subspan(2)) added.Add(arg);
  return commands;
}

ZaddOutcome OutcomeOfCountedZadd(std::string reply) {
  const std::optional<resp::Reply> all = resp::ReadReply(reply);
  if (!all || all->elements.size() != 3) return {std::move(reply)};  // an error of the whole
  const resp::Reply& counted = all->elements[1];
  if (counted.type == resp::Reply::Type::kError) return {fmt::format("-{}\r\n", counted.text)};
  return {fmt::format(":{}\r\n", all->elements[2].integer - all->elements[0].integer),
          counted.integer > 0};
}

}  // namespace kdb::proxy
