#include "pkg/migrate/follow/clients.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <span>

#include "pkg/base/text.h"
#include "pkg/migrate/quote_key.h"
#include "pkg/redis/command.h"
#include "pkg/redis/runs_script.h"

namespace kdb::migrate::follow {
namespace {

constexpr size_t kMaxNamedClients = 10;

// `start` has the space before the field's name, and the equals sign.
std::string_view FieldOfClient(std::string_view line, std::string_view start) {
  const size_t at = line.find(start);
  if (at == line.npos) return {};
  line.remove_prefix(at + start.size());
  return line.substr(0, line.find(' '));
}

// A pause also holds up PUBLISH and PFCOUNT, which change no data.
bool MayChangeData(const redis::Command* command) {
  return command == nullptr || (command->flags & redis::kWrite) != 0 ||
         redis::RunsScript(*command) || command->is(redis::kControlsTransaction);
}

}  // namespace

void SourceClients::Add(std::string_view list) {
  constexpr uint32_t kTakesJobs = redis::kBlocking | redis::kWrite;
  for (const std::string_view line : LinesOf(list)) {
    has_sentinel |= FieldOfClient(line, " name=").starts_with("sentinel-");
    const std::string_view name = FieldOfClient(line, " cmd=");
    const redis::Command* command = redis::FindByFullName(name);
    const auto described = [&] {
      return QuoteKey(fmt::format("{} {}", FieldOfClient(line, " addr="), name));
    };
    if (command != nullptr && (command->flags & kTakesJobs) == kTakesJobs) {
      workers.push_back(described());
    }
    const bool is_blocked = FieldOfClient(line, " flags=").find('b') != line.npos;
    if (is_blocked && MayChangeData(command)) writers.push_back(described());
  }
}

SourceClients ListClients(const Links& links, std::vector<Peer>& sources) {
  constexpr size_t kMaxListBytes = 32 << 20;
  SourceClients clients;
  for (size_t i = 0; i < sources.size(); ++i) {
    sources[i].MoveTo(links[i].address());
    const absl::StatusOr<Answer> list =
        sources[i].Call({"CLIENT", "LIST", "TYPE", "normal"}, {.string_bytes = kMaxListBytes});
    if (!list.ok()) {
      clients.unknown = MessageOf(list.status());
    } else if (list->shortened) {
      clients.unknown = "the source has too many clients";
    } else {
      clients.Add(list->text);
    }
  }
  return clients;
}

std::string NameClients(const std::vector<std::string>& clients) {
  const size_t named = std::min(clients.size(), kMaxNamedClients);
  return fmt::format(
      "{}{}", fmt::join(std::span(clients).first(named), ", "),
      named < clients.size() ? fmt::format(" and {} more", clients.size() - named) : "");
}

}  // namespace kdb::migrate::follow
