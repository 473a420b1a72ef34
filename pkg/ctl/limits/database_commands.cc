#include "pkg/ctl/limits/database_commands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <set>
#include <vector>

#include "pkg/base/damage.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/limits/limit_text.h"
#include "pkg/ctl/printable.h"
#include "pkg/shard/database.h"
#include "pkg/shard/database_limit.h"
#include "pkg/shard/slot_table.h"

namespace kdb::ctl {
namespace {

// It is shorter than a claim on a lent slot lasts.
constexpr std::chrono::milliseconds kLimitRetryPause{30};

template <typename T>
absl::StatusOr<T> ParseLimitOption(std::string_view name, const std::string& text,
                                   absl::StatusOr<T> (*parse)(std::string_view)) {
  absl::StatusOr<T> value = parse(text);
  if (value.ok()) return value;
  return WithContext(fmt::format("{} '{}'", name, Printable(text)), value.status());
}

absl::StatusOr<limitspb::Change> ParseLimitArgs(const LimitArgs& args) {
  KDB_ASSIGN_OR_RETURN(const uint32_t number, ParseLimitedDatabase(args.database));
  if (!args.max_size && !args.when_full) {
    return absl::InvalidArgumentError("give --max-size, --when-full, or both");
  }
  KDB_ASSIGN_OR_RETURN(const uint64_t bytes,
                       ParseLimitOption("--max-size", args.max_size.value_or("0"), ParseLimitSize));
  KDB_ASSIGN_OR_RETURN(
      limitspb::Change change,
      ParseLimitOption("--when-full", args.when_full.value_or("refuse"), ParseWhenFull));
  change.set_number(number);
  change.set_max_bytes(bytes);
  return change;
}

}  // namespace

DatabaseCommands::DatabaseCommands(const ClusterOptions& options, Terminal& terminal)
    : options_(options),
      terminal_(terminal),
      deadline_(terminal.Now() + options.timeout),
      meta_(options.ForMeta(), Random(SystemSeed())),
      limits_(options.tls) {}

absl::Status DatabaseCommands::Repeat(absl::FunctionRef<absl::Status()> call) {
  for (bool first = true;; first = false) {
    if (!first || catalog_.version() == 0) {
      KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta_.Query(options_.timeout));
      catalog_ = reply.catalog();
    }
    absl::Status status = call();
    if (!absl::IsUnavailable(status) || terminal_.Now() >= deadline_) return status;
    if (!terminal_.Pause(kLimitRetryPause)) return absl::CancelledError("interrupted");
  }
}

absl::StatusOr<limitspb::Database> DatabaseCommands::Get(uint32_t number) {
  absl::StatusOr<limitspb::Database> database;
  KDB_RETURN_IF_ERROR(Repeat([&] {
    database = limits_.Get(catalog_, number, options_.timeout, /*estimate=*/true);
    return database.status();
  }));
  return database;
}

absl::Status DatabaseCommands::List() {
  KDB_RETURN_IF_ERROR(Repeat([] { return absl::OkStatus(); }));
  KDB_ASSIGN_OR_RETURN(const auto table, shard::SlotTable::Build(catalog_));
  std::vector<limitspb::Database> databases;
  std::vector<uint32_t> missing;
  std::set<uint64_t> silent;  // groups
  absl::Status error;
  if (catalog_.groups_size() == 1) {
    // Only a standalone has this limit, so an error means that there is none. The other databases
    // report a silent group.
    const auto first = limits_.Get(catalog_, 0, options_.timeout);
    if (first.ok() && first->max_bytes() != 0) databases.push_back(*first);
  }
  for (uint32_t number = 1; number <= shard::kLastDatabase; ++number) {
    const uint64_t gid = table->owner(shard::SlotOfDatabase(static_cast<uint8_t>(number))).gid;
    if (gid == 0) continue;
    const auto database = silent.contains(gid) ? error : Get(number);
    if (absl::IsCancelled(database.status())) return database.status();
    if (!database.ok()) {
      error = database.status();
      silent.insert(gid);
      missing.push_back(number);
    } else if (database->keys() > 0 || database->max_bytes() != 0) {
      databases.push_back(*database);
    }
  }
  if (error.ok() || !databases.empty()) {
    terminal_.Print(options_.output == Output::kJson ? DatabasesJson(databases)
                                                     : DatabasesTable(databases));
  }
  if (error.ok()) return error;
  return WithContext(fmt::format("cannot show database {}", fmt::join(missing, ",")), error);
}

absl::StatusOr<limitspb::SetReply> DatabaseCommands::Send(const LimitArgs& args,
                                                          limitspb::Change change, bool confirmed) {
  KDB_ASSIGN_OR_RETURN(const limitspb::Database now,
                       limits_.Get(catalog_, change.number(), options_.timeout));
  if (!args.max_size) change.set_max_bytes(now.max_bytes());
  if (!args.when_full) {
    change.set_evicts(now.evicts());
    change.set_eviction(now.eviction());
  }
  change.set_confirmed(confirmed);
  if (change.max_bytes() == 0 && args.when_full) {
    return absl::InvalidArgumentError(fmt::format(
        "database {} is never full without a limit: give --max-size too", change.number()));
  }
  return limits_.Set(catalog_, change, options_.timeout);
}

// A confirmation covers both the size and the policy. Without --when-full it could undo another
// user's switch to refuse, so it is sent only if the size needs it.
absl::StatusOr<limitspb::SetReply> DatabaseCommands::TrySet(const LimitArgs& args,
                                                            const limitspb::Change& change) {
  if (args.when_full) return Send(args, change, args.yes);
  KDB_ASSIGN_OR_RETURN(limitspb::SetReply reply, Send(args, change, /*confirmed=*/false));
  if (reply.outcome() == limitspb::SetReply::HAS_KEYS) {
    return absl::UnavailableError("the database's policy has just changed: try again");
  }
  if (reply.outcome() == limitspb::SetReply::DONE || !args.yes) return reply;
  return Send(args, change, /*confirmed=*/true);
}

absl::Status DatabaseCommands::Set(const LimitArgs& args) {
  KDB_ASSIGN_OR_RETURN(const limitspb::Change change, ParseLimitArgs(args));
  absl::StatusOr<limitspb::SetReply> reply;
  KDB_RETURN_IF_ERROR(Repeat([&] {
    reply = TrySet(args, change);
    return reply.status();
  }));
  if (reply->outcome() != limitspb::SetReply::DONE) {
    return absl::FailedPreconditionError(
        reply->reason() + "; nothing was changed. If you want that, repeat the command with --yes");
  }
  terminal_.Print(options_.output == Output::kJson ? DatabasesJson({reply->database()})
                                                   : DescribeLimit(reply->database()) + "\n");
  return absl::OkStatus();
}

}  // namespace kdb::ctl
