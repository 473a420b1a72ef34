#include "pkg/script/pattern.h"

#include <bit>

namespace kdb::script {
namespace {

// Bounds the list of choices, too.
constexpr int kMaxComplexity = 2000;

}  // namespace

// NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): spans and items are set before their use
Matcher::Matcher(Vm& vm, std::string_view subject, std::string_view pattern)
    : vm_(vm), meter_(vm.meter()), subject_(subject), pattern_(pattern.data()) {
  vm.SpendOnText(pattern);
}

const PatternItem& Matcher::ItemAt(const char* text) {
  const size_t slot = static_cast<size_t>(text - pattern_) % kCachedItems;
  if (cached_texts_[slot] != text) {
    cached_texts_[slot] = text;
    ParsePatternItem(text, cached_items_[slot]);
    const char* const next = cached_items_[slot].next;  // null if it is malformed
    meter_.Pay(Cost::kPatternItem, next == nullptr ? 0 : static_cast<uint64_t>(next - text));
  }
  return cached_items_[slot];
}

bool Matcher::InSet(const PatternItem& item, char c) const {
  if (item.set_steps > 0) meter_.Pay(Cost::kPatternSet, item.set_steps);
  return item.bytes.Has(c);
}

bool Matcher::Accepts(const PatternItem& item, size_t at) const {
  meter_.Pay(Cost::kPatternStep);
  return at < subject_.size() && InSet(item, subject_[at]);
}

void Matcher::AddComplexity(State& state) const {
  if (++state.complexity >= kMaxComplexity) vm_.Throw("pattern too complex");
}

void Matcher::AddChoice(const State& after, size_t earliest, const char* shortest) {
  Choice& choice = choices_.emplace_back();
  choice.after = after;
  choice.earliest = earliest;
  choice.shortest = shortest;
}

bool Matcher::Advance(State& state, const PatternItem& item) {
  using Kind = PatternItem::Kind;
  const char* const text = state.item;
  state.item = item.next;
  switch (item.kind) {
    case Kind::kOne:
      return Accepts(item, state.at++);
    case Kind::kOptional:
      if (!Accepts(item, state.at)) return true;
      AddChoice(state, state.at, nullptr);
      ++state.at;
      AddComplexity(state);
      return true;
    case Kind::kLongest:
      return TakeLongest(state, item);
    case Kind::kShortest:
      AddComplexity(state);
      AddChoice(state, 0, text);
      return true;
    case Kind::kOpen:
    case Kind::kPosition:
      OpenCapture(state, item.kind == Kind::kPosition);
      return true;
    case Kind::kClose:
      CloseCapture(state);
      return true;
    case Kind::kCopy:
      return TakeCopy(state, item.capture);
    case Kind::kBalanced:
      return TakeBalanced(state, item);
    case Kind::kFrontier:  // the subject has a NUL on either side
      return !InSet(item, state.at == 0 ? '\0' : subject_[state.at - 1]) &&
             InSet(item, state.at == subject_.size() ? '\0' : subject_[state.at]);
    case Kind::kAtEnd:
      return state.at == subject_.size();
    case Kind::kMalformed:
      break;
  }
  vm_.Throw(item.error);
}

// Gives the newest repetition its next length.
bool Matcher::Backtrack(State& state) {
  for (; !choices_.empty(); choices_.pop_back()) {
    Choice& choice = choices_.back();
    if (choice.shortest == nullptr) {
      state = choice.after;
      if (choice.after.at-- == choice.earliest) choices_.pop_back();
      return true;
    }
    if (Accepts(ItemAt(choice.shortest), choice.after.at)) {
      state = choice.after;
      choice.after.at = ++state.at;
      return true;
    }
  }
  return false;
}

bool Matcher::TakeLongest(State& state, const PatternItem& item) {
  const size_t earliest = state.at + item.least;
  size_t end = state.at;
  while (Accepts(item, end)) ++end;
  if (end < earliest) return false;
  AddComplexity(state);
  if (end > earliest) {
    state.at = end - 1;
    AddChoice(state, earliest, nullptr);
  }
  state.at = end;
  return true;
}

bool Matcher::TakeCopy(State& state, int capture) const {
  if (capture < 0 || capture >= state.captures || state.IsUnclosed(capture)) {
    vm_.Throw("invalid capture index");
  }
  const Span& span = spans_[capture];
  const std::string_view wanted = subject_.substr(span.begin, span.end - span.begin);
  const std::string_view rest = subject_.substr(state.at);
  if (span.is_position || rest.size() < wanted.size()) return false;
  meter_.Pay(Cost::kComparing, wanted.size());
  state.at += wanted.size();
  return rest.starts_with(wanted);
}

bool Matcher::TakeBalanced(State& state, const PatternItem& item) const {
  const std::string_view rest = subject_.substr(state.at);
  if (!rest.starts_with(item.opener)) return false;
  size_t taken = 1, surplus = 1;  // of openers
  for (; surplus > 0 && taken < rest.size(); ++taken) {
    // A closer wins if both are the same character.
    surplus = rest[taken] == item.closer ? surplus - 1 : surplus + (rest[taken] == item.opener);
  }
  meter_.Pay(Cost::kBalancing, surplus == 0 ? taken - 1 : taken);
  state.at += taken;
  return surplus == 0;
}

void Matcher::OpenCapture(State& state, bool is_position) {
  if (state.captures == kMaxCaptures) vm_.Throw("too many captures");
  if (!is_position) state.unclosed |= uint32_t{1} << state.captures;
  spans_[state.captures++] = {.begin = state.at, .end = state.at, .is_position = is_position};
  AddComplexity(state);
}

void Matcher::CloseCapture(State& state) {
  if (state.unclosed == 0) vm_.Throw("invalid pattern capture");
  const uint32_t innermost = std::bit_floor(state.unclosed);
  state.unclosed ^= innermost;
  spans_[std::countr_zero(innermost)].end = state.at;
  AddComplexity(state);
}

// Inlining all helpers lets `state` live in registers.
[[gnu::flatten]] bool Matcher::MatchAt(size_t from) {
  State state{.item = pattern_, .at = from};
  while (*state.item != '\0') {
    meter_.Pay(Cost::kPatternStep);
    if (!Advance(state, ItemAt(state.item)) && !Backtrack(state)) return false;
  }
  choices_.clear();
  begin_ = from;
  match_ = state;
  return true;
}

bool Matcher::Search(size_t from) {
  while (from <= subject_.size() && !MatchAt(from)) ++from;
  return from <= subject_.size();
}

Value Matcher::Capture(int i) const {
  if (i == 0 && match_.captures == 0) return vm_.heap().Intern(matched());
  if (i >= match_.captures) vm_.Throw("invalid capture index");
  if (match_.IsUnclosed(i)) vm_.Throw("unfinished capture");
  const Span& span = spans_[i];
  if (span.is_position) return static_cast<double>(span.begin + 1);
  return vm_.heap().Intern(subject_.substr(span.begin, span.end - span.begin));
}

}  // namespace kdb::script
