// Catalogs on the Watch stream: compressed, and whole or as a difference from one that the watcher
// has. Differences are taken of serialized bytes, so they cover every field, also unknown ones.
// pkg/meta/FORMAT.md has the rules.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "proto/catalog.pb.h"
#include "proto/meta.pb.h"

namespace kdb::rpc {

// A catalog as meta serialized it. The checksum names it, because a version need not be unique
// after meta was founded again.
struct SerializedCatalog {
  static SerializedCatalog Of(const catalog::Catalog& catalog);

  std::string bytes;
  uint64_t checksum = 0;
};

// A reply with the difference from `base` to `catalog`. It has all of `catalog` if `base` is empty.
metapb::WatchReply PackCatalog(const SerializedCatalog& catalog, const SerializedCatalog& base);

// The watcher's end of a series of streams, which may come from different servers. It keeps one
// serialized catalog. Not thread-safe.
class CatalogUnpacker {
 public:
  // The request for the next stream. It has no version, so every server answers at once.
  metapb::WatchRequest Request() const;

  // The catalog in `reply`, which may be packed or plain. After DATA_LOSS the caller must start a
  // new stream. Its request asks for the whole catalog, and for a plain one if a whole one failed.
  absl::StatusOr<catalog::Catalog> Unpack(metapb::WatchReply reply);

 private:
  SerializedCatalog base_;
  bool plain_ = false;
};

}  // namespace kdb::rpc
