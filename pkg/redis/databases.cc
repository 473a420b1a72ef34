#include "pkg/redis/databases.h"

#include "pkg/base/coding.h"
#include "pkg/base/siphash.h"
#include "pkg/base/status.h"
#include "pkg/redis/arguments.h"

namespace kdb::redis {

absl::StatusOr<uint8_t> ParseDatabase(std::string_view text, uint8_t databases) {
  KDB_ASSIGN_OR_RETURN(const int64_t database, IntegerArgument(text));
  if (database < INT32_MIN || database > INT32_MAX) {
    return ClientError("ERR value is out of range, value must between -2147483648 and 2147483647");
  }
  if (database < 0 || database >= databases) {
    return ClientError("ERR DB index is out of range");
  }
  return static_cast<uint8_t>(database);
}

absl::StatusOr<CopyOptions> ParseCopy(ArgSpan args, uint8_t selected, uint8_t databases) {
  CopyOptions options{.database = selected};
  for (Arguments rest(args.subspan(3)); !rest.done();) {
    if (rest.Option("REPLACE")) {
      options.replaces = true;
    } else if (rest.Option("DB", 1)) {
      KDB_ASSIGN_OR_RETURN(options.database, ParseDatabase(rest.Next(), databases));
    } else {
      return SyntaxError();
    }
  }
  return options;
}

// A command with a bad database touches no key, so any answer will do for it.
void ForEachKey(const Command& command, ArgSpan args, const std::vector<int>& positions,
                uint8_t selected,
                absl::FunctionRef<void(std::string_view key, uint8_t database)> visit) {
  if (command.reach == Reach::kCopy) {
    visit(args[1], selected);
    return visit(args[2], ParseCopy(args, selected).value_or(CopyOptions{selected}).database);
  }
  for (const int position : positions) visit(args[static_cast<size_t>(position)], selected);
  if (command.reach == Reach::kMove) visit(args[1], ParseDatabase(args[2]).value_or(selected));
}

DatabaseSet WholeDatabases(const Command& command, ArgSpan args, uint8_t selected) {
  DatabaseSet databases;
  if (command.reach == Reach::kSwap) {
    const absl::StatusOr<uint8_t> a = ParseDatabase(args[1]), b = ParseDatabase(args[2]);
    if (a.ok() && b.ok() && *a != *b) databases.set(*a).set(*b);
  } else if (command.reach == Reach::kAll) {
    databases.set();
  } else if (command.route == Route::kAllGroups || command.route == Route::kScan) {
    databases.set(command.is(kAboutScripts) ? 0 : selected);
  }
  return databases;
}

std::string SignalName(uint8_t database, std::string_view key, Awaited type) {
  std::string name;
  AppendLittle(name, SipHash24({database, static_cast<uint64_t>(type)}, key));
  return name;
}

}  // namespace kdb::redis
