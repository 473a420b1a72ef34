#include "pkg/exec/keyspace/event_stream.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/call.h"
#include "pkg/exec/commands/priced_glob.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/event_rule.h"
#include "pkg/exec/outbox.h"
#include "pkg/exec/types/stream.h"
#include "pkg/redis/parse.h"
#include "pkg/redis/runs_script.h"

namespace kdb::exec {
namespace {

// These belong to the apply level.
constexpr uint64_t kBytesPerEventEntry = 24;  // its id, and its share of the pages above it
constexpr uint64_t kEventsBetweenTrims = 100;
// A trim removes at most this many entries more than were just appended. So a lower limit, or a
// large backlog that was acknowledged, takes several appends.
constexpr uint64_t kMostExtraTrimmed = 1000;
constexpr uint64_t kStreamsPerQuota = 4;

// Changes a database's stream in memory, and keeps the counts of its rule.
class EventStream {
 public:
  EventStream(Stream& stream, EventRule& record, int64_t wall_ms)
      : stream_(stream), record_(record), wall_ms_(static_cast<uint64_t>(wall_ms)) {
    stream_.Create();
    last_id_ = stream_.last_id();
    Recount();
  }

  void Add(const KeyEvent& event) {
    if (record_.unreported > 0) {
      const std::string count = std::to_string(record_.unreported);
      if (Append({{"event", "lost", "count", count}})) record_.unreported = 0;
    }
    const bool appended =
        event.value ? Append({{"event", event.name, "key", event.key, "value", *event.value}})
                    : Append({{"event", event.name, "key", event.key}});
    if (appended) return;
    ++record_.lost;
    ++record_.unreported;
  }

  // Removes the entries that all groups have acknowledged, and then those beyond the limits.
  void Trim(uint64_t max_bytes) {
    if (!IsTrimDue(max_bytes)) return;
    const Ranks all = stream_.Entries();
    const std::vector<Stream::Group> groups = Groups();
    const uint64_t end = std::min(all.last, all.first + appended_ + kMostExtraTrimmed);
    uint64_t rank = all.first;
    for (; rank < end; ++rank) {
      const bool awaited = IsAwaited(groups, stream_.IdAt(rank));
      const bool surplus = record_.entries > record_.rule.max_length || record_.bytes > max_bytes;
      if (!surplus && (awaited || groups.empty())) break;
      if (awaited) ++record_.lost;
      record_.bytes -= std::min(record_.bytes, BytesAt(rank));
      --record_.entries;
    }
    stream_.Erase({all.first, rank});
  }

 private:
  uint64_t BytesAt(uint64_t rank) { return kBytesPerEventEntry + stream_.BytesAt(rank); }

  // If clients have added or removed entries, these are taken to be of the mean size.
  void Recount() {
    const Ranks all = stream_.Entries();
    if (all.size() == 0) {
      record_.bytes = 0;
    } else if (all.size() != record_.entries) {
      const uint64_t mean =
          record_.entries > 0 ? record_.bytes / record_.entries : BytesAt(all.last - 1);
      record_.bytes = all.size() * mean;
    }
    record_.entries = all.size();
  }

  // False: the stream's ids are used up.
  bool Append(std::span<const std::string_view> fields) {
    const std::optional<StreamId> next = last_id_.Next();
    if (!next) return false;
    last_id_ = std::max(*next, StreamId{wall_ms_, 0});
    stream_.Append(last_id_, fields);
    record_.bytes += BytesAt(stream_.size() - 1);
    ++record_.entries;
    ++appended_;
    return true;
  }

  // Most appends change only the end of the tree.
  bool IsTrimDue(uint64_t max_bytes) const {
    const uint64_t max_length = record_.rule.max_length;
    const uint64_t slack = std::min(max_length / 10, kEventsBetweenTrims);
    return stream_.entries_added() % kEventsBetweenTrims < appended_ ||
           record_.entries > max_length + slack || record_.bytes > max_bytes;
  }

  std::vector<Stream::Group> Groups() {
    std::vector<Stream::Group> groups;
    const Ranks ranks = stream_.Groups();
    for (uint64_t rank = ranks.first; rank < ranks.last; ++rank) {
      groups.push_back(stream_.GroupAt(rank));
    }
    return groups;
  }

  // Whether some group has yet to read or to acknowledge the entry.
  bool IsAwaited(std::span<const Stream::Group> groups, StreamId id) {
    return std::ranges::any_of(groups, [&](const Stream::Group& group) {
      return id > group.last_delivered || stream_.FindPending(group, id).has_value();
    });
  }

  Stream& stream_;
  EventRule& record_;
  const uint64_t wall_ms_;
  StreamId last_id_;
  uint64_t appended_ = 0;
};

absl::StatusOr<uint64_t> MaxEventStreamBytes(const Environment& env, uint8_t database) {
  if (!env.limited[database]) return UINT64_MAX;
  KDB_ASSIGN_OR_RETURN(const DatabaseRecord record, DatabaseRecordOf(env.reader, database));
  return record.limit.max_bytes == 0 ? UINT64_MAX : record.limit.max_bytes / kStreamsPerQuota;
}

// The stream's own key is left out, or each XTRIM and XGROUP would feed the stream.
bool RuleSelects(Work& work, const redis::StreamRule& rule, const KeyEvent& event) {
  return (rule.classes & event.event_class) != 0 && event.key != rule.key &&
         PricedGlobMatch(work, rule.pattern, event.key);
}

absl::Status AppendEventsOf(Keyspace& keys, uint8_t database, const KeyEvents& events) {
  Environment& env = keys.work().env();
  KDB_ASSIGN_OR_RETURN(std::optional<EventRule> record, ReadEventRule(env.reader, database));
  if (!record) return absl::OkStatus();
  std::vector<bool> selected;
  events.ForEach([&](const KeyEvent& event) {
    selected.push_back(event.database == database && RuleSelects(keys.work(), record->rule, event));
  });
  const auto count = static_cast<uint64_t>(std::count(selected.begin(), selected.end(), true));
  if (count == 0) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const uint64_t max_bytes, MaxEventStreamBytes(env, database));
  Stream stream(keys.work());
  const absl::Status opened = keys.OpenIgnoringCopies(record->rule.key, database, stream);
  if (redis::IsClientError(opened)) {  // the key has another type
    record->lost += count;
    record->unreported += count;
  } else {
    KDB_RETURN_IF_ERROR(opened);
    const bool existed = stream.exists();
    EventStream out(stream, *record, StreamWallTime(env, env.now_ms));
    size_t next = 0;
    events.ForEach([&](const KeyEvent& event) {
      if (selected[next++]) out.Add(event);
    });
    out.Trim(max_bytes);
    keys.Save(stream, /*event=*/{});
    if (existed) keys.Wake(stream);
  }
  WriteEventRule(*env.writer, database, *record);
  return keys.status();
}

// Returns the size of the value in the key's `expired` event, or 0 if a write would cause none.
absl::StatusOr<size_t> ExpiredValueBytes(const Keyspace& keys, std::string_view key) {
  Entry entry;  // an absent key leaves its head empty
  KDB_RETURN_IF_ERROR(keys.Find(key, &entry));
  const Head& head = entry.head();
  const bool has_value = !entry.found() && entry.is_string() && !head.apart();
  return has_value && head.payload.size() <= kMaxEventValueBytes ? head.payload.size() : 0;
}

}  // namespace

absl::Status ExpectExpiredValues(Call& call) {
  if (call.env.level >= kWideWriteLevel) return absl::OkStatus();
  // A script's commands come here one by one.
  if (!redis::Writes(call.command) || redis::RunsScript(call.command)) return absl::OkStatus();
  const size_t keys_that_fit = std::max<size_t>(call.env.max_op_bytes / kMaxEventValueBytes, 1);
  if (call.args.size() <= keys_that_fit) return absl::OkStatus();
  std::vector<int> positions;
  redis::KeyPositions(call.command, call.args, &positions);
  if (positions.size() <= keys_that_fit) return absl::OkStatus();
  size_t total = 0;
  for (const int at : positions) {
    KDB_ASSIGN_OR_RETURN(const size_t bytes, ExpiredValueBytes(call.keys, call.args[at]));
    total += bytes;
    call.keys.work().Expect(total);
  }
  return absl::OkStatus();
}

absl::StatusOr<int64_t> AppendEvents(Environment& env) {
  const KeyEvents events = std::exchange(env.events, {});
  if (KDB_MUTANT(events_only_on_leader) && !(env.outbox != nullptr && env.outbox->open())) return 0;
  int64_t steps = 0;
  for (uint8_t database = 1; database < redis::kDatabases; ++database) {
    if (!events.databases()[database]) continue;
    Keyspace keys(env);
    keys.work().LiftLimits();
    const absl::StatusOr<bool> finished =
        RunStep(env, [&] { return AppendEventsOf(keys, database, events); });
    env.events.Clear();  // those of the stream's own key
    KDB_RETURN_IF_ERROR(finished.status());
    KDB_CHECK(*finished, "a limit interrupted the append of events");
    steps += keys.work().steps();
  }
  return steps;
}

}  // namespace kdb::exec
