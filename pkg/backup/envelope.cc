#include "pkg/backup/envelope.h"

#include <fmt/format.h>
#include <zstd.h>

#include <memory>

#include "pkg/base/check.h"

namespace kdb::backup {
namespace {

constexpr std::string_view kEnvelopeMagic = "KDBB";
constexpr char kEnvelopeVersion = 1;
constexpr size_t kEnvelopeHead = kEnvelopeMagic.size() + 1;

}  // namespace

std::string Wrap(const google::protobuf::MessageLite& message) {
  const std::string plain = message.SerializeAsString();
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> zstd(ZSTD_createCCtx(), ZSTD_freeCCtx);
  KDB_CHECK(zstd != nullptr);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_compressionLevel, 1);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_checksumFlag, 1);
  std::string bytes = std::string(kEnvelopeMagic) + kEnvelopeVersion;
  const size_t room = ZSTD_compressBound(plain.size());
  bytes.resize(kEnvelopeHead + room);
  const size_t size =
      ZSTD_compress2(zstd.get(), &bytes[kEnvelopeHead], room, plain.data(), plain.size());
  KDB_CHECK(ZSTD_isError(size) == 0, "zstd: {}", ZSTD_getErrorName(size));
  bytes.resize(kEnvelopeHead + size);
  return bytes;
}

absl::Status Unwrap(std::string_view bytes, google::protobuf::MessageLite* message) {
  if (bytes.size() < kEnvelopeHead || !bytes.starts_with(kEnvelopeMagic)) {
    return absl::DataLossError("the object is damaged, or not an object of kdb-backup");
  }
  if (const char version = bytes[kEnvelopeMagic.size()]; version != kEnvelopeVersion) {
    return absl::UnimplementedError(fmt::format(
        "the object has format version {}: use a newer kdb-backup, or the object is damaged",
        static_cast<uint8_t>(version)));
  }
  bytes.remove_prefix(kEnvelopeHead);
  // The values for "unknown" and for an error are above the limit, too.
  const uint64_t size = ZSTD_getFrameContentSize(bytes.data(), bytes.size());
  if (size > kMaxObjectBytes) return absl::DataLossError("the object is damaged: bad size");
  std::string plain(size, '\0');
  const size_t got = ZSTD_decompress(plain.data(), plain.size(), bytes.data(), bytes.size());
  if (ZSTD_isError(got) != 0) {
    return absl::DataLossError(fmt::format("the object is damaged: {}", ZSTD_getErrorName(got)));
  }
  if (got == size && message->ParseFromString(plain)) return absl::OkStatus();
  return absl::DataLossError("the object is damaged: bad content");
}

}  // namespace kdb::backup
