#include "pkg/migrate/follow/abandon.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "pkg/migrate/follow/hold.h"
#include "pkg/migrate/follow/scan/label.h"

namespace kdb::migrate::follow {

// The marks go last, so an interrupted run can be repeated.
absl::StatusOr<bool> EmptyUnfinishedImport(const Options& options, Runtime& runtime,
                                           Ledger& ledger) {
  KDB_ASSIGN_OR_RETURN(const bool is_unfinished, ledger.TakeOver("the target was being emptied"));
  if (!is_unfinished) return false;
  KDB_ASSIGN_OR_RETURN(const std::vector<Mark> marks, ledger.Read());
  const redis::DatabaseSet written = DatabasesOf(marks);
  const std::optional<Label> label = marks.empty() ? std::nullopt : Label::Of(marks[0]);
  const bool has_libraries = !label || (label->takes_all() && ledger.home() == 0);
  runtime.Say(label ? fmt::format("emptying database {} of the target", ledger.home())
                    : "emptying the target");
  KDB_RETURN_IF_ERROR(Retry(runtime, [&]() -> absl::Status {
    Peer target(options.target, options.target_access);
    if (has_libraries) KDB_RETURN_IF_ERROR(target.Call({"FUNCTION", "FLUSH"}).status());
    for (int database = redis::kDatabases - 1; database >= 0; --database) {
      if (!written[static_cast<size_t>(database)]) continue;
      KDB_RETURN_IF_ERROR(target.Call({"SELECT", std::to_string(database)}).status());
      KDB_RETURN_IF_ERROR(target.Call({"FLUSHDB"}).status());
    }
    return absl::OkStatus();
  }));
  if (!written[ledger.home()]) KDB_RETURN_IF_ERROR(ledger.Remove());
  return true;
}

absl::Status Abandon(const Options& options, Runtime& runtime) {
  KDB_RETURN_IF_ERROR(options.target_access.dial(options.target).status());
  const bool takes_all = options.databases.takes_all();
  bool emptied = false;
  for (uint8_t database = 0; database < redis::kDatabases; ++database) {
    if (!options.databases.IsTarget(database)) continue;
    Ledger ledger(runtime, options.target, options.target_access, options.run_id, database);
    KDB_ASSIGN_OR_RETURN(const std::vector<Mark> marks, ledger.Read());
    if (marks.empty()) continue;
    const std::optional<Label> label = Label::Of(marks[0]);
    if ((!label || label->takes_all()) != takes_all) {
      runtime.Say(
          fmt::format("database {} keeps another unfinished import; to abandon that one, {}",
                      database, takes_all ? "repeat its --db" : "leave --db out"));
      continue;
    }
    KDB_RETURN_IF_ERROR(EmptyUnfinishedImport(options, runtime, ledger).status());
    emptied = true;
  }
  if (takes_all) {
    KDB_RETURN_IF_ERROR(Hold(runtime, options.target, options.target_access).Release());
  }
  runtime.Say(fmt::format("{}{}",
                          emptied ? "abandoned: the import's data is deleted"
                                  : "the target has no such unfinished import, and keeps its data",
                          takes_all ? "; keys expire again" : ""));
  return absl::OkStatus();
}

}  // namespace kdb::migrate::follow
