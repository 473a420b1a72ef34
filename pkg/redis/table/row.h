// Builds rows of the command table. A row begins with its family, which supplies the defaults. The
// apply level comes next, and has no default:
//
//   kHashes.Write("hdel", -3, Key(1, kRW | kDelete)).Level(kCollectionLevel).Fast().Doc(...)
#pragma once

#include "pkg/base/apply_levels.h"
#include "pkg/redis/command.h"

namespace kdb::redis {

constexpr KeySpec Key(int at, uint16_t flags) { return {flags, at, at}; }
// A negative `last` counts from the end.
constexpr KeySpec Keys(int first, int last, uint16_t flags, int step = 1) {
  return {flags, first, last, step};
}
// The argument at `count_at` says how many keys follow it.
constexpr KeySpec CountedKeys(int count_at, uint16_t flags, int step = 1) {
  return {.flags = flags, .first = count_at, .step = step, .counted = true};
}
// These two only describe keys. The row's KeyFinder finds them.
constexpr KeySpec KeysAfter(std::string_view keyword, int from, uint16_t flags, int last = 0,
                            int limit = 0) {
  return {.flags = flags, .first = from, .last = last, .keyword = keyword, .limit = limit};
}
constexpr KeySpec UnknownKeys(uint16_t flags, std::string_view notes) {
  return {.flags = flags, .notes = notes};
}

class Row {
  // It comes first because Clang 14 cannot evaluate a member template that is defined later.
  template <typename T>
  constexpr Row Set(T Command::*field, T value) const {
    Row row = *this;
    row.c_.*field = value;
    return row;
  }

 public:
  // Adds the ACL categories that follow from the flags, as Redis does.
  constexpr operator Command() const {  // NOLINT(google-explicit-constructor)
    Command c = c_;
    auto has = [&c](uint32_t flag) { return (c.flags & flag) != 0; };
    c.categories |= has(kFast) ? acl::kFast : acl::kSlow;
    if (has(kWrite)) c.categories |= acl::kWrite;
    if (has(kReadonly) && (c.categories & acl::kScripting) == 0) c.categories |= acl::kRead;
    if (has(kAdmin)) c.categories |= acl::kAdmin | acl::kDangerous;
    if (has(kPubSub)) c.categories |= acl::kPubSub;
    if (has(kBlocking)) c.categories |= acl::kBlocking;
    return c;
  }

  // Each of these sets the field of Command with the same name, or adds to it.
  constexpr Row Flags(uint32_t flags) const { return Set(&Command::flags, c_.flags | flags); }
  constexpr Row Fast() const { return Flags(kFast); }
  constexpr Row Grows() const { return Flags(kDenyOom); }
  constexpr Row Is(uint64_t traits) const { return Set(&Command::traits, c_.traits | traits); }
  constexpr Row Routed(Route route, Merge merge = Merge::kNone) const {
    return Set(&Command::route, route).Set(&Command::merge, merge);
  }
  constexpr Row MayWrite() const { return Set(&Command::may_write, true); }
  constexpr Row Event(std::string_view event) const { return Set(&Command::event, event); }
  constexpr Row Time(AbsoluteTime time) const { return Set(&Command::absolute_time, time); }
  constexpr Row Misses(Miss miss) const { return Set(&Command::miss, miss); }
  constexpr Row ScriptSteps(uint32_t steps) const { return Set(&Command::script_steps, steps); }
  constexpr Row Reaches(Reach reach) const { return Set(&Command::reach, reach); }
  constexpr Row Pops(Pop pop) const { return Set(&Command::pop, pop); }
  constexpr Row Advice(std::string_view advice) const { return Set(&Command::advice, advice); }
  constexpr Row ReadForm(std::string_view name) const { return Set(&Command::read_form, name); }
  constexpr Row ElementArguments(uint8_t n) const { return Set(&Command::element_arguments, n); }
  constexpr Row Replayed(Replay replay) const { return Set(&Command::replay, replay); }
  constexpr Row Inexact(FormTest test) const { return Set(&Command::is_inexact, test); }
  constexpr Row RelativeExpiry(uint8_t from = 1) const {
    return Set(&Command::relative_expiry_from, from);
  }
  constexpr Row Blocks(int timeout_at) const {
    return Flags(kBlocking).Set(&Command::timeout_at, timeout_at);
  }
  constexpr Row NewerForm(uint32_t level, FormTest test) const {
    return Set(&Command::newer_form, NewerOptions{level, test});
  }
  constexpr Row FindsKeys(KeyFinder find) const {
    return Flags(kMovableKeys).Set(&Command::find_keys, find);
  }
  constexpr Row Acl(uint32_t categories) const { return OnlyAcl(c_.categories | categories); }
  // Leaves out the family's category.
  constexpr Row OnlyAcl(uint32_t categories) const { return Set(&Command::categories, categories); }
  constexpr Row With(Subcommands rows) const { return Set(&Command::subcommands, rows); }
  constexpr Row Tips(std::string_view tips) const { return Set(&Command::tips, tips); }
  constexpr Row KeyNotes(std::string_view notes) const { return Set(&Command::key_notes, notes); }
  constexpr Row Deprecated(std::string_view since, std::string_view replaced_by) const {
    return Set(&Command::deprecated_since, since).Set(&Command::replaced_by, replaced_by);
  }
  constexpr Row Doc(std::string_view since, std::string_view syntax, std::string_view summary,
                    std::string_view complexity = "O(1)") const {
    return Set(&Command::since, since)
        .Set(&Command::syntax, syntax)
        .Set(&Command::summary, summary)
        .Set(&Command::complexity, complexity);
  }

 private:
  friend class RowWithoutLevel;
  constexpr explicit Row(const Command& command) : c_(command) {}

  Command c_;
};

// This type does not convert to Command, so a row without a level does not compile.
class RowWithoutLevel {
 public:
  constexpr explicit RowWithoutLevel(const Command& command) : c_(command) {}

  // A new command gets a level that is not released yet (CONTRIBUTING.md).
  constexpr Row Level(uint32_t level) const {
    Command c = c_;
    c.level = level;
    return Row(c);
  }

 private:
  Command c_;
};

struct Family {
  std::string_view group;
  uint32_t categories = 0;
  EventClass event_class = kGenericEvents;
  uint64_t traits = 0;
  uint64_t write_traits = 0;

  // These two run on one shard group, unless the row says otherwise.
  constexpr RowWithoutLevel Read(std::string_view name, int arity, KeySpec a = {},
                                 KeySpec b = {}) const {
    return Begin({.name = name,
                  .arity = arity,
                  .flags = kReadonly,
                  .route = Route::kSingle,
                  .keys = {a, b, KeySpec{}}});
  }
  constexpr RowWithoutLevel Write(std::string_view name, int arity, KeySpec a = {}, KeySpec b = {},
                                  KeySpec third = {}) const {
    return Begin({.name = name,
                  .arity = arity,
                  .flags = kWrite,
                  .route = Route::kSingle,
                  .keys = {a, b, third},
                  .traits = write_traits});
  }
  // This one runs in the proxy, unless the row says otherwise.
  constexpr RowWithoutLevel Other(std::string_view name, int arity, KeySpec a = {}, KeySpec b = {},
                                  KeySpec third = {}) const {
    return Begin({.name = name, .arity = arity, .flags = 0, .keys = {a, b, third}});
  }

 private:
  constexpr RowWithoutLevel Begin(Command c) const {
    for (const KeySpec& spec : c.keys) {
      if (spec.counted) {
        c.key_count_at = spec.first;
        c.flags |= kMovableKeys;
      } else if (spec.first != 0 && spec.keyword.empty()) {
        if (c.first_key == 0) c.first_key = spec.first;
        c.last_key = spec.last;
        c.key_step = spec.step;
      }
    }
    c.group = group;
    c.categories = categories;
    c.event_class = event_class;
    c.traits |= traits;
    return RowWithoutLevel(c);
  }
};

inline constexpr Family kGeneric{"generic", acl::kKeyspace};
inline constexpr Family kStrings{.group = "string",
                                 .categories = acl::kString,
                                 .event_class = kStringEvents,
                                 .write_traits = kQuick};
inline constexpr Family kBitmaps{"bitmap", acl::kBitmap, kStringEvents};
inline constexpr Family kHashes{"hash", acl::kHash, kHashEvents};
inline constexpr Family kLists{"list", acl::kList, kListEvents};
inline constexpr Family kSets{"set", acl::kSet, kSetEvents};
inline constexpr Family kSortedSets{"sorted-set", acl::kSortedSet, kSortedSetEvents};
inline constexpr Family kStreams{"stream", acl::kStream, kStreamEvents};
inline constexpr Family kHyperLogLogs{"hyperloglog", acl::kHyperLogLog, kStringEvents};
inline constexpr Family kGeo{"geo", acl::kGeo, kSortedSetEvents};
inline constexpr Family kDocuments{"json", acl::kJson, kOtherEvents};
inline constexpr Family kConnection{"connection", acl::kConnection};
inline constexpr Family kServer{"server"};
inline constexpr Family kChannels{"pubsub"};
inline constexpr Family kCluster{"cluster"};
inline constexpr Family kScripting{
    .group = "scripting", .categories = acl::kScripting, .traits = kAboutScripts};
inline constexpr Family kTransactions{
    .group = "transactions", .categories = acl::kTransaction, .traits = kControlsTransaction};
inline constexpr Family kInternal{.group = "internal", .traits = kProxiesOnly};

}  // namespace kdb::redis
