// A state machine over the tokens of json_scanner.h, with a stack of the open tables.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "pkg/script/json.h"
#include "pkg/script/json_scanner.h"

namespace kdb::script {
namespace {

using JsonKind = JsonScanner::Kind;

// The kind of token that must come next. Right after an opening bracket, the closing one fits too.
enum class Expected : uint8_t { kValue, kKey, kColon, kMoreMembers, kMoreElements, kEnd };

// Errors use the words of cjson.
constexpr std::string_view kWantedNames[] = {
    "value", "object key string", "colon", "comma or object end", "comma or array end", "the end"};

class Decoder {
 public:
  Decoder(Vm& vm, const JsonSettings& settings, std::string_view text)
      : vm_(vm),
        max_depth_(std::min(settings.decode_max_depth, kMaxJsonDepth)),
        scanner_(vm.meter(), text, settings.decode_invalid_numbers != 0) {}

  Value Decode() {
    while (true) {
      const JsonKind kind = scanner_.Next();
      if (kind == JsonKind::kEnd && wanted_ == Expected::kEnd) return result_;
      if (!Take(kind)) {
        vm_.Throw(fmt::format("Expected {} but found {} at character {}",
                              kWantedNames[static_cast<size_t>(wanted_)], scanner_.Name(kind),
                              scanner_.offset() + 1));
      }
    }
  }

 private:
  struct Container {
    Table* table = nullptr;
    JsonKind closer = JsonKind::kEnd;
    Value key = {};  // of the value that is being read
  };

  // Returns false if the token is not allowed here.
  bool Take(JsonKind kind) {
    const bool after_element =
        wanted_ == Expected::kMoreMembers || wanted_ == Expected::kMoreElements;
    const bool may_close = std::exchange(just_opened_, false) || after_element;
    if (may_close && kind == open_.back().closer) {
      Table* const table = open_.back().table;
      open_.pop_back();
      Deliver(table);
    } else if (after_element && kind == JsonKind::kComma) {
      wanted_ = wanted_ == Expected::kMoreMembers ? Expected::kKey : Expected::kValue;
    } else if (wanted_ == Expected::kKey && kind == JsonKind::kString) {
      open_.back().key = vm_.heap().Intern(scanner_.text());
      wanted_ = Expected::kColon;
    } else if (wanted_ == Expected::kColon && kind == JsonKind::kColon) {
      wanted_ = Expected::kValue;
    } else {
      return wanted_ == Expected::kValue && TakeValue(kind);
    }
    return true;
  }

  bool TakeValue(JsonKind kind) {
    if (kind == JsonKind::kObjectBegin || kind == JsonKind::kArrayBegin) {
      Open(kind == JsonKind::kObjectBegin);
    } else if (kind == JsonKind::kString) {
      Deliver(vm_.heap().Intern(scanner_.text()));
    } else if (kind == JsonKind::kNumber || kind == JsonKind::kBoolean || kind == JsonKind::kNull) {
      Deliver(scanner_.scalar());
    } else {
      return false;
    }
    return true;
  }

  void Open(bool object) {
    if (std::cmp_greater_equal(open_.size(), max_depth_)) {
      vm_.Throw(fmt::format("Found too many nested data structures ({}) at character {}",
                            open_.size() + 1, scanner_.offset() + 1));
    }
    open_.push_back(
        {NewTable(vm_.heap()), object ? JsonKind::kObjectEnd : JsonKind::kArrayEnd, 1.0});
    wanted_ = object ? Expected::kKey : Expected::kValue;
    just_opened_ = true;
  }

  // Puts a complete value into the innermost table, or makes it the result.
  void Deliver(const Value& value) {
    if (open_.empty()) {
      result_ = value;
      wanted_ = Expected::kEnd;
      return;
    }
    Container& container = open_.back();
    container.table->Set(vm_.heap(), container.key, value);
    const bool array = container.closer == JsonKind::kArrayEnd;
    if (array) ++container.key.number;
    wanted_ = array ? Expected::kMoreElements : Expected::kMoreMembers;
  }

  Vm& vm_;
  const int max_depth_;
  JsonScanner scanner_;
  absl::InlinedVector<Container, 8> open_;
  Expected wanted_ = Expected::kValue;
  bool just_opened_ = false;
  Value result_;
};

}  // namespace

Value DecodeJson(Vm& vm, const JsonSettings& settings, std::string_view text) {
  if (text.size() >= 2 && (text[0] == '\0' || text[1] == '\0')) {
    vm.Throw("JSON parser does not support UTF-16 or UTF-32");
  }
  return Decoder(vm, settings, text).Decode();
}

}  // namespace kdb::script
