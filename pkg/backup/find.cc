#include "pkg/backup/find.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/stored_log.h"
#include "pkg/base/status.h"
#include "pkg/kv/entry.h"
#include "pkg/redis/ascii.h"
#include "pkg/redis/glob.h"
#include "pkg/wire/batch.h"

namespace kdb::backup {
namespace {

// A proxy's deadline: the parts of one command reach their groups within it.
constexpr int64_t kOneCommandMs = 10'000;
constexpr size_t kShownBytes = 60;

struct Hit {
  uint64_t timeline = 0;
  uint64_t gid = 0;
  uint64_t index = 0;
  int64_t time_ms = 0;
  std::string text;
};
using Hits = std::vector<Hit>;  // of one command, oldest first

bool IsSubcommand(const wire::CommandArgs& args, std::string_view word) {
  auto is_command = [&](std::string_view name) { return redis::EqualsIgnoreCase(args[0], name); };
  return args.size() > 1 && redis::EqualsIgnoreCase(args[1], word) &&
         (is_command("function") || is_command("script") || is_command("xgroup"));
}

// Database 0 goes without saying, except where the command is about the database.
std::string DatabaseNote(std::string_view name, int database) {
  if (name == "FLUSHALL" || (database == 0 && name != "FLUSHDB")) return "";
  return " (database " + std::to_string(database) + ")";
}

// Returns the text of the entry's first command that matches.
std::optional<std::string> MatchEntry(const kv::DecodedEntry& entry, const FindOptions& options) {
  const std::optional<wire::Batch> batch = BatchOf(entry);
  if (!batch) return std::nullopt;
  auto matches = [&](std::string_view argument) {
    return redis::GlobMatch(options.argument, argument);
  };
  for (const wire::Op& op : batch->ops) {
    for (size_t i = 0; i < op.commands.size(); ++i) {
      const wire::CommandArgs& args = op.commands[i];
      if (!redis::EqualsIgnoreCase(args[0], options.command)) continue;
      const auto shown = options.argument.empty() || IsSubcommand(args, options.argument)
                             ? args.begin() + 1
                             : std::find_if(args.begin() + 1, args.end(), matches);
      const std::string name = absl::CHexEscape(absl::AsciiStrToUpper(options.command));
      const std::string where = DatabaseNote(name, op.database(i));
      if (shown != args.end()) {
        return fmt::format("{} {}{}", name,
                           absl::CHexEscape(std::string(shown->substr(0, kShownBytes))), where);
      }
      if (options.argument.empty()) return name + where;
    }
  }
  return std::nullopt;
}

absl::Status SearchSegment(Repository& repository, uint64_t gid, const LogSpan& span,
                           const FindOptions& options, std::deque<Hit>& hits) {
  backuppb::Segment segment;
  const absl::Status read = repository.Read(Repository::NameOf(gid, span), &segment);
  if (!read.ok()) return absl::IsNotFound(read) ? absl::OkStatus() : read;  // pruned just now
  for (const raftpb::Entry& entry : segment.entries()) {
    const bool seen = !hits.empty() && hits.back().timeline == span.timeline &&
                      entry.index() <= hits.back().index;
    if (entry.type() != 0 || seen) continue;
    const absl::StatusOr<kv::DecodedEntry> decoded = kv::DecodeEntry(entry.data());
    if (!decoded.ok() || decoded->leader_time_ms < options.since_ms) continue;
    if (std::optional<std::string> text = MatchEntry(*decoded, options)) {
      hits.push_back(
          {span.timeline, gid, entry.index(), decoded->leader_time_ms, *std::move(text)});
      if (hits.size() > options.limit) hits.pop_front();
    }
  }
  return absl::OkStatus();
}

std::vector<Hits> JoinHits(Hits hits) {
  std::ranges::stable_sort(hits, {}, &Hit::time_ms);
  std::vector<Hits> commands;
  for (Hit& hit : hits) {
    const auto same = std::ranges::find_if(commands, [&](const Hits& parts) {
      return parts[0].timeline == hit.timeline && parts[0].text == hit.text &&
             hit.time_ms - parts[0].time_ms <= kOneCommandMs &&
             std::ranges::find(parts, hit.gid, &Hit::gid) == parts.end();
    });
    (same == commands.end() ? commands.emplace_back() : *same).push_back(std::move(hit));
  }
  return commands;
}

bool IsBefore(const backuppb::Mark& mark, const Hits& parts) {
  return std::ranges::all_of(parts, [&](const Hit& hit) {
    const backuppb::GroupMark* group = FindMark(mark, hit.gid);
    return group != nullptr ? group->index() < hit.index : mark.time_ms() < hit.time_ms;
  });
}

// Sets the last time before the command, and keeps the command's own time after it.
absl::Status PlaceAmongMarks(Repository& repository, const Inventory& inventory, const Hits& parts,
                             Finding& finding) {
  std::vector<MarkSpan> spans = inventory.marks;
  std::erase_if(spans, [&](const MarkSpan& span) {
    return span.stale || span.timeline != parts[0].timeline;
  });
  std::optional<int64_t> last;
  std::optional<int64_t> next;  // the end of the first mark that has it
  for (size_t low = 0, high = spans.size(); low < high;) {
    const size_t middle = (low + high) / 2;
    backuppb::Marks marks;
    KDB_RETURN_IF_ERROR(repository.Read(Repository::NameOf(spans[middle]), &marks));
    const auto after = std::ranges::find_if_not(
        marks.marks(), [&](const auto& mark) { return IsBefore(mark, parts); });
    if (after != marks.marks().end()) next = std::min(next.value_or(INT64_MAX), EndOf(*after));
    if (after == marks.marks().begin()) {
      high = middle;
    } else {
      last = std::prev(after)->time_ms();
      finding.untimed = spans[middle].untimed;
      low = middle + 1;
    }
  }
  auto has = [&](const Window& window) { return window.from_ms <= last && last <= window.to_ms; };
  if (std::ranges::none_of(WindowsOf(inventory, finding.untimed), has)) last.reset();
  for (const BackupSummary& backup : inventory.backups) {
    // A later backup may have lower indexes, if the cluster has gone back in time.
    const int64_t time_ms = backup.mark.time_ms();
    if (time_ms <= last || time_ms > next.value_or(finding.time_ms)) continue;
    if (!IsBefore(backup.mark, parts)) continue;
    last = time_ms;
    finding.untimed = backup.mark.untimed();
  }
  finding.before_ms = last;
  // Log time can be a second behind the clocks, or far ahead of them.
  finding.time_ms = std::min(finding.time_ms, next.value_or(INT64_MAX));
  if (last) finding.time_ms = std::max(finding.time_ms, *last + 1);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<Finding>> FindCommands(Repository& repository,
                                                  const Inventory& inventory,
                                                  const FindOptions& options) {
  KDB_ASSIGN_OR_RETURN(auto logs, repository.ListLog());
  uint64_t total = 0;
  for (auto& [gid, spans] : logs) {
    std::erase_if(spans, [&](const LogSpan& span) {
      return span.modified_ms + kOneCommandMs < options.since_ms;
    });
    total += spans.size();
  }
  Hits all;
  uint64_t done = 0;
  for (const auto& [gid, spans] : logs) {
    std::deque<Hit> hits;
    for (const LogSpan& span : spans) {
      KDB_RETURN_IF_ERROR(SearchSegment(repository, gid, span, options, hits));
      options.progress("searching the log", ++done, total);
    }
    all.insert(all.end(), hits.begin(), hits.end());
  }
  const std::vector<Hits> commands = JoinHits(std::move(all));
  std::vector<Finding> findings;
  for (const Hits& parts : std::span(commands).last(std::min(commands.size(), options.limit))) {
    Finding& finding = findings.emplace_back();
    finding.time_ms = parts[0].time_ms;
    finding.text = parts[0].text;
    for (const Hit& hit : parts) finding.groups.push_back(hit.gid);
    std::ranges::sort(finding.groups);
    KDB_RETURN_IF_ERROR(PlaceAmongMarks(repository, inventory, parts, finding));
  }
  std::ranges::stable_sort(findings, {}, &Finding::time_ms);
  return findings;
}

}  // namespace kdb::backup
