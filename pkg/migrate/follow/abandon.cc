#include "pkg/migrate/follow/abandon.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "pkg/migrate/follow/hold.h"

namespace kdb::migrate::follow {

// The marks go last, so an interrupted run can be repeated.
absl::StatusOr<bool> EmptyUnfinishedImport(const Options& options, Runtime& runtime,
                                           Ledger& ledger) {
  KDB_ASSIGN_OR_RETURN(const bool is_unfinished, ledger.TakeOver("the target was being emptied"));
  if (!is_unfinished) return false;
  KDB_ASSIGN_OR_RETURN(const std::vector<Mark> marks, ledger.Read());
  const redis::DatabaseSet written = DatabasesOf(marks);
  runtime.Say("emptying the target");
  KDB_RETURN_IF_ERROR(Retry(runtime, [&]() -> absl::Status {
    Peer target(options.target, options.target_access);
    KDB_RETURN_IF_ERROR(target.Call({"FUNCTION", "FLUSH"}).status());
    for (int database = redis::kDatabases - 1; database >= 0; --database) {
      if (!written[static_cast<size_t>(database)]) continue;
      KDB_RETURN_IF_ERROR(target.Call({"SELECT", std::to_string(database)}).status());
      KDB_RETURN_IF_ERROR(target.Call({"FLUSHDB"}).status());
    }
    return absl::OkStatus();
  }));
  if (!written[0]) KDB_RETURN_IF_ERROR(ledger.Remove());
  return true;
}

absl::Status Abandon(const Options& options, Runtime& runtime) {
  KDB_RETURN_IF_ERROR(options.target_access.dial(options.target).status());
  Ledger ledger(runtime, options.target, options.target_access, options.run_id);
  KDB_ASSIGN_OR_RETURN(const bool emptied, EmptyUnfinishedImport(options, runtime, ledger));
  KDB_RETURN_IF_ERROR(Hold(runtime, options.target, options.target_access).Release());
  runtime.Say(emptied ? "abandoned: the import's data is deleted, and keys expire again"
                      : "the target has no unfinished import, and keeps its data; keys expire");
  return absl::OkStatus();
}

}  // namespace kdb::migrate::follow
