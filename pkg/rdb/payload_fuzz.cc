// Fuzz target: any body of a payload is decoded or refused. The encoder writes a decoded value
// within the size that EncodedBytes promises, and it reads back the same.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "pkg/base/check.h"
#include "pkg/rdb/describe_test.h"

namespace rdb = kdb::rdb;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  rdb::Input in(std::string_view(reinterpret_cast<const char*>(data), size),
                {.string_bytes = 1 << 16, .unpacked_bytes = 1 << 20});
  // The top bit of the type chooses the dialect.
  const uint8_t first = in.Byte();
  const auto type = static_cast<rdb::Type>(first & 0x1F);
  const rdb::Dialect dialect = first < 0x80 ? rdb::Dialect::kRedis : rdb::Dialect::kValkey;
  const rdb::Kind kind = rdb::KindOf(type, dialect).value_or(rdb::Kind::kString);
  rdb::Describer describer(kind);
  rdb::PayloadEncoder encoder(kind);
  size_t bound = 0;
  const auto add = [&](const rdb::Element& element) {
    encoder.Add(element);
    bound += rdb::EncodedBytes(element);
    return describer.Add(element);
  };
  const absl::StatusOr<rdb::Decoded> decoded = rdb::DecodeValue(in, type, dialect, add);
  if (!decoded.ok() || decoded->oversized || decoded->elements == 0) return 0;
  const std::string payload = encoder.Finish();
  KDB_CHECK(payload.size() <= bound + 32);
  const auto lines = rdb::DescribePayload(payload);
  KDB_CHECK(lines.ok() && *lines == describer.lines());
  return 0;
}
