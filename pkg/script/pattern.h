// Matches a pattern against a subject. A pattern can ask for exponentially many attempts, so each
// one costs steps: reaching an item, and testing a byte or the subject's end.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "pkg/script/pattern_item.h"
#include "pkg/script/vm.h"

namespace kdb::script {

// An item is parsed when a match first reaches it, so a malformed item raises its error only then.
// Not thread-safe.
class Matcher {
 public:
  // Both texts end with a NUL and outlive the matcher. The pattern ends at its first NUL. A leading
  // '^' is an ordinary character here: the caller anchors.
  Matcher(Vm& vm, std::string_view subject, std::string_view pattern);

  // Whether a match begins at the offset `from`, which is at most the subject's size.
  bool MatchAt(size_t from);
  // Finds the first match that begins at `from` or later.
  bool Search(size_t from);

  // The rest describes the newest match. Offsets count from 0; the end is exclusive.
  size_t begin() const { return begin_; }
  size_t end() const { return match_.at; }
  std::string_view matched() const { return subject_.substr(begin(), end() - begin()); }
  int capture_count() const { return match_.captures; }
  // Counts from 0. Without captures, the whole match is capture 0. Raises an error for a capture
  // that does not exist or was not closed.
  Value Capture(int i) const;

 private:
  static constexpr int kMaxCaptures = 32;
  static constexpr size_t kCachedItems = 32;

  // The progress of an attempt. Patterns have no alternatives, so later items never touch a capture
  // that is closed here, and going back to an earlier State needs no other undoing.
  struct State {
    const char* item = nullptr;  // the text of the next item
    size_t at = 0;               // in the subject
    uint32_t unclosed = 0;       // a bit for each capture
    uint16_t captures = 0;       // opened so far
    uint16_t complexity = 0;     // parentheses and repetitions passed

    bool IsUnclosed(int capture) const { return ((unclosed >> capture) & 1) != 0; }
  };
  // A repetition that can still take another length.
  struct Choice {
    State after;                     // the state after it
    size_t earliest = 0;             // a greedy one shrinks until `after.at` is here
    const char* shortest = nullptr;  // the item, if it is one with '-', which grows instead
  };
  struct Span {
    size_t begin;
    size_t end;
    bool is_position;
  };

  const PatternItem& ItemAt(const char* text);
  // These return false when the attempt fails.
  bool Advance(State& state, const PatternItem& item);
  bool Backtrack(State& state);
  bool TakeLongest(State& state, const PatternItem& item);
  bool TakeCopy(State& state, int capture) const;
  bool TakeBalanced(State& state, const PatternItem& item) const;

  void OpenCapture(State& state, bool is_position);
  void CloseCapture(State& state);
  void AddComplexity(State& state) const;
  void AddChoice(const State& after, size_t earliest, const char* shortest);
  bool Accepts(const PatternItem& item, size_t at) const;
  bool InSet(const PatternItem& item, char c) const;

  Vm& vm_;
  Meter& meter_;
  const std::string_view subject_;
  const char* const pattern_;

  size_t begin_ = 0;
  State match_;
  absl::InlinedVector<Choice, 8> choices_;
  Span spans_[kMaxCaptures];  // set up to the State's `captures`

  // Items by their offset in the pattern. A list of all items would take memory that the script's
  // limit does not count.
  const char* cached_texts_[kCachedItems] = {};
  PatternItem cached_items_[kCachedItems];
};

}  // namespace kdb::script
