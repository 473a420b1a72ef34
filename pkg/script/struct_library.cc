// struct: C structures as strings. Sizes are those of 64-bit machines.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <iterator>
#include <string>
#include <utility>

#include "pkg/base/apply_levels.h"
#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/number.h"
#include "pkg/script/text_buffer.h"

namespace kdb::script {
namespace {

constexpr size_t kMaxIntegerBytes = 32;
constexpr int kMaxResults = 8000;

enum class Content : uint8_t {
  kSigned,
  kUnsigned,
  kFloat,
  kChars,       // of a fixed number; c0 takes the number from the data
  kTerminated,  // a string and a NUL
  kZero,
  kSetting,
  kUnknown,
};

struct Option {
  char letter = '\0';
  Content content = Content::kUnknown;
  size_t size = 0;
  bool counted = false;  // digits after the letter replace `size`
};
constexpr Option kOptions[] = {
    {'b', Content::kSigned, 1},       {'B', Content::kUnsigned, 1},
    {'h', Content::kSigned, 2},       {'H', Content::kUnsigned, 2},
    {'i', Content::kSigned, 4, true}, {'I', Content::kUnsigned, 4, true},
    {'l', Content::kSigned, 8},       {'L', Content::kUnsigned, 8},
    {'T', Content::kUnsigned, 8},     {'f', Content::kFloat, 4},
    {'d', Content::kFloat, 8},        {'c', Content::kChars, 1, true},
    {'s', Content::kTerminated},      {'x', Content::kZero, 1},
    {' ', Content::kSetting},         {'<', Content::kSetting},
    {'>', Content::kSetting},         {'!', Content::kSetting},
};

// An option of a format, under the settings before it.
struct Field : Option {
  size_t alignment = 1;
  bool big_endian = false;

  // Redis uses a mask even where the alignment is no power of two, as for "!4i3".
  size_t PaddingAt(size_t offset) const {
    const size_t mask = alignment - 1;
    return (alignment - (offset & mask)) & mask;
  }
};

[[noreturn]] void FailUnknown(Vm& vm, const Field& field) {
  BadArgument(vm, 1, fmt::format("invalid format option '{}'", field.letter));
}

// Removes a number from the start of `format`, if it has one.
size_t TakeCount(Vm& vm, std::string_view& format, size_t otherwise) {
  if (format.empty() || format[0] < '0' || format[0] > '9') return otherwise;
  int count = 0;
  const auto [end, error] = std::from_chars(format.begin(), format.end(), count);
  if (error != std::errc()) vm.Throw("integral size overflow");
  format = {end, format.end()};
  return static_cast<size_t>(count);
}

// Calls `visit` for each option of `format`, also for settings and unknown letters. A setting is
// checked after its visit, and an error ends the walk: errors come in the order of the format.
template <typename F>
void ForEachField(Vm& vm, std::string_view format, F visit) {
  vm.SpendOnText(format);
  size_t max_alignment = 1;
  bool big_endian = false;
  while (!format.empty() && format.front() != '\0') {
    vm.meter().Pay(Cost::kStructField);
    const char letter = format.front();
    format.remove_prefix(1);
    const Option* known = std::find_if(std::begin(kOptions), std::end(kOptions),
                                       [&](const Option& row) { return row.letter == letter; });
    Field field{known == std::end(kOptions) ? Option{letter} : *known, 1, big_endian};
    if (field.counted) field.size = TakeCount(vm, format, field.size);
    if (field.content != Content::kChars) {
      if (field.size > kMaxIntegerBytes) {
        vm.Throw(fmt::format("integral size {} is larger than limit of {}", field.size,
                             kMaxIntegerBytes));
      }
      field.alignment = std::clamp<size_t>(field.size, 1, max_alignment);
    }
    visit(field);
    if (letter == '<' || letter == '>') big_endian = letter == '>';
    if (letter == '!') max_alignment = TakeCount(vm, format, 8);
    if (!std::has_single_bit(max_alignment)) {
      vm.Throw(fmt::format("alignment {} is not a power of 2", max_alignment));
    }
  }
}

// The place of a field's i-th lowest byte.
size_t PlaceOf(const Field& field, size_t i) { return field.big_endian ? field.size - 1 - i : i; }

// Numbers pass through 64 bits. Wider fields are filled with zeros.
std::string EncodeNumber(const Vm& vm, const Field& field, double number) {
  uint64_t bits = 0;
  if (field.content == Content::kFloat) {
    if (std::isnan(number) && vm.apply_level >= kBudgetLevel) {
      number = std::bit_cast<double>(kPackedNan);
    }
    bits = field.size == sizeof(float) ? std::bit_cast<uint32_t>(static_cast<float>(number))
                                       : std::bit_cast<uint64_t>(number);
  } else if (number >= 0x1p63) {
    bits = static_cast<uint64_t>(ToInteger(number - 0x1p63)) + (uint64_t{1} << 63);
  } else {
    bits = static_cast<uint64_t>(ToInteger(number));
  }
  std::string bytes(field.size, '\0');
  for (size_t i = 0; i < std::min(field.size, sizeof(bits)); ++i) {
    bytes[PlaceOf(field, i)] = static_cast<char>(bits >> (8 * i));
  }
  return bytes;
}

double DecodeNumber(const Field& field, std::string_view bytes) {
  const size_t used = std::min(field.size, sizeof(uint64_t));
  uint64_t bits = 0;
  for (size_t i = 0; i < used; ++i) {
    bits |= uint64_t{static_cast<uint8_t>(bytes[PlaceOf(field, i)])} << (8 * i);
  }
  if (field.content == Content::kFloat) {
    return used == sizeof(float) ? std::bit_cast<float>(static_cast<uint32_t>(bits))
                                 : std::bit_cast<double>(bits);
  }
  if (field.content == Content::kUnsigned || used == 0) return static_cast<double>(bits);
  const size_t unused = 64 - 8 * used;
  return static_cast<double>(static_cast<int64_t>(bits << unused) >> unused);
}

bool IsNumber(const Field& field) { return field.content <= Content::kFloat; }

int StructPack(Vm& vm) {
  TextBuffer out(vm.heap());
  int argument = 2;
  ForEachField(vm, TextArgument(vm, 1)->view(), [&](const Field& field) {
    const Content content = field.content;
    out.Append(std::string(field.PaddingAt(out.view().size()), '\0'));
    if (content == Content::kUnknown) FailUnknown(vm, field);
    if (IsNumber(field)) out.Append(EncodeNumber(vm, field, NumberArgument(vm, argument++)));
    if (content == Content::kChars || content == Content::kTerminated) {
      const std::string_view text = TextArgument(vm, argument++)->view();
      // Redis blames the next argument.
      CheckArgument(vm, text.size() >= field.size, argument, "string too short");
      out.Append(field.size == 0 ? text : text.substr(0, field.size));
    }
    if (content == Content::kZero || content == Content::kTerminated) out.Append('\0');
  });
  return vm.Return(out.Finish());
}

// Pushes the values of fields.
class FieldReader {
 public:
  FieldReader(Vm& vm, std::string_view data, size_t offset) : vm_(vm), data_(data), at_(offset) {}

  void Read(const Field& field) {
    at_ += field.PaddingAt(at_);
    const std::string_view bytes = Take(field.size);
    if (field.content == Content::kUnknown) FailUnknown(vm_, field);
    if (IsNumber(field)) Push(DecodeNumber(field, bytes));
    if (field.content == Content::kChars) PushText(field.size > 0 ? bytes : TakeCounted());
    if (field.content == Content::kTerminated) PushText(TakeTerminated());
  }

  // Adds the position after the last field, and returns the number of results.
  int Finish() { return results_ + vm_.Return(static_cast<double>(at_ + 1)); }

 private:
  std::string_view Take(size_t size) {
    CheckArgument(vm_, at_ <= data_.size() && size <= data_.size() - at_, 2,
                  "data string too short");
    return data_.substr(std::exchange(at_, at_ + size), size);
  }

  // The previous result is the size, and is no longer a result.
  std::string_view TakeCounted() {
    if (results_ == 0 || !vm_.Top().is_number()) vm_.Throw("format 'c0' needs a previous size");
    const auto size = static_cast<size_t>(ToInteger(vm_.Top().number));
    const std::string_view text = Take(size);
    vm_.Pop(1);
    --results_;
    return text;
  }

  std::string_view TakeTerminated() {
    const size_t size = data_.substr(at_).find('\0');
    if (size == data_.npos) vm_.Throw("unfinished string in data");
    return Take(size + 1).substr(0, size);
  }

  void PushText(std::string_view text) { Push(vm_.heap().Intern(text)); }
  void Push(const Value& value) {
    if (++results_ > kMaxResults) vm_.Throw("stack overflow (too many results)");
    vm_.Push(value);
  }

  Vm& vm_;
  const std::string_view data_;
  size_t at_;
  int results_ = 0;
};

int StructUnpack(Vm& vm) {
  const std::string_view format = TextArgument(vm, 1)->view();
  const std::string_view data = TextArgument(vm, 2)->view();
  const int64_t position = IntegerArgument(vm, 3, 1);
  CheckArgument(vm, position > 0, 3, "offset must be 1 or greater");
  FieldReader reader(vm, data, static_cast<size_t>(position - 1));
  ForEachField(vm, format, [&](const Field& field) { reader.Read(field); });
  return reader.Finish();
}

bool IsAlphanumeric(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

int Size(Vm& vm) {
  size_t size = 0;
  ForEachField(vm, TextArgument(vm, 1)->view(), [&](const Field& field) {
    CheckArgument(vm, field.content != Content::kTerminated, 1, "option 's' has no fixed size");
    CheckArgument(vm, field.content != Content::kChars || field.size > 0, 1,
                  "option 'c0' has no fixed size");
    // Redis ignores unknown letters and digits here.
    if (field.content == Content::kUnknown && !IsAlphanumeric(field.letter)) FailUnknown(vm, field);
    size += field.PaddingAt(size) + field.size;
  });
  return vm.Return(static_cast<double>(size));
}

constexpr LibraryFunction kStructFunctions[] = {
    {"pack", StructPack}, {"size", Size}, {"unpack", StructUnpack}};

}  // namespace

Library StructLibrary() { return kStructFunctions; }

}  // namespace kdb::script
