// cmsgpack: MessagePack.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <climits>
#include <cmath>
#include <cstring>
#include <optional>
#include <string>

#include "pkg/base/apply_levels.h"
#include "pkg/base/coding.h"
#include "pkg/script/arguments.h"
#include "pkg/script/index_keys.h"
#include "pkg/script/library.h"
#include "pkg/script/number.h"
#include "pkg/script/text_buffer.h"

namespace kdb::script {
namespace {

constexpr int kMaxPackedDepth = 16;
constexpr int kMaxUnpackedDepth = 2000;

class Packer {
 public:
  Packer(Vm& vm, TextBuffer& out) : vm_(vm), out_(out) {}

  void Pack(const Value& value, int depth) {
    switch (value.type) {
      case Type::kString:
        return Text(value.string->view());
      case Type::kBoolean:
        return Byte(value.boolean ? 0xC3 : 0xC2);
      case Type::kNumber:
        return Number(value.number);
      case Type::kTable:
        if (depth == kMaxPackedDepth) return Byte(0xC0);
        return IsArray(*value.table) ? Array(*value.table, depth) : Map(*value.table, depth);
      default:
        return Byte(0xC0);
    }
  }

 private:
  void Byte(int byte) { out_.Append(static_cast<char>(byte)); }

  template <typename T>
  void Word(int tag, T value) {
    std::string bytes(1, static_cast<char>(tag));
    AppendBig(bytes, value);
    out_.Append(bytes);
  }

  void Text(std::string_view text) {
    const size_t size = text.size();
    if (size < 32) {
      Byte(0xA0 | static_cast<int>(size));
    } else if (size <= UINT8_MAX) {
      Byte(0xD9);
      Byte(static_cast<int>(size));
    } else if (size <= UINT16_MAX) {
      Word(0xDA, static_cast<uint16_t>(size));
    } else {
      Word(0xDB, static_cast<uint32_t>(size));
    }
    out_.Append(text);
  }

  void Number(double number) {
    if (number >= -0x1p63 && number < 0x1p63 && std::floor(number) == number) {
      return Integer(static_cast<int64_t>(number));
    }
    if (std::isnan(number)) {
      number =
          vm_.apply_level >= kGuardLevel ? std::bit_cast<double>(kPackedNan) : -std::abs(number);
    }
    const auto small = static_cast<float>(number);
    if (small == number) {
      uint32_t word;
      std::memcpy(&word, &small, sizeof(word));
      return Word(0xCA, word);
    }
    uint64_t word;
    std::memcpy(&word, &number, sizeof(word));
    Word(0xCB, word);
  }

  void Integer(int64_t n) {
    if (n >= -32 && n <= 127) return Byte(static_cast<int>(n & 0xFF));
    if (n >= 0) {
      if (n <= UINT8_MAX) {
        Byte(0xCC);
        return Byte(static_cast<int>(n));
      }
      if (n <= UINT16_MAX) return Word(0xCD, static_cast<uint16_t>(n));
      if (n <= UINT32_MAX) return Word(0xCE, static_cast<uint32_t>(n));
      return Word(0xCF, static_cast<uint64_t>(n));
    }
    if (n >= INT8_MIN) {
      Byte(0xD0);
      return Byte(static_cast<int>(n & 0xFF));
    }
    if (n >= INT16_MIN) return Word(0xD1, static_cast<uint16_t>(n));
    if (n >= INT32_MIN) return Word(0xD2, static_cast<uint32_t>(n));
    Word(0xD3, static_cast<uint64_t>(n));
  }

  // Whether its keys are 1 to their number.
  bool IsArray(const Table& table) {
    const std::optional<IndexKeys> keys = CountIndexKeys(vm_.heap(), table);
    return keys.has_value() && keys->largest == keys->count;
  }

  void Header(size_t count, int few, int many) {
    if (count <= 15) return Byte(few | static_cast<int>(count));
    if (count <= UINT16_MAX) return Word(many, static_cast<uint16_t>(count));
    Word(many + 1, static_cast<uint32_t>(count));
  }

  void Array(const Table& table, int depth) {
    const uint64_t size = table.Length(vm_.heap());
    Header(size, 0x90, 0xDC);
    for (uint64_t i = 1; i <= size; ++i) {
      Pack(table.Get(vm_.heap(), static_cast<int64_t>(i)), depth + 1);
    }
  }

  void Map(const Table& table, int depth) {
    Value key, value;
    size_t size = 0;
    while (table.Next(vm_.heap(), &key, &value) && !key.is_nil()) ++size;
    vm_.meter().Pay(Cost::kElements, size);
    Header(size, 0x80, 0xDE);
    key = Value();
    while (table.Next(vm_.heap(), &key, &value) && !key.is_nil()) {
      Pack(key, depth + 1);
      Pack(value, depth + 1);
    }
  }

  Vm& vm_;
  TextBuffer& out_;
};

class Unpacker {
 public:
  Unpacker(Vm& vm, std::string_view data) : vm_(vm), data_(data) {}

  size_t left() const { return data_.size(); }

  Value Unpack(int depth) {
    vm_.meter().Pay(Cost::kToken);
    // An error would have to leave all these levels.
    if (depth > deepest_) vm_.meter().Pay(Cost::kUnwinding, 1);
    deepest_ = std::max(deepest_, depth);
    if (depth > kMaxUnpackedDepth) vm_.Throw("stack overflow (in function mp_decode_to_lua_type)");
    const int tag = static_cast<uint8_t>(Take(1)[0]);
    if (tag < 0x80) return static_cast<double>(tag);
    if (tag < 0x90) return Map(tag & 15, depth);
    if (tag < 0xA0) return Array(tag & 15, depth);
    if (tag < 0xC0) return Text(static_cast<size_t>(tag & 31));
    if (tag >= 0xE0) return static_cast<double>(tag - 256);
    return Tagged(tag, depth);
  }

 private:
  std::string_view Take(size_t size) {
    if (size > data_.size()) vm_.Throw("Missing bytes in input.");
    const std::string_view taken = data_.substr(0, size);
    data_.remove_prefix(size);
    return taken;
  }
  template <typename T>
  T Word() {
    return LoadBig<T>(Take(sizeof(T)).data());
  }
  // Of a word with the same bits.
  template <typename Signed, typename T>
  Value Number() {
    const T word = Word<T>();
    Signed number;
    std::memcpy(&number, &word, sizeof(number));
    return static_cast<double>(number);
  }
  uint8_t Byte() { return static_cast<uint8_t>(Take(1)[0]); }

  Value Tagged(int tag, int depth) {
    switch (tag) {
      case 0xC0:
        return {};
      case 0xC2:
      case 0xC3:
        return Value::Boolean(tag == 0xC3);
      case 0xCA:
        return Number<float, uint32_t>();
      case 0xCB:
        return Number<double, uint64_t>();
      case 0xCC:
        return static_cast<double>(Byte());
      case 0xCD:
        return static_cast<double>(Word<uint16_t>());
      case 0xCE:
        return static_cast<double>(Word<uint32_t>());
      case 0xCF:
        return static_cast<double>(Word<uint64_t>());
      case 0xD0:
        return static_cast<double>(static_cast<int8_t>(Byte()));
      case 0xD1:
        return Number<int16_t, uint16_t>();
      case 0xD2:
        return Number<int32_t, uint32_t>();
      case 0xD3:
        return Number<int64_t, uint64_t>();
      case 0xD9:
        return Text(Byte());
      case 0xDA:
        return Text(Word<uint16_t>());
      case 0xDB:
        return Text(Word<uint32_t>());
      case 0xDC:
        return Array(Word<uint16_t>(), depth);
      case 0xDD:
        return Array(Word<uint32_t>(), depth);
      case 0xDE:
        return Map(Word<uint16_t>(), depth);
      case 0xDF:
        return Map(Word<uint32_t>(), depth);
      default:
        vm_.Throw("Bad data format in input.");
    }
  }

  Value Text(size_t size) { return vm_.heap().Intern(Take(size)); }

  Value Array(uint32_t size, int depth) {
    Table* table = NewTable(vm_.heap());
    for (uint32_t i = 1; i <= size; ++i) {
      const Value value = Unpack(depth + 1);
      table->Set(vm_.heap(), static_cast<double>(i), value);
    }
    return table;
  }

  Value Map(uint32_t size, int depth) {
    Table* table = NewTable(vm_.heap());
    for (uint32_t i = 0; i < size; ++i) {
      const Value key = Unpack(depth + 1);
      const Value value = Unpack(depth + 1);
      vm_.RawSet(table, key, value);
    }
    return table;
  }

  Vm& vm_;
  std::string_view data_;
  int deepest_ = kMaxPackedDepth;
};

int MsgpackPack(Vm& vm) {
  const int count = vm.argument_count();
  CheckArgument(vm, count > 0, 0, "MessagePack pack needs input.");
  TextBuffer out(vm.heap());
  for (int i = 1; i <= count; ++i) Packer(vm, out).Pack(vm.Argument(i), 0);
  return vm.Return(out.Finish());
}

// Up to `limit` values from `offset` on, after the offset to go on from; both 0: all values alone.
int UnpackSome(Vm& vm, int64_t limit, int64_t offset) {
  const std::string_view data = TextArgument(vm, 1)->view();
  const auto size = static_cast<int64_t>(data.size());
  const bool all = limit == 0 && offset == 0;
  if (offset < 0 || limit < 0) {
    vm.Throw(
        fmt::format("Invalid request to unpack with offset of {} and limit of {}.", offset, size));
  }
  if (offset > size) {
    vm.Throw(fmt::format("Start offset {} greater than input length {}.", offset, size));
  }
  Unpacker unpacker(vm, data.substr(static_cast<size_t>(offset)));
  int count = 0;
  for (; unpacker.left() > 0 && (all || count < limit); ++count) vm.Push(unpacker.Unpack(0));
  if (all) return count;
  const auto left = static_cast<int64_t>(unpacker.left());
  vm.Push(static_cast<double>(left == 0 ? -1 : size - left));
  vm.Rotate(count + 1);
  return count + 1;
}

int MsgpackUnpack(Vm& vm) { return UnpackSome(vm, 0, 0); }
int UnpackOne(Vm& vm) { return UnpackSome(vm, 1, IntegerArgument(vm, 2, 0)); }
int UnpackLimit(Vm& vm) {
  const int64_t offset = IntegerArgument(vm, 3, 0);  // if both are wrong, the error names this one
  return UnpackSome(vm, IntegerArgument(vm, 2), offset);
}

constexpr LibraryFunction kMsgpackFunctions[] = {{"pack", MsgpackPack},
                                                 {"unpack", MsgpackUnpack},
                                                 {"unpack_limit", UnpackLimit},
                                                 {"unpack_one", UnpackOne}};

}  // namespace

Library MessagePackLibrary() { return kMsgpackFunctions; }

}  // namespace kdb::script
