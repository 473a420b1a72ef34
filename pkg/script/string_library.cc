// The string library, but for patterns and format().
#include <algorithm>

#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/string_format.h"
#include "pkg/script/text_buffer.h"

namespace kdb::script {
namespace {

constexpr int64_t kMaxBytesAtOnce = 8000;

// A position that counts from 1, or from the end if it is negative.
int64_t Position(int64_t position, size_t size) {
  if (position >= 0) return position;
  return std::max<int64_t>(position + static_cast<int64_t>(size) + 1, 0);
}

template <typename F>
int Transformed(Vm& vm, F fill) {
  const String* text = TextArgument(vm, 1);
  vm.meter().Pay(Cost::kScanning, text->size);
  String* draft = vm.heap().Draft(text->size);
  fill(text->view(), draft->data());
  return vm.Return(vm.heap().InternDraft(draft));
}

int Byte(Vm& vm) {
  const std::string_view text = TextArgument(vm, 1)->view();
  int64_t from = Position(IntegerArgument(vm, 2, 1), text.size());
  int64_t to = Position(IntegerArgument(vm, 3, from), text.size());
  from = std::max<int64_t>(from, 1);
  to = std::min(to, static_cast<int64_t>(text.size()));
  if (from > to) return 0;
  if (to - from >= kMaxBytesAtOnce) vm.Throw("stack overflow (string slice too long)");
  for (int64_t i = from; i <= to; ++i) {
    vm.Push(static_cast<double>(static_cast<uint8_t>(text[static_cast<size_t>(i - 1)])));
  }
  vm.meter().Pay(Cost::kUnpacking, static_cast<uint64_t>(to - from));
  return static_cast<int>(to - from + 1);
}

int Char(Vm& vm) {
  TextBuffer out(vm.heap());
  for (int i = 1; i <= vm.argument_count(); ++i) {
    const int64_t c = IntegerArgument(vm, i);
    CheckArgument(vm, c >= 0 && c <= 255, i, "invalid value");
    out.Append(static_cast<char>(c));
  }
  return vm.Return(out.Finish());
}

int Dump(Vm& vm) {
  FunctionArgument(vm, 1);
  vm.Throw("unable to dump given function");
}

int Length(Vm& vm) { return vm.Return(static_cast<double>(TextArgument(vm, 1)->size)); }

int Lower(Vm& vm) {
  return Transformed(vm, [](std::string_view text, char* out) {
    std::transform(text.begin(), text.end(), out,
                   [](char c) { return static_cast<char>(c >= 'A' && c <= 'Z' ? c + 32 : c); });
  });
}

int Upper(Vm& vm) {
  return Transformed(vm, [](std::string_view text, char* out) {
    std::transform(text.begin(), text.end(), out,
                   [](char c) { return static_cast<char>(c >= 'a' && c <= 'z' ? c - 32 : c); });
  });
}

int Reverse(Vm& vm) {
  return Transformed(vm, [](std::string_view text, char* out) {
    std::reverse_copy(text.begin(), text.end(), out);
  });
}

int Repeat(Vm& vm) {
  const String* text = TextArgument(vm, 1);
  const auto count = static_cast<uint64_t>(std::max<int64_t>(IntegerArgument(vm, 2), 0));
  if (count == 0 || text->size == 0) return vm.Return(std::string_view());
  const bool absurd = count > SIZE_MAX / 2 / text->size;
  if (absurd) vm.heap().Reserve(SIZE_MAX);
  String* draft = vm.heap().Draft(text->size * count);
  for (char* at = draft->data(); at < draft->data() + draft->size; at += text->size) {
    std::copy_n(text->data(), text->size, at);
  }
  vm.meter().Pay(Cost::kRepeating, count);
  return vm.Return(vm.heap().InternDraft(draft));
}

int Sub(Vm& vm) {
  const std::string_view text = TextArgument(vm, 1)->view();
  const int64_t from = std::max<int64_t>(Position(IntegerArgument(vm, 2), text.size()), 1);
  const int64_t to = std::min(Position(IntegerArgument(vm, 3, -1), text.size()),
                              static_cast<int64_t>(text.size()));
  if (from > to) return vm.Return(std::string_view());
  return vm.Return(text.substr(static_cast<size_t>(from - 1), static_cast<size_t>(to - from + 1)));
}

constexpr LibraryFunction kStringFunctions[] = {
    {"byte", Byte},   {"char", Char},  {"dump", Dump},       {"format", Format}, {"len", Length},
    {"lower", Lower}, {"rep", Repeat}, {"reverse", Reverse}, {"sub", Sub},       {"upper", Upper},
};

}  // namespace

Library StringLibrary() { return kStringFunctions; }

}  // namespace kdb::script
