// string.find, match, gmatch and gsub.
#include <fmt/format.h>

#include <algorithm>
#include <cstring>

#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/pattern.h"
#include "pkg/script/text_buffer.h"

namespace kdb::script {
namespace {

// Where to begin, from an argument that counts from 1, or from the end if it is negative.
size_t Start(Vm& vm, size_t size) {
  int64_t start = IntegerArgument(vm, 3, 1);
  if (start < 0) start += static_cast<int64_t>(size) + 1;
  return static_cast<size_t>(std::clamp<int64_t>(start - 1, 0, static_cast<int64_t>(size)));
}

int FindPlain(Vm& vm, std::string_view source, std::string_view wanted, size_t from) {
  vm.meter().Pay(Cost::kWholeSubject, source.size() - from);
  // Takes time in proportion to the sizes, whatever they hold.
  const void* found =
      memmem(source.data() + from, source.size() - from, wanted.data(), wanted.size());
  const size_t at = found == nullptr
                        ? source.size()
                        : static_cast<size_t>(static_cast<const char*>(found) - source.data());
  // At worst, glibc compares a text of up to 256 bytes at each position.
  const size_t weight = 1 + std::min<size_t>(wanted.size(), 256) / 32;
  vm.meter().Pay(Cost::kSearching, (at - from) * weight);
  if (found == nullptr) return vm.Return(Value());
  vm.Push(static_cast<double>(at + 1));
  vm.Push(static_cast<double>(at) + static_cast<double>(wanted.size()));
  return 2;
}

// Removes a leading '^' and returns whether there was one.
bool TakeAnchor(std::string_view& pattern) {
  const bool anchored = pattern.starts_with('^');
  pattern.remove_prefix(anchored ? 1 : 0);
  return anchored;
}

int PushCaptures(Vm& vm, const Matcher& match, int count) {
  for (int i = 0; i < count; ++i) vm.Push(match.Capture(i));
  return count;
}

// Pushes the captures, or the whole match if the pattern has none.
int PushMatch(Vm& vm, const Matcher& match) {
  return PushCaptures(vm, match, std::max(match.capture_count(), 1));
}

// The arguments that find and match share.
struct Query {
  explicit Query(Vm& vm)
      : subject(TextArgument(vm, 1)->view()),
        pattern(TextArgument(vm, 2)->view()),
        from(Start(vm, subject.size())) {}

  std::string_view subject;
  std::string_view pattern;
  size_t from;
};

// Returns what `push` pushes for the first match, or nil.
template <typename F>
int FirstMatch(Vm& vm, Query query, F push) {
  const bool anchored = TakeAnchor(query.pattern);
  Matcher matcher(vm, query.subject, query.pattern);
  const bool found = anchored ? matcher.MatchAt(query.from) : matcher.Search(query.from);
  return found ? push(vm, matcher) : vm.Return(Value());
}

int Find(Vm& vm) {
  const Query query(vm);
  vm.SpendOnText(query.pattern);
  if (TruthArgument(vm, 4) || std::strpbrk(query.pattern.data(), "$%(*+-.?[^") == nullptr) {
    return FindPlain(vm, query.subject, query.pattern, query.from);
  }
  return FirstMatch(vm, query, [](Vm& vm, const Matcher& match) {
    vm.Push(static_cast<double>(match.begin() + 1));
    vm.Push(static_cast<double>(match.end()));
    return 2 + PushCaptures(vm, match, match.capture_count());
  });
}

int Match(Vm& vm) { return FirstMatch(vm, Query(vm), PushMatch); }

int NextMatch(Vm& vm) {
  vm.heap().Change(vm.RunningNative());
  auto& [subject, pattern, from] = vm.RunningNative()->state;
  Matcher matcher(vm, subject.string->view(), pattern.string->view());
  if (!matcher.Search(static_cast<size_t>(from.number))) return 0;
  from = static_cast<double>(std::max(matcher.end(), matcher.begin() + 1));
  return PushMatch(vm, matcher);
}

int GlobalMatch(Vm& vm) {
  String* source = TextArgument(vm, 1);
  String* pattern = TextArgument(vm, 2);
  Native* function = vm.heap().Create<Native>(Kind::kNative);
  function->run = NextMatch;
  function->state[0] = source;
  function->state[1] = pattern;
  function->state[2] = 0.0;
  return vm.Return(Value::Function(function));
}

void AppendTemplate(Vm& vm, const Matcher& match, std::string_view text, TextBuffer& out) {
  while (!text.empty()) {
    const size_t percent = std::min(text.find('%'), text.size());
    if (percent > 0) out.Append(text.substr(0, percent));
    text.remove_prefix(percent);
    if (text.empty()) return;
    const char c = text.size() > 1 ? text[1] : '\0';
    if (c == '0') {
      out.Append(match.matched());
    } else if (c >= '1' && c <= '9') {
      out.Append(vm.Print(match.Capture(c - '1')));
    } else {
      out.Append(c);
    }
    text.remove_prefix(std::min<size_t>(2, text.size()));
  }
}

void AppendReplaced(Vm& vm, const Matcher& match, const Value& by, TextBuffer& out) {
  if (by.is_string()) return AppendTemplate(vm, match, by.string->view(), out);
  Value value;
  if (by.is_table()) {
    value = vm.Index(by, match.Capture(0));
  } else {
    vm.Push(by);
    vm.Call(PushMatch(vm, match), 1);
    value = vm.Top();
    vm.Pop(1);
  }
  if (!value.truthy()) {
    out.Append(match.matched());
  } else if (value.is_string()) {
    out.Append(value.string->view());
  } else if (value.is_number()) {
    out.Append(vm.Print(value));
  } else {
    vm.Throw(fmt::format("invalid replacement value (a {})", TypeName(value.type)));
  }
}

int GlobalReplace(Vm& vm) {
  String* const text = TextArgument(vm, 1);
  String* const pattern_text = TextArgument(vm, 2);
  const std::string_view source = text->view();
  std::string_view pattern = pattern_text->view();
  Value by = vm.Argument(3);
  if (by.is_number()) by = TextArgument(vm, 3);
  if (!by.is_string() && !by.is_table() && !by.is_function()) {
    BadArgument(vm, 3, "string/function/table expected");
  }
  const int64_t limit = IntegerArgument(vm, 4, static_cast<int64_t>(source.size()) + 1);
  // Numbers became new strings, which must stay alive while functions are called.
  vm.Push(text);
  vm.Push(pattern_text);
  const size_t last_start = TakeAnchor(pattern) ? 0 : source.size();
  Matcher matcher(vm, source, pattern);
  TextBuffer out(vm.heap());
  size_t done = 0;  // bytes of the source that were copied or replaced
  int64_t replaced = 0;
  for (size_t start = 0; start <= last_start && replaced < limit;
       start = std::max(done, start + 1)) {
    if (matcher.MatchAt(start)) {
      AppendReplaced(vm, matcher, by, out);
      done = matcher.end();
      ++replaced;
    }
    if (done == start && done < source.size()) out.Append(source[done++]);
  }
  out.Append(source.substr(done));
  vm.Push(out.Finish());
  vm.Push(static_cast<double>(replaced));
  return 2;
}

constexpr LibraryFunction kPatternFunctions[] = {
    {"find", Find},          {"gfind", GlobalMatch}, {"gmatch", GlobalMatch},
    {"gsub", GlobalReplace}, {"match", Match},
};

}  // namespace

Library PatternLibrary() { return kPatternFunctions; }

}  // namespace kdb::script
