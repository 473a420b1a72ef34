#include "pkg/redis/field_times.h"

#include <fmt/format.h>

#include "pkg/base/status.h"
#include "pkg/redis/parse.h"

namespace kdb::redis {
namespace {

constexpr std::pair<std::string_view, ExpireFlags> kFieldConditions[] = {
    {"NX", {.nx = true}}, {"XX", {.xx = true}}, {"GT", {.gt = true}}, {"LT", {.lt = true}}};

ExpireFlags TakeFieldCondition(Arguments& args) {
  for (const auto& [name, flags] : kFieldConditions) {
    if (args.Option(name)) return flags;
  }
  return {};
}

// Returns the fields if `condition` is the only word before and after them.
std::optional<ArgSpan> FieldsAmid(Arguments args, std::string_view condition) {
  while (args.Option(condition)) continue;
  if (!args.Option("FIELDS", 1)) return std::nullopt;
  const int64_t count = ParseInteger(args.Next()).value_or(0);
  if (count < 1 || count > std::ssize(args.rest())) return std::nullopt;
  const ArgSpan fields = args.Take(static_cast<size_t>(count));
  while (args.Option(condition)) continue;
  return args.done() ? std::optional(fields) : std::nullopt;
}

// Parses HSETEX or HGETEX. Options may stand on both sides of the fields, as in Redis. The same
// option may come again, as in Valkey.
class FieldOptionsParser {
 public:
  FieldOptionsParser(ArgSpan args, bool sets, int64_t now_ms)
      : args_(args.subspan(2)), sets_(sets), now_ms_(now_ms) {}

  absl::StatusOr<FieldOptions> Parse() {
    while (!args_.done()) KDB_RETURN_IF_ERROR(TakeOption(args_.Next()));
    if (options_.fields.empty()) return WrongArgumentCount(name());
    return options_;
  }

 private:
  std::string_view name() const { return sets_ ? "hsetex" : "hgetex"; }
  // The expiry option that has no time.
  std::string_view bare_option() const { return sets_ ? "KEEPTTL" : "PERSIST"; }

  absl::Status TakeOption(std::string_view word) {
    auto is = [word](std::string_view option) { return EqualsIgnoreCase(word, option); };
    if (is("FIELDS")) return TakeFields();
    if (is(bare_option())) return TakeExpiry(sets_ ? Expiry::Kind::kKeep : Expiry::Kind::kPersist);
    if (const Expiry::Kind kind = TimeOption(word); kind != Expiry::Kind::kNone) {
      return TakeExpiry(kind);
    }
    if (sets_ && (is("NX") || is("XX"))) {
      return Want(is("XX"), options_.key_condition, "ERR syntax error");
    }
    if (sets_ && (is("FNX") || is("FXX"))) {
      return Want(is("FXX"), options_.field_condition,
                  "ERR Only one of FXX or FNX arguments can be specified");
    }
    return ClientError(fmt::format("ERR unknown argument: {}", word.substr(0, word.find('\0'))));
  }

  static absl::Status Want(bool present, Condition& condition, std::string_view conflict) {
    const Condition wanted = present ? Condition::kIfPresent : Condition::kIfAbsent;
    if (condition != Condition::kAlways && condition != wanted) return ClientError(conflict);
    condition = wanted;
    return absl::OkStatus();
  }

  absl::Status TakeFields() {
    if (!options_.fields.empty()) return ClientError("ERR FIELDS keyword specified multiple times");
    if (args_.done()) return WrongArgumentCount(name());
    const int64_t count = ParseInteger(args_.Next()).value_or(0);
    if (count < 1 || count > INT32_MAX) return ClientError("ERR invalid number of fields");
    const size_t words = static_cast<size_t>(count) * (sets_ ? 2 : 1);
    if (words > args_.rest().size()) return ClientError("ERR wrong number of arguments");
    options_.fields = args_.Take(words);
    return absl::OkStatus();
  }

  absl::Status TakeExpiry(Expiry::Kind kind) {
    using Kind = Expiry::Kind;
    Expiry& expiry = options_.expiry;
    const bool repeats = expiry.kind == kind && !(expiry.has_time() && args_.done());
    if (expiry.kind != Kind::kNone && !repeats) {
      return ClientError(fmt::format(
          "ERR Only one of EX, PX, EXAT, PXAT or {} arguments can be specified", bare_option()));
    }
    expiry.kind = kind;
    if (!expiry.has_time()) return absl::OkStatus();
    if (args_.done()) return ClientError("ERR missing expire time");
    expiry.time = args_.Next();
    const ExpireUnit unit{.seconds = kind == Kind::kSeconds || kind == Kind::kSecondsAt,
                          .absolute = kind == Kind::kSecondsAt || kind == Kind::kMillisAt};
    KDB_ASSIGN_OR_RETURN(options_.when_ms, ParseFieldTime(expiry.time, name(), unit, now_ms_));
    return absl::OkStatus();
  }

  Arguments args_;
  const bool sets_;
  const int64_t now_ms_;
  FieldOptions options_;
};

}  // namespace

absl::StatusOr<int64_t> ParseFieldTime(std::string_view text, std::string_view command,
                                       ExpireUnit unit, int64_t now_ms) {
  KDB_ASSIGN_OR_RETURN(const int64_t time, IntegerArgument(text));
  if (time < 0) return ClientError("ERR invalid expire time, must be >= 0");
  const int64_t unit_ms = unit.seconds ? 1000 : 1, base_ms = unit.absolute ? 0 : now_ms;
  if (time > (kMaxFieldTimeMs - base_ms) / unit_ms) return InvalidExpireTime(command);
  return base_ms + time * unit_ms;
}

absl::StatusOr<ArgSpan> ParseFields(Arguments args, const char* bad_count) {
  if (!args.Option("FIELDS", 1)) {
    return ClientError("ERR Mandatory argument FIELDS is missing or not at the right position");
  }
  KDB_ASSIGN_OR_RETURN(const uint64_t count, args.AtLeast(1, bad_count));
  if (count != args.rest().size()) {
    return ClientError("ERR The `numfields` parameter must match the number of arguments");
  }
  return args.rest();
}

absl::StatusOr<ExpiringFields> ParseExpiringFields(Arguments args, uint32_t level) {
  Arguments rest = args;
  const ExpireFlags condition = TakeFieldCondition(rest);
  const absl::StatusOr<ArgSpan> fields =
      ParseFields(rest, "ERR Parameter `numFields` should be greater than 0");
  if (fields.ok()) return ExpiringFields{*fields, condition};
  if (level < kHoldLevel) return fields.status();
  for (const auto& [name, flags] : kFieldConditions) {
    if (const std::optional<ArgSpan> amid = FieldsAmid(args, name))
      return ExpiringFields{*amid, flags};
  }
  return fields.status();
}

absl::StatusOr<FieldOptions> ParseHSetEx(ArgSpan args, int64_t now_ms) {
  return FieldOptionsParser(args, /*sets=*/true, now_ms).Parse();
}

absl::StatusOr<FieldOptions> ParseHGetEx(ArgSpan args, int64_t now_ms) {
  return FieldOptionsParser(args, /*sets=*/false, now_ms).Parse();
}

}  // namespace kdb::redis
