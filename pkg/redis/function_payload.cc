#include "pkg/redis/function_payload.h"

#include <cstdint>

#include "pkg/base/coding.h"
#include "pkg/base/crc64.h"
#include "pkg/base/status.h"
#include "pkg/redis/dump_payload.h"
#include "pkg/redis/parse.h"

namespace kdb::redis {
namespace {

constexpr uint8_t kLibraryOpcode = 0xF5;
constexpr uint16_t kFirstVersionWithFunctions = 10;
constexpr size_t kLibrariesFooterBytes = sizeof(uint16_t) + sizeof(uint64_t);

void AppendLibrariesFooter(std::string& out) {
  AppendLittle(out, kFirstVersionWithFunctions);
  AppendLittle(out, Crc64(out));
}

// Reads a length whose first byte is `first`. An unknown form gives one that no payload can have.
uint64_t CodeLength(uint8_t first, ByteReader& in) {
  if (first < 0x40) return first;
  if (first < 0x80) return uint64_t{first & 0x3FU} << 8 | in.Little<uint8_t>();
  if (first == 0x80) return in.Big<uint32_t>();
  return first == 0x81 ? in.Big<uint64_t>() : UINT32_MAX;
}

// Finds the end of the next string, and lets DecodeDump unpack it. Code is never a number.
absl::StatusOr<std::string> TakeCode(ByteReader& in, size_t max_bytes) {
  constexpr uint8_t kCompressedCode = 0xC3;
  const std::string_view begin = in.rest();
  const auto first = in.Little<uint8_t>();
  const bool compressed = first == kCompressedCode;
  const uint64_t stored_bytes = CodeLength(compressed ? in.Little<uint8_t>() : first, in);
  const uint64_t bytes = compressed ? CodeLength(in.Little<uint8_t>(), in) : stored_bytes;
  in.Bytes(stored_bytes);
  if (!in.ok()) return ClientError("ERR Failed loading library payload");
  if (bytes > max_bytes) {
    return ClientError("ERR the libraries of the payload are too large together");
  }
  std::string dump(1, '\0');  // the type of strings
  dump += begin.substr(0, begin.size() - in.rest().size());
  AppendLibrariesFooter(dump);
  return DecodeDump(dump, max_bytes);
}

}  // namespace

std::string EncodeFunctionDump(std::span<const std::string_view> libraries) {
  std::string out;
  for (const std::string_view code : libraries) {
    const std::string dump = EncodeDump(code);  // a type, the string and a footer
    AppendLittle(out, kLibraryOpcode);
    out.append(dump, 1, dump.size() - 1 - kLibrariesFooterBytes);
  }
  AppendLibrariesFooter(out);
  return out;
}

absl::StatusOr<std::vector<std::string>> DecodeFunctionDump(std::string_view payload,
                                                            size_t max_bytes) {
  const size_t checked = payload.size() - sizeof(uint64_t);
  if (payload.size() < kLibrariesFooterBytes ||
      Crc64(payload.substr(0, checked)) != LoadLittle<uint64_t>(payload.data() + checked)) {
    return ClientError("ERR DUMP payload version or checksum are wrong");
  }
  std::vector<std::string> libraries;
  for (ByteReader in(payload.substr(0, payload.size() - kLibrariesFooterBytes)); !in.done();) {
    if (in.Little<uint8_t>() != kLibraryOpcode) {
      return ClientError("ERR given type is not a function");
    }
    KDB_ASSIGN_OR_RETURN(libraries.emplace_back(), TakeCode(in, max_bytes));
    // This also bounds the number of libraries.
    if (!libraries.back().starts_with("#!")) {
      return ClientError("ERR Missing library metadata");
    }
    max_bytes -= libraries.back().size();
  }
  return libraries;
}

}  // namespace kdb::redis
