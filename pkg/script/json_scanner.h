// The tokens of JSON (RFC 8259). Numbers are read by strtod, as in the cjson library of Redis.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/script/meter.h"
#include "pkg/script/value.h"

namespace kdb::script {

// It charges for each token.
class JsonScanner {
 public:
  enum class Kind : uint8_t {
    kObjectBegin,
    kObjectEnd,
    kArrayBegin,
    kArrayEnd,
    kColon,
    kComma,
    kString,
    kNumber,
    kBoolean,
    kNull,
    kEnd,
    kError,
  };

  // `text` is followed by a NUL and outlives the scanner. An earlier NUL ends it too. `lenient`
  // allows numbers that JSON does not have: inf, nan, hexadecimal ones, leading zeros and a leading
  // '+'.
  JsonScanner(Meter& meter, std::string_view text, bool lenient)
      : meter_(meter), whole_(text), rest_(whole_), lenient_(lenient) {}

  // Do not call it again after kError.
  Kind Next();

  // The rest describes the newest token. The offset counts from 0; an error's is that of the fault.
  size_t offset() const { return offset_; }
  std::string_view text() const { return text_; }  // of a string
  const Value& scalar() const { return scalar_; }  // of a number, a boolean or null
  // Returns cjson's name for the token, or the reason of an error.
  std::string_view Name(Kind kind) const;

 private:
  Kind ScanWord();
  Kind ScanNumber();
  Kind ScanString();
  bool AtEnd() const { return rest_.empty() || rest_.front() == '\0'; }
  bool Skip(std::string_view prefix);
  Kind Error(std::string_view reason);

  Meter& meter_;
  const std::string_view whole_;
  std::string_view rest_;
  const bool lenient_;

  size_t offset_ = 0;
  std::string text_;
  Value scalar_;
  std::string_view error_;
};

}  // namespace kdb::script
