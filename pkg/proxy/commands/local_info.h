// INFO's sections.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/proxy/commands/local_command.h"
#include "pkg/proxy/commands/local_hold.h"
#include "pkg/proxy/commands/local_limit.h"
#include "proto/meta.pb.h"

namespace kdb::proxy {

// Sums over all shard groups. Each is unset while some group cannot report it.
struct ExpiredCounts {
  std::optional<int64_t> keys = {};
  std::optional<int64_t> fields = {};
  std::optional<HoldSummary> hold = {};
};

// Whether INFO with these lower-case arguments shows `section`: "all" and "everything" show all;
// none and "default" all but those of each command, commandstats and latencystats.
bool InfoWants(const std::vector<std::string>& arguments, std::string_view section);
// The sections wanted that this process can answer itself, in Redis's order: "#
// Server\r\nname:value\r\n...", an empty line between two. Counts of commands and bytes are as of a
// quarter of a second ago at most. `limit` is that of the client's database; if it is not known,
// its fields are left out.
std::string InfoSections(const ProxyContext& proxy, const UsageTotals& usage,
                         const std::vector<std::string>& arguments, const ExpiredCounts& expired,
                         const std::optional<LimitSummary>& limit = LimitSummary());
// Adds up the groups' replies to redis::kKdbExpired. Returns nothing if one of them is an error.
std::optional<int64_t> SumOfExpired(const std::vector<std::string>& replies);
// "# Keyspace" from each group's reply to redis::kKdbKeyspace. avg_ttl is 0, Redis's "not known".
std::string KeyspaceSection(const std::vector<std::string>& replies);
// "# Meta": a block per meta server, as the original demo prints them, then a field for each, since
// parsers keep one of several lines with the same name. Then a field for each move and each leaving
// group. A line with the reason when meta does not answer.
std::string MetaSection(const absl::StatusOr<metapb::QueryReply>& meta);

}  // namespace kdb::proxy
