// Fuzz target: any file is read or refused, and the result does not depend on the size of the
// chunks.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/check.h"
#include "pkg/rdb/file_reader.h"

namespace {

namespace rdb = kdb::rdb;

std::string Summary(std::string_view file, size_t chunk_bytes) {
  rdb::Input in(
      [&]() -> absl::StatusOr<std::string_view> {
        const std::string_view chunk = file.substr(0, chunk_bytes);
        file.remove_prefix(chunk.size());
        return chunk;
      },
      {.string_bytes = 1 << 16});
  rdb::FileReader reader(in, /*max_template_bytes=*/1 << 10);
  std::string summary;
  const auto note = [&summary](const rdb::Element& element) {
    summary += std::to_string(rdb::EncodedBytes(element));
    return absl::OkStatus();
  };
  while (true) {
    const absl::StatusOr<const rdb::Record*> next = reader.Next();
    if (!next.ok()) return summary + next.status().ToString();
    const rdb::Record& record = **next;
    if (record.what == rdb::Record::What::kEnd) return summary;
    summary += record.text;
    if (record.what == rdb::Record::What::kKey)
      summary += reader.ReadValue(note).status().ToString();
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  // With a header in front, random bytes reach the records too.
  const std::string hash_of_template = "REDIS0015\xF2\1\2\1x\1y\x20\1k\1";
  for (const std::string& file :
       {input, "REDIS0015" + input, "VALKEY080" + input, "REDIS0015\xF2" + input,
        "REDIS0015\x1F\1k" + input, hash_of_template + input}) {
    KDB_CHECK(Summary(file, 3) == Summary(file, file.size()));
  }
  return 0;
}
