#include "pkg/server/limits/limit_metrics.h"

#include <string>

namespace kdb::server {

LimitMetrics::LimitMetrics(obs::Registry& metrics, uint8_t database)
    : limit_(metrics.AddGauge("kdb_database_limit_bytes",
                              "On the leader: the size limit of a database",
                              {{"database", std::to_string(database)}})),
      used_(metrics.AddGauge("kdb_database_used_bytes",
                             "On the leader: live bytes that count towards a database's limit",
                             {{"database", std::to_string(database)}})),
      evicts_(metrics.AddGauge("kdb_database_evicts", "1 on the leader of a database that evicts",
                               {{"database", std::to_string(database)}})),
      full_(metrics.AddGauge("kdb_database_full",
                             "1 on the leader of a database that refuses writes with -OOM",
                             {{"database", std::to_string(database)}})),
      evicted_(metrics.AddCounter("kdb_database_evicted_keys_total",
                                  "Keys that this server has evicted as the leader",
                                  {{"database", std::to_string(database)}})) {}

void LimitMetrics::Show(const exec::DatabaseLimit& limit) {
  limit_.Set(static_cast<double>(limit.max_bytes));
  used_.Set(static_cast<double>(limit.used_bytes));
  evicts_.Set(limit.evicts ? 1 : 0);
  full_.Set(limit.full ? 1 : 0);
}

}  // namespace kdb::server
