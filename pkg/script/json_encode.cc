#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "pkg/script/index_keys.h"
#include "pkg/script/json.h"
#include "pkg/script/number.h"

namespace kdb::script {
namespace {

class Encoder {
 public:
  Encoder(Vm& vm, const JsonSettings& settings, TextBuffer& out)
      : vm_(vm), settings_(settings), out_(out) {}

  void Encode(const Value& root) {
    Begin(root);
    while (!open_.empty()) {
      Container& container = open_.back();
      const bool first = std::exchange(container.empty, false);
      if (!Advance(container)) {
        out_.Append(container.is_array() ? ']' : '}');
        open_.pop_back();
        continue;
      }
      if (!first) out_.Append(',');
      if (!container.is_array()) Key(container.key);
      Begin(container.is_array() ? container.table->Get(vm_.heap(), container.index)
                                 : container.member);
    }
  }

 private:
  // A table whose closing bracket has not been written yet.
  struct Container {
    const Table* table = nullptr;
    int64_t array_size = 0;  // 0 for an object
    int64_t index = 0;       // of an array's newest element
    Value key = {};          // of an object's newest member
    Value member = {};
    bool empty = true;

    bool is_array() const { return array_size != 0; }
  };

  // Moves to the next element or member. Returns false if there is none.
  bool Advance(Container& container) {
    if (container.is_array()) return ++container.index <= container.array_size;
    container.table->Next(vm_.heap(), &container.key, &container.member);
    return !container.key.is_nil();
  }

  // Writes a scalar, or the opening bracket of a table.
  void Begin(Value value) {
    if (value.is_string()) return Text(value.string->view());
    if (value.is_number()) return Number(value);
    if (value.is_table()) return Open(value);
    if (value.has_object()) Fail(value, "type not supported");
    out_.Append(value.type != Type::kBoolean ? "null" : value.boolean ? "true" : "false");
  }

  void Open(const Value& value) {
    if (std::cmp_greater_equal(open_.size(), std::min(settings_.encode_max_depth, kMaxJsonDepth))) {
      vm_.Throw(fmt::format("Cannot serialise, excessive nesting ({})", open_.size() + 1));
    }
    const IndexKeys keys = CountIndexKeys(vm_.heap(), *value.table).value_or(IndexKeys{});
    // The rule is in the manual of Lua CJSON, under encode_sparse_array.
    const double ratio = settings_.encode_sparse_ratio;
    const bool sparse = ratio > 0 && keys.largest > settings_.encode_sparse_safe &&
                        keys.largest > ratio * keys.count;
    if (sparse && settings_.encode_sparse_convert == 0) Fail(value, "excessively sparse array");
    open_.push_back({.table = value.table, .array_size = sparse ? 0 : ToInteger(keys.largest)});
    out_.Append(open_.back().is_array() ? '[' : '{');
  }

  void Key(const Value& key) {
    if (!key.is_string() && !key.is_number()) Fail(key, "table key must be a number or string");
    if (key.is_number()) out_.Append('"');
    key.is_number() ? Number(key) : Text(key.string->view());
    if (key.is_number()) out_.Append('"');
    out_.Append(':');
  }

  [[noreturn]] void Fail(const Value& value, std::string_view why) {
    vm_.Throw(fmt::format("Cannot serialise {}: {}", TypeName(value.type), why));
  }

  void Number(const Value& value) {
    const double number = value.number;
    if (!std::isfinite(number)) {
      if (settings_.encode_invalid_numbers == 0) Fail(value, "must not be NaN or Inf");
      if (settings_.encode_invalid_numbers == 2) return out_.Append("null");
      if (std::isnan(number)) return out_.Append("nan");
    }
    const bool all_digits = settings_.encode_number_precision == 14;
    all_digits ? vm_.SpendOnPrinting(number) : vm_.meter().Pay(Cost::kPrintingFraction);
    out_.Append(FormatNumber(number, settings_.encode_number_precision));
  }

  void Escaped(char c) {
    constexpr std::string_view kShort = "\b\t\n\f\r\"\\/";
    constexpr std::string_view kLetters = "btnfr\"\\/";
    vm_.meter().Pay(Cost::kEscape);
    if (const size_t at = kShort.find(c); at != kShort.npos) {
      const char text[] = {'\\', kLetters[at]};
      return out_.Append(std::string_view(text, 2));
    }
    constexpr std::string_view kHex = "0123456789abcdef";
    const auto byte = static_cast<unsigned char>(c);
    const char text[] = {'\\', 'u', '0', '0', kHex[byte >> 4], kHex[byte & 15]};
    out_.Append(std::string_view(text, sizeof(text)));
  }

  void Text(std::string_view text) {
    const auto special = [](char c) {
      return static_cast<unsigned char>(c) < ' ' || c == '"' || c == '\\' || c == '/' || c == 127;
    };
    vm_.meter().Pay(Cost::kScanning, text.size());
    out_.Append('"');
    while (!text.empty()) {
      const auto plain =
          static_cast<size_t>(std::find_if(text.begin(), text.end(), special) - text.begin());
      out_.Append(text.substr(0, plain));
      text.remove_prefix(plain);
      if (text.empty()) break;
      Escaped(text.front());
      text.remove_prefix(1);
    }
    out_.Append('"');
  }

  Vm& vm_;
  const JsonSettings& settings_;
  TextBuffer& out_;
  absl::InlinedVector<Container, 8> open_;
};

}  // namespace

void EncodeJson(Vm& vm, const JsonSettings& settings, const Value& value, TextBuffer& out) {
  Encoder(vm, settings, out).Encode(value);
}

}  // namespace kdb::script
