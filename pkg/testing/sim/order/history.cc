#include "pkg/testing/sim/order/history.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_replace.h"
#include "pkg/redis/scan_cursor.h"

namespace kdb::order {
namespace {

using ReplyType = resp::Reply::Type;

constexpr size_t kShownReplyBytes = 90;

size_t CountName(const resp::Reply& names, std::string_view name) {
  return static_cast<size_t>(std::ranges::count(names.elements, name, &resp::Reply::text));
}

}  // namespace

std::string_view NameOf(Rule rule) {
  constexpr std::string_view kNames[] = {
      "rule 0 (once, whole and linearizable)",    "rule 1 (order on a slot)",
      "rule 2 (a push follows its data)",         "rule 3 (strict order)",
      "rule 4 (several keys at one moment)",      "rule 5 (KEYS and SCAN as on one group)",
      "rule 6 (a delete follows earlier writes)", "liveness"};
  return kNames[static_cast<size_t>(rule)];
}

History::History(Keys keys, Promises promises, Excuse excuse)
    : keys_(std::move(keys)), promises_(promises), excuse_(std::move(excuse)) {
  created_.fill(kNever);
}

size_t History::Add(Call call) {
  calls_.push_back(std::move(call));
  return calls_.size() - 1;
}

void History::Answer(size_t number, std::string_view bytes) {
  Call& call = calls_[number];
  if (call.outcome != Outcome::kUnanswered) return Blame(Rule::kOnce, "a second reply", {number});
  call.reply = bytes.substr(0, kShownReplyBytes);
  const resp::Reply reply = resp::ReadReply(bytes).value();
  if (reply.type == ReplyType::kError) return OnError(number, reply.text);
  if (call.commands.size() > 1 && reply.type == ReplyType::kNull) {
    call.outcome = Outcome::kRefused;
    call.aborted = calls_.size();
    return;
  }
  if ((call.listed && reply.elements.size() != call.accesses.size()) ||
      std::ranges::count(reply.elements, ReplyType::kError, &resp::Reply::type) > 0) {
    call.outcome = Outcome::kUnknown;
    return Blame(call.walks ? Rule::kWalk : Rule::kSlot, "a wrong reply", {number});
  }
  call.outcome = Outcome::kDone;
  // Other clients can see a write before its own client has the reply.
  if (call.is_data || call.pushes) call.ended = calls_.size();
  for (size_t i = 0; i < call.accesses.size(); ++i) {
    call.accesses[i].seen = Read(number, call.accesses[i], call.listed ? reply.elements[i] : reply);
  }
}

void History::Deliver(size_t number) {
  Call& call = calls_[number];
  if (call.outcome == Outcome::kDone) call.ended = std::min(call.ended, calls_.size());
}

void History::OnError(size_t number, std::string_view error) {
  Call& call = calls_[number];
  const bool unknown = error.starts_with("UNKNOWN ");
  const bool timeout = error.starts_with("TIMEOUT ");
  const bool partial = call.multi_key && !promises_.atomic_multi_key && !timeout;
  call.outcome = unknown || partial ? Outcome::kUnknown : Outcome::kRefused;
  if (unknown && call.plain_read) Blame(Rule::kOnce, "a read has an unknown outcome", {number});
  if (excuse_(number, error)) return;
  const Rule rule = unknown || timeout ? Rule::kLiveness : call.walks ? Rule::kWalk : Rule::kSlot;
  Blame(rule, "an error that no fault explains", {number});
}

std::optional<size_t> History::Read(size_t number, Access& access, const resp::Reply& part) {
  const auto integer = static_cast<size_t>(part.integer);
  switch (access.kind) {
    case Access::kAppend:
      created_[access.object] = std::min(created_[access.object], calls_.size());
      return integer / keys_.Growth(access.object) - 1;
    case Access::kLength:
      return integer / keys_.Growth(access.object);
    case Access::kContent:
      access.content = TokensIn(part.text);
      for (const auto& entry : part.elements) access.content.push_back(TokensIn(entry.text).at(0));
      return access.content.size();
    case Access::kRemove:
    case Access::kCount:
      return ReadCount(number, access.object, integer);
    case Access::kValues:
      return ReadValues(number, access.object, part);
    case Access::kNames:
      return ReadCount(number, access.object, part.elements.size());
    case Access::kPage:
      if (part.elements.at(0).text != "0") break;
      return ReadCount(number, access.object, part.elements.at(1).elements.size());
    case Access::kPlainPage:
      return ReadPlainPage(access.object, part);
    case Access::kAllStrings:
      CheckAllStrings(number, part);
      break;
    case Access::kSet:
    case Access::kRelease:
      break;
  }
  return std::nullopt;
}

std::optional<size_t> History::ReadCount(size_t number, size_t family, size_t count) {
  if (count == 0) return kAbsent;
  if (count == keys_.FamilySize(family)) return kPresent;
  BlamePart(number);
  return std::nullopt;
}

std::optional<size_t> History::ReadValues(size_t number, size_t family, const resp::Reply& values) {
  const std::string_view first = values.elements.at(0).text;
  if (CountName(values, first) != keys_.FamilySize(family)) BlamePart(number);
  return first.empty() ? kAbsent : TokensIn(first).at(0);
}

std::optional<size_t> History::ReadPlainPage(size_t family, const resp::Reply& page) const {
  const uint64_t next = redis::LongCursor(std::stoull(std::string(page.elements.at(0).text)));
  const shard::Slot slot = Keys::SlotOf(Keys::PlaceOf(family, 0));
  if (next != 0 && (next >> redis::kCursorSlotShift) <= slot) return std::nullopt;
  return CountName(page.elements.at(1), keys_.Family(family)[0]) > 0 ? kPresent : kAbsent;
}

void History::CheckAllStrings(size_t number, const resp::Reply& names) {
  for (size_t log = 0; !IsList(log); ++log) {
    const size_t count = CountName(names, keys_.Log(log));
    if (count == 1 || (count == 0 && created_[log] > number)) continue;
    Blame(Rule::kOnce, fmt::format("KEYS has {} {} times", keys_.Log(log), count), {number});
  }
}

void History::BlamePart(size_t number) {
  if (!promises_.atomic_multi_key) return;
  Blame(calls_[number].walks ? Rule::kWalk : Rule::kMultiKey, "a call saw a part of a write",
        {number});
}

void History::NoteStored(std::string_view value, size_t entry) {
  for (const size_t number : TokensIn(value)) {
    Call& call = calls_.at(number);
    call.stored = std::min(call.stored, entry);
  }
}

void History::Blame(Rule rule, std::string_view what, const std::vector<size_t>& calls) {
  if (violations_.contains(rule)) return;
  std::string& text = violations_[rule] = fmt::format("{}: {}", NameOf(rule), what);
  for (const size_t number : calls) text += "\n  " + Describe(number);
}

std::string History::Describe(size_t number) const {
  const Call& call = calls_[number];
  std::string sent = call.commands.size() > 1 ? " multi;" : "";
  for (const Words& words : call.commands) sent += fmt::format(" {:.20};", fmt::join(words, " "));
  std::string text = fmt::format("#{} connection {}:{:.200} -> {}", number, call.connection, sent,
                                 call.reply.empty() ? "no reply " : call.reply);
  for (const Access& access : call.accesses) {
    if (!access.on_log() || !access.seen) continue;
    text += fmt::format("[{} had {} entries] ", keys_.Log(access.object), *access.seen);
  }
  if (call.stored != kNever) text += fmt::format("[stored by entry {}] ", call.stored);
  if (call.ended != kNever) text += fmt::format("[ended before #{}]", call.ended);
  return absl::StrReplaceAll(text, {{"\r\n", " "}, {"\n", " "}});
}

}  // namespace kdb::order
