// Fuzzes the repair of a MANIFEST. The input is the tail after a whole record, and then the payload
// of a record that a power failure tears.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/base/check.h"
#include "pkg/rocks/manifest_records_test.h"
#include "pkg/rocks/manifest_tail.h"

namespace kdb::rocks {
namespace {

constexpr size_t kSectorBytes = 512;
constexpr size_t kBlockBytes = 32 << 10;

// The repair keeps the durable records, and a second repair changes nothing.
void FuzzTail(std::string_view manifest, size_t durable) {
  const size_t kept = WithoutTornTail(manifest);
  KDB_CHECK(durable <= kept && kept <= manifest.size());
  KDB_CHECK(kept == manifest.size() || manifest.back() == '\0');
  KDB_CHECK(WithoutTornTail(manifest.substr(0, kept)) == kept);
}

void FuzzTornRecord(std::string manifest, const std::string& payload, size_t torn_at) {
  const size_t durable = manifest.size();
  AddManifestRecord(manifest, payload);
  const size_t size = manifest.size();
  KDB_CHECK(WithoutTornTail(manifest) == size, "a whole record was cut");
  manifest.resize(torn_at);
  manifest.resize(size, '\0');
  FuzzTail(manifest, durable);
}

// The first byte chooses how far before the end of a sector, or of a block, the tail begins.
void FuzzManifest(const std::string& input) {
  FuzzTail(input, 0);
  if (input.empty()) return;
  const auto choice = static_cast<uint8_t>(input[0]);
  const size_t boundary = choice < 128 ? kSectorBytes : kBlockBytes;
  constexpr size_t kHeaderBytes = 7;
  std::string durable;
  AddManifestRecord(durable, std::string(boundary - kHeaderBytes - choice % 128, 'x'));
  const std::string tail = input.substr(1);
  FuzzTail(durable + tail, durable.size());
  FuzzTail(durable + tail + std::string(kSectorBytes, '\0'), durable.size());
  FuzzTornRecord(durable, tail, boundary);
}

}  // namespace
}  // namespace kdb::rocks

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kdb::rocks::FuzzManifest(std::string(reinterpret_cast<const char*>(data), size));
  return 0;
}
