// Commands about the server: INFO, and COMMAND from the command table.
#include <fmt/format.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/proxy/local_command.h"
#include "pkg/proxy/local_info.h"
#include "pkg/redis/command_info.h"
#include "pkg/redis/internal_commands.h"
#include "pkg/redis/parse.h"

namespace kdb::proxy {
namespace {

// INFO while it waits for what others know. Shared by their answers, the last of which ends it.
struct PendingInfo {
  std::string text;
  resp::Version version;
  LocalCall::Done done;
  int awaited;
  std::string keyspace = {};
  std::string meta = {};
};

void Arrive(PendingInfo& info) {
  if (--info.awaited > 0) return;
  for (const std::string* section : {&info.keyspace, &info.meta}) {
    if (section->empty()) continue;
    if (!info.text.empty()) info.text.append("\r\n");
    info.text.append(*section);
  }
  std::string out;
  resp::ReplyWriter(info.version, out).Verbatim("txt", info.text);
  info.done(std::move(out));
}

void Info(LocalCall& call) {
  std::vector<std::string> sections;
  for (std::string_view arg : call.args.subspan(1)) sections.push_back(redis::ToLower(arg));
  const bool wants_meta = InfoWants(sections, "meta");
  const bool wants_keyspace = InfoWants(sections, "keyspace");
  auto info = std::make_shared<PendingInfo>(PendingInfo{
      {}, call.client.version, call.Later(), 1 + (wants_meta ? 1 : 0) + (wants_keyspace ? 1 : 0)});
  call.CollectCounts([info, &proxy = call.proxy, &usage = call.usage, sections] {
    info->text = InfoSections(proxy, usage, sections);
    Arrive(*info);
  });
  if (wants_keyspace) {
    call.AskShards(redis::kKdbKeyspace, [info](const std::vector<std::string>& replies) {
      info->keyspace = KeyspaceSection(replies);
      Arrive(*info);
    });
  }
  if (wants_meta) {
    call.AskMeta([info](const absl::StatusOr<metapb::QueryReply>& meta) {
      info->meta = MetaSection(meta);
      Arrive(*info);
    });
  }
}

void Command(LocalCall& call) { redis::AppendCommandReply(call.command, call.args, call.reply); }

}  // namespace

std::span<const LocalRow> ServerRows() {
  static constexpr LocalRow kRows[] = {
      {"command", Command},
      {"command|count", Command},
      {"command|docs", Command},
      {"command|getkeys", Command},
      {"command|getkeysandflags", Command},
      {"command|help", Command},
      {"command|info", Command},
      {"command|list", Command},
      {"info", Info},
      {"memory|help", ReplyHelp},
      {"object|help", ReplyHelp},
      {"xgroup|help", ReplyHelp},
      {"xinfo|help", ReplyHelp},
  };
  return kRows;
}

}  // namespace kdb::proxy
