#include "pkg/rpc/packed_catalog.h"

#include <fmt/format.h>
#include <zstd.h>

#include <memory>
#include <string_view>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/crc64.h"
#include "pkg/base/status.h"
#include "pkg/rpc/channel.h"

namespace kdb::rpc {
namespace {

// Level 3 has a window of 2 MiB, which holds two of the largest catalogs.
constexpr int kPackLevel = 3;

std::string CompressAfter(std::string_view prefix, std::string_view bytes) {
  const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> zstd(ZSTD_createCCtx(), ZSTD_freeCCtx);
  KDB_CHECK(zstd != nullptr);
  ZSTD_CCtx_setParameter(zstd.get(), ZSTD_c_compressionLevel, kPackLevel);
  ZSTD_CCtx_refPrefix(zstd.get(), prefix.data(), prefix.size());
  std::string frame(ZSTD_compressBound(bytes.size()), '\0');
  const size_t size =
      ZSTD_compress2(zstd.get(), frame.data(), frame.size(), bytes.data(), bytes.size());
  KDB_CHECK(ZSTD_isError(size) == 0, "zstd: {}", ZSTD_getErrorName(size));
  return frame.substr(0, size);  // a copy, to free the unused room
}

absl::StatusOr<std::string> DecompressAfter(std::string_view prefix, std::string_view frame) {
  // The values for "unknown" and for an error are above the limit, too.
  const uint64_t size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size > uint64_t{kMaxMessageBytes}) return absl::DataLossError("its size is invalid");
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> zstd(ZSTD_createDCtx(), ZSTD_freeDCtx);
  KDB_CHECK(zstd != nullptr);
  ZSTD_DCtx_refPrefix(zstd.get(), prefix.data(), prefix.size());
  std::string bytes(size, '\0');
  const size_t got =
      ZSTD_decompressDCtx(zstd.get(), bytes.data(), bytes.size(), frame.data(), frame.size());
  if (ZSTD_isError(got) != 0) {
    return absl::DataLossError(fmt::format("it is damaged: {}", ZSTD_getErrorName(got)));
  }
  return bytes;
}

// Replaces `base` with the catalog in `packed`, unless it fails.
absl::StatusOr<catalog::Catalog> UnpackOnto(SerializedCatalog& base,
                                            const metapb::PackedCatalog& packed) {
  std::string_view prefix;
  if (packed.base() != 0) {
    if (packed.base() != base.checksum) {
      return absl::DataLossError("it is a difference from a catalog that this process lacks");
    }
    prefix = base.bytes;
  }
  KDB_ASSIGN_OR_RETURN(std::string bytes, DecompressAfter(prefix, packed.frame()));
  if (Crc64(bytes) != packed.checksum()) return absl::DataLossError("its checksum is wrong");
  catalog::Catalog catalog;
  if (!catalog.ParseFromString(bytes)) return absl::DataLossError("it cannot be parsed");
  base = {.bytes = std::move(bytes), .checksum = packed.checksum()};
  return catalog;
}

}  // namespace

SerializedCatalog SerializedCatalog::Of(const catalog::Catalog& catalog) {
  std::string bytes = catalog.SerializeAsString();
  const uint64_t checksum = Crc64(bytes);
  return {.bytes = std::move(bytes), .checksum = checksum};
}

metapb::WatchReply PackCatalog(const SerializedCatalog& catalog, const SerializedCatalog& base) {
  metapb::WatchReply reply;
  metapb::PackedCatalog& packed = *reply.mutable_packed();
  packed.set_frame(CompressAfter(base.bytes, catalog.bytes));
  packed.set_checksum(catalog.checksum);
  packed.set_base(base.checksum);
  return reply;
}

metapb::WatchRequest CatalogUnpacker::Request() const {
  metapb::WatchRequest request;
  request.set_packed(!plain_);
  request.set_base(base_.checksum);
  return request;
}

absl::StatusOr<catalog::Catalog> CatalogUnpacker::Unpack(metapb::WatchReply reply) {
  plain_ = false;
  if (!reply.has_packed()) return std::move(*reply.mutable_catalog());
  absl::StatusOr<catalog::Catalog> catalog = UnpackOnto(base_, reply.packed());
  if (!catalog.ok()) {
    base_ = {};
    plain_ = reply.packed().base() == 0;
  }
  return catalog;
}

}  // namespace kdb::rpc
