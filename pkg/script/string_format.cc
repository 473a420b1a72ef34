#include "pkg/script/string_format.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <string>

#include "pkg/script/arguments.h"
#include "pkg/script/number.h"
#include "pkg/script/text_buffer.h"

namespace kdb::script {
namespace {

constexpr size_t kMaxItem = 512;   // of a number with any width and precision
constexpr size_t kLongText = 100;  // which no width changes

// Removes the leading characters that are in `allowed`. Raises `error` if there are over `most`.
void SkipRun(Vm& vm, std::string_view& text, std::string_view allowed, size_t most,
             std::string_view error) {
  const std::string_view head = text.substr(0, most + 1);
  const size_t size = std::min(head.find_first_not_of(allowed), head.size());
  if (size > most) vm.Throw(error);
  text.remove_prefix(size);
}

// Removes the '%', flags, width and precision from `text`, and returns them for printf.
std::string TakeSpecification(Vm& vm, std::string_view& text) {
  constexpr std::string_view kDigits = "0123456789";
  constexpr std::string_view kTooLong = "invalid format (width or precision too long)";
  const char* const begin = text.data();
  text.remove_prefix(1);
  SkipRun(vm, text, " #+-0", 5, "invalid format (repeated flags)");
  SkipRun(vm, text, kDigits, 2, kTooLong);
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    SkipRun(vm, text, kDigits, 2, kTooLong);
  }
  return {begin, text.data()};
}

void AppendQuoted(std::string_view text, TextBuffer& out) {
  out.Append('"');
  for (const char c : text) {
    if (c == '"' || c == '\\' || c == '\n') {
      out.Append('\\');
      out.Append(c);
    } else if (c == '\r') {
      out.Append("\\r");
    } else if (c == '\0') {
      out.Append("\\000");
    } else {
      out.Append(c);
    }
  }
  out.Append('"');
}

template <typename T>
void AppendPrinted(Vm& vm, const std::string& format, T value, TextBuffer& out) {
  char text[kMaxItem];
  const int size = std::snprintf(text, sizeof(text), format.c_str(), value);
  vm.meter().Pay(Cost::kPrintf, static_cast<uint64_t>(std::max(size, 0)));
  out.Append(std::string_view(text));  // a NUL that %c printed ends it, as in Lua
}

void AppendText(Vm& vm, const std::string& format, const String& text, TextBuffer& out) {
  if (format.find('.') == format.npos && text.size >= kLongText) return out.Append(text.view());
  AppendPrinted(vm, format + 's', text.data(), out);
}

unsigned long ToUnsigned(double number) {
  if (number >= 0x1p63) return static_cast<unsigned long>(ToInteger(number - 0x1p63)) + (1ul << 63);
  return static_cast<unsigned long>(ToInteger(number));
}

void AppendItem(Vm& vm, int n, char letter, const std::string& format, TextBuffer& out) {
  CheckArgument(vm, n <= vm.argument_count(), n, "no value");
  switch (letter) {
    case 'c':
      return AppendPrinted(vm, format + 'c', static_cast<int>(IntegerArgument(vm, n)), out);
    case 'd':
    case 'i':
      return AppendPrinted(vm, format + "ld", static_cast<long>(IntegerArgument(vm, n)), out);
    case 'o':
    case 'u':
    case 'x':
    case 'X':
      return AppendPrinted(vm, format + 'l' + letter, ToUnsigned(NumberArgument(vm, n)), out);
    case 'e':
    case 'E':
    case 'f':
    case 'g':
    case 'G': {
      const double number = NumberArgument(vm, n);
      const int exponent = number == 0 ? 0 : ExponentOf(number);
      vm.meter().Pay(Cost::kPrintfFraction, static_cast<uint64_t>(std::abs(exponent)));
      return AppendPrinted(vm, format + letter, std::isnan(number) ? -std::abs(number) : number,
                           out);
    }
    case 'q':
      return AppendQuoted(TextArgument(vm, n)->view(), out);
    case 's':
      return AppendText(vm, format, *TextArgument(vm, n), out);
    default:
      vm.Throw(fmt::format("invalid option '%{}' to 'format'", letter));
  }
}

}  // namespace

int Format(Vm& vm) {
  std::string_view rest = TextArgument(vm, 1)->view();
  TextBuffer out(vm.heap());
  for (int argument = 2; !rest.empty();) {
    const std::string_view plain = rest.substr(0, rest.find('%'));
    out.Append(plain);
    rest.remove_prefix(plain.size());
    if (rest.starts_with("%%")) {
      out.Append('%');
      rest.remove_prefix(2);
    } else if (!rest.empty()) {
      const std::string specification = TakeSpecification(vm, rest);
      AppendItem(vm, argument++, rest.empty() ? '\0' : rest.front(), specification, out);
      rest.remove_prefix(1);  // AppendItem has raised an error if the letter is missing
    }
  }
  return vm.Return(out.Finish());
}

}  // namespace kdb::script
