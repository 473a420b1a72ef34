#include "pkg/proxy/last_save.h"

namespace kdb::proxy {

void LastSave::Follow(const catalog::Catalog& catalog, int64_t now_ms) {
  MutexLock lock(mu_);
  backups_ = catalog.backups();
  if (!noted_since_ms_) noted_since_ms_ = now_ms;
}

LastSave::Fields LastSave::Get(int64_t now_ms) const {
  MutexLock lock(mu_);
  if (backups_.count() == 0) {
    return {.time_s = noted_since_ms_.value_or(now_ms) / 1000, .failed = backups_.failed()};
  }
  return {.time_s = backups_.ended_ms() / 1000,
          .took_s = static_cast<int64_t>(backups_.took_ms() / 1000),
          .count = backups_.count(),
          .failed = backups_.failed()};
}

}  // namespace kdb::proxy
