// Client's commands that span many slots or all groups. The log has each under a short name:
// keyspace_checks.h judges them.
#include <fmt/format.h>

#include <utility>

#include "pkg/resp/reply_reader.h"
#include "pkg/testing/sim/client.h"

namespace kdb::sim {
namespace {

// With the smallest op-memory of these runs, a group refuses a write of over 1,310 keys, and the
// router cuts that write into steps. The larger share of two groups has more.
constexpr size_t kWideRounds = 2 * 1310 / kWideKeys + 1;
constexpr char kCountScript[] = "return redis.call('incr', KEYS[1])";
constexpr char kUndeclaredScript[] =
    "local n = redis.call('incr', KEYS[1]) redis.pcall('get', ARGV[1]) return n";

std::string WideKey(size_t i) { return fmt::format("w{}", i); }

}  // namespace

void Client::UseKeyspace() {
  const uint64_t kind = random_.Uniform(reads_only_ ? 20 : 40);
  if (kind < 7) return SendAs({"dbsize", "*"}, {"dbsize"});
  if (kind < 14) return Send({"keys", "w*"});
  if (kind < 17) return ScanWide();
  if (kind < 20) return ReadWide();
  if (kind < 22) return WriteWide();
  if (kind < 23 && world_.scenario.flushes) return SendAs({"flushall", "*"}, {"flushall"});
  CountByScript();
}

// Each key is named several times, and only its last value may stay.
void Client::WriteWide() {
  const std::string value = Unique();
  std::vector<std::string> args{"mset"};
  for (size_t i = 0; i < kWideRounds * kWideKeys; ++i) {
    args.push_back(WideKey(i % kWideKeys));
    args.push_back(i / kWideKeys + 1 == kWideRounds ? value : value + std::string(kOverwritten));
  }
  SendAs({"wide-mset", "w*", value}, std::move(args));
}

void Client::ReadWide() {
  std::vector<std::string> args{"mget"};
  for (size_t i = 0; i < kWideKeys; ++i) args.push_back(WideKey(i));
  SendAs({"wide-mget", "w*"}, std::move(args));
}

// A whole iteration is one call of the log.
void Client::ScanWide() {
  Post({"scan", "w*"}, {},
       [this](const auto&, routing::ReplyDone done) { ScanOn("0", {}, std::move(done)); });
}

void Client::ScanOn(const std::string& cursor, std::vector<std::string> found,
                    routing::ReplyDone done) {
  auto on_page = [this, found = std::move(found),
                  done = std::move(done)](std::string bytes) mutable {
    const std::optional<resp::Reply> page = resp::ReadReply(bytes);
    if (!page.has_value() || page->elements.size() != 2) return done(std::move(bytes));
    for (const resp::Reply& key : page->elements[1].elements) found.emplace_back(key.text);
    std::string next(page->elements[0].text);
    if (next == "0") {
      std::string all = fmt::format("*{}\r\n", found.size());
      for (const std::string& key : found) all += fmt::format("${}\r\n{}\r\n", key.size(), key);
      return done(std::move(all));
    }
    proxy_.executor().Post([this, connection = connection_, next = std::move(next),
                            found = std::move(found), done = std::move(done)]() mutable {
      if (connection == connection_) ScanOn(next, std::move(found), std::move(done));
    });
  };
  Submit({"scan", cursor, "match", "w*", "count", "70"}, std::move(on_page));
}

void Client::LoadScript() {
  SendAs({"script-load", "*"}, {"script", "load", kCountScript},
         [this](const Call& loaded) { script_sha_ = loaded.results[0].value_or(""); });
}

// The log has these as INCRs. A stored script must be there wherever the counter has moved, and a
// script that meets a key of another group must leave no increment behind.
void Client::CountByScript() {
  const std::string key = AnyCounter();
  if (random_.OneIn(2)) {
    return SendAs({"incr", key}, {"eval", kUndeclaredScript, "1", key, AnyCounter()});
  }
  if (script_sha_.empty()) return LoadScript();
  SendAs({"incr", key}, {"evalsha", script_sha_, "1", key});
}

}  // namespace kdb::sim
