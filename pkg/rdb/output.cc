#include "pkg/rdb/output.h"

#include <limits>
#include <optional>

#include "pkg/base/coding.h"
#include "pkg/rdb/format.h"
#include "pkg/resp/integer.h"

namespace kdb::rdb {
namespace {

template <typename T>
bool AppendIfItFits(std::string& out, uint8_t encoding, int64_t value) {
  if (value < std::numeric_limits<T>::min() || value > std::numeric_limits<T>::max()) return false;
  AppendLittle(out, encoding);
  AppendLittle(out, static_cast<T>(value));
  return true;
}

bool AppendAsInteger(std::string& out, std::string_view bytes) {
  const std::optional<int64_t> integer = resp::ParseInteger(bytes);
  return integer && (AppendIfItFits<int8_t>(out, kInt8, *integer) ||
                     AppendIfItFits<int16_t>(out, kInt16, *integer) ||
                     AppendIfItFits<int32_t>(out, kInt32, *integer));
}

}  // namespace

void AppendLength(std::string& out, uint64_t length) {
  if (length < kLength14) {
    AppendLittle(out, static_cast<uint8_t>(length));
  } else if (length < (uint64_t{1} << 14)) {
    AppendBig(out, static_cast<uint16_t>(length | kLength14 << 8));
  } else if (length <= std::numeric_limits<uint32_t>::max()) {
    AppendLittle(out, kLength32);
    AppendBig(out, static_cast<uint32_t>(length));
  } else {
    AppendLittle(out, kLength64);
    AppendBig(out, length);
  }
}

void AppendString(std::string& out, std::string_view bytes) {
  if (AppendAsInteger(out, bytes)) return;
  AppendLength(out, bytes.size());
  out.append(bytes);
}

}  // namespace kdb::rdb
