// The generated log's event streams. Some rules stay in force for the entries that follow.
#include <fmt/format.h>

#include "pkg/testing/determinism/log_generator_test.h"

namespace kdb::determinism {
namespace {

// With a key of about 4,000 bytes, its events reach the least limit of a wide write.
std::vector<std::string> WideMsetex(size_t key_bytes) {
  std::vector<std::string> args = {"msetex", "130"};
  for (int i = 0; i < 130; ++i) args.insert(args.end(), {std::string(key_bytes, 'w'), "v"});
  args.insert(args.end(), {"px", "20"});
  return args;
}

}  // namespace

void LogGenerator::AddEventStream() {
  const auto database = static_cast<uint8_t>(1 + random_.Uniform(2));
  const std::string rule = fmt::format("events CLASSES {} MAXLEN {}",
                                       random_.OneIn(2) ? "An" : "x$", 1 + random_.Uniform(30));
  Send({OpOf({"kdb.setstreamrule", rule}, database),
        OpOf({"xgroup", "create", "events", "readers", "0", "mkstream"}, database)},
       1 << 20);
  for (int turn = 0; turn < 3; ++turn) {
    const std::string key = fmt::format("timer{}", random_.Uniform(10));
    const std::string ttl_ms = std::to_string(1 + random_.Uniform(40));
    Send({OpOf({"set", key, std::string(random_.Uniform(300), 'v'), "px", ttl_ms}, database),
          OpOf({"eval", "for i = 1, 5 do redis.call('set', KEYS[1] .. i, i, 'px', ARGV[1]) end",
                "1", key, ttl_ms},
               database),
          OpOf({"xreadgroup", "group", "readers", "c", "count", "3", "streams", "events", ">"},
               database)},
         DrawOpMemory());
    log_.now_ms += static_cast<int64_t>(random_.Uniform(40));
    random_.OneIn(2) ? AddExpiryStep() : AddClientBatch();
  }
  const wire::BatchReply length = Send({OpOf({"xlen", "events"}, database)}, 1 << 20);
  const std::string_view reply = length.results.empty() ? "" : length.results[0].reply;
  if (reply.starts_with(':') && reply != ":0\r\n") coverage_.NoteStreamedEvent();
  if (level() >= kWideWriteLevel) {
    Send({OpOf(WideMsetex(3000), database), OpOf(WideMsetex(5000), database),
          OpOf({"xlen", "events"}, database)},
         512 << 10);
  }
  if (random_.OneIn(4)) AddMove(database);
  if (random_.OneIn(3)) AddRound();
  if (random_.OneIn(6)) Send({OpOf({"set", "events", "text", "px", "100"}, database)}, 1 << 20);
  if (random_.OneIn(6)) Send({OpOf({"flushdb"}, database)}, 1 << 20);
  if (!random_.OneIn(4)) Send({OpOf({"kdb.setstreamrule", ""}, database)}, 1 << 20);
}

}  // namespace kdb::determinism
