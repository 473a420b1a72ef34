#include "pkg/migrate/import/file_source.h"

#include <string>

namespace kdb::migrate {

rdb::Input::Source FileSource(const File& file, uint64_t offset,
                              std::function<void(uint64_t bytes)> on_progress) {
  constexpr size_t kChunkBytes = 64 << 10;
  return [&file, on_progress = std::move(on_progress), offset,
          chunk = std::string(kChunkBytes, '\0')]() mutable -> absl::StatusOr<std::string_view> {
    on_progress(offset);
    const absl::StatusOr<size_t> count = file.ReadAt(offset, chunk.size(), chunk.data());
    // The code must not look like one of the decoder's.
    if (!count.ok()) return absl::UnavailableError(count.status().message());
    offset += *count;
    return std::string_view(chunk.data(), *count);
  };
}

}  // namespace kdb::migrate
