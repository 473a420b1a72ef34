#include "pkg/testing/sim/order/workload.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/redis/scan_cursor.h"

namespace kdb::order {
namespace {

constexpr size_t kCallsBeforeStraying = 250;
constexpr char kWholePage[] = "100000";

// A comment comes first in most scripts, because a history shows only their beginning.
constexpr char kLoop[] =
    "local r = {} for i = 1, #ARGV, 2 do local key, entry = ARGV[i], ARGV[i + 1] "
    "r[#r + 1] = entry == '' and redis.call('strlen', key) or ";
constexpr char kLoopPush[] = "key:find('list') and redis.call('rpush', key, entry) or ";
constexpr char kLoopEnd[] = "redis.call('append', key, entry) end return r";
constexpr char kProvenSeldomWrites[] =
    "--proven, seldom writes\nif ARGV[1] then return {redis.call('append', KEYS[1], ARGV[1])} end "
    "return {redis.call('strlen', KEYS[1])}";
constexpr char kAnyCommand[] = "--any command\nreturn {redis.call(unpack(ARGV))}";
constexpr char kKeysScript[] = "--keys\nlocal names = redis.call('keys', ARGV[1]) ";
constexpr char kScanScript[] =
    "--scan\nlocal names, seen, at = {}, {}, '0' repeat "
    "local page = redis.call('scan', at, 'match', ARGV[1], 'count', 200) at = page[1] "
    "for _, key in ipairs(page[2]) do "
    "if not seen[key] then seen[key] = true names[#names + 1] = key end end until at == '0' ";
constexpr char kWalkEnd[] =
    "return {names, ARGV[2] and redis.call('append', KEYS[1], ARGV[2]) or "
    "redis.call('strlen', KEYS[1])}";

// Takes the deletes of docs/guarantees.md in turn. Each succeeds on a key that does not exist.
Words NthDelete(size_t nth, const std::string& key) {
  const Words commands[] = {{"del", key},
                            {"unlink", key},
                            {"getdel", key},
                            {"delex", key, "ifeq", "v"},
                            {"delifeq", key, "v"},
                            {"hdel", key, "f"},
                            {"hgetdel", key, "fields", "1", "f"},
                            {"srem", key, "m"},
                            {"zrem", key, "m"},
                            {"lrem", key, "1", "e"},
                            {"xack", key, "g", "1-0"},
                            {"xackdel", key, "g", "ids", "1", "1-0"},
                            {"xdel", key, "1-0"},
                            {"xdelex", key, "ids", "1", "1-0"}};
  return commands[nth % std::size(commands)];
}

// Derives the call's traits from its accesses.
Call MakeCall(std::vector<Words> commands, std::vector<Access> accesses, bool listed) {
  Call call{.commands = std::move(commands), .accesses = std::move(accesses), .listed = listed};
  for (const Access& access : call.accesses) {
    const bool pushes = access.kind == Access::kAppend && IsList(access.object);
    call.pushes |= pushes;
    call.is_data |= access.writes() && (listed || !pushes);
    call.walks |= access.kind == Access::kNames || access.kind == Access::kPage;
    call.deletes |= access.kind == Access::kRemove || access.kind == Access::kRelease;
    if (access.on_log() || access.kind == Access::kRelease)
      call.places.set(access.object % kPlaces);
    if (!access.on_family() || access.kind == Access::kPlainPage) continue;
    for (size_t i = 0; i < kFamilyKeys; ++i) call.places.set(Keys::PlaceOf(access.object, i));
    call.multi_key = !listed;
  }
  call.plain_read = !listed && !call.pushes && !call.is_data;
  return call;
}

}  // namespace

Workload::Workload(const History& history, WorkloadOptions options, Random random)
    : history_(history),
      keys_(history.keys()),
      options_(options),
      random_(random),
      index_place_(AnyPlace()) {
  using W = Workload;
  for (const Draw draw : {&W::Read, &W::Write, &W::Push}) mix_.insert(mix_.end(), 6, draw);
  for (const Draw draw : {&W::ReadStrings, &W::ReadFamily, &W::WriteFamily, &W::AnyTransaction,
                          &W::ProvenScript, &W::StrayScript, &W::SeldomWritingScript}) {
    mix_.insert(mix_.end(), 2 * random_.Uniform(4), draw);
  }
  for (const Draw draw : {&W::Upkeep, &W::Scan, &W::ForAllGroups, &W::Sort, &W::Walk}) {
    mix_.insert(mix_.end(), random_.Uniform(3), draw);
  }
}

Call Workload::Any(size_t own_family) {
  own_family_ = own_family;
  return (this->*mix_[random_.Uniform(mix_.size())])();
}

Call Workload::Data(size_t own_family) {
  own_family_ = own_family;
  return random_.OneIn(6) ? WriteFamily() : Write();
}

Words Workload::CommandFor(const Access& access) const {
  const size_t object = access.object;
  if (access.on_log()) {
    const bool list = IsList(object);
    const std::string key = keys_.Log(object);
    if (access.writes()) return {list ? "rpush" : "append", key, keys_.Entry(object, next())};
    if (access.kind == Access::kLength) return {list ? "llen" : "strlen", key};
    return list ? Words{"lrange", key, "0", "-1"} : Words{"get", key};
  }
  if (access.kind == Access::kRelease) {
    return NthDelete(next(), keys_.At(object, "lock"));
  }
  if (access.kind == Access::kNames) return {"keys", Keys::FamilyPattern(object)};
  if (access.kind == Access::kPage || access.kind == Access::kPlainPage) {
    return {"scan", "0", "match", Keys::FamilyPattern(object), "count", kWholePage};
  }
  Words words{access.kind == Access::kValues ? "mget" : "exists"};
  if (access.kind == Access::kSet) words = {"mset"};
  if (access.kind == Access::kRemove) words = {next() % 2 == 0 ? "del" : "unlink"};
  for (std::string& key : keys_.Family(object)) {
    words.push_back(std::move(key));
    if (access.kind == Access::kSet) words.push_back(Token(next()));
  }
  return words;
}

Call Workload::Plain(Access::Kind kind, size_t object) const {
  const Access access{kind, object};
  return MakeCall({CommandFor(access)}, {access}, /*listed=*/false);
}

Call Workload::Transaction(std::vector<Access> accesses) const {
  std::vector<Words> commands;
  for (const Access& access : accesses) commands.push_back(CommandFor(access));
  return MakeCall(std::move(commands), std::move(accesses), /*listed=*/true);
}

Call Workload::Proven(std::vector<Access> accesses) const {
  Words words{"eval", "--proven\nreturn {", std::to_string(accesses.size())};
  Words entries;
  for (size_t i = 0; i < accesses.size(); ++i) {
    const Words command = CommandFor(accesses[i]);
    words.push_back(command[1]);
    words[1] += fmt::format("redis.call('{}', KEYS[{}]", command[0], i + 1);
    if (accesses[i].writes()) entries.push_back(command[2]);
    words[1] += accesses[i].writes() ? fmt::format(", ARGV[{}]),", entries.size()) : "),";
  }
  words[1] += "}";
  words.insert(words.end(), entries.begin(), entries.end());
  return MakeCall({std::move(words)}, std::move(accesses), /*listed=*/true);
}

Call Workload::Unproven(const std::string& label, std::vector<Access> accesses,
                        uint8_t database) const {
  Call call = MakeCall({}, std::move(accesses), /*listed=*/true);
  call.database = database;
  const std::string text =
      fmt::format("--{}\n{}{}{}{}", label, database == 0 ? "" : "redis.call('select', 0) ", kLoop,
                  call.pushes ? kLoopPush : "", kLoopEnd);
  Words& words = call.commands.emplace_back(Words{"eval", text, database == 0 ? "1" : "0"});
  if (database == 0) words.push_back(keys_.Log(call.accesses[0].object));
  for (const Access& access : call.accesses) {
    words.push_back(keys_.Log(access.object));
    words.push_back(access.writes() ? keys_.Entry(access.object, next()) : "");
  }
  return call;
}

std::vector<Access> Workload::TwoAccesses() {
  auto kind = [this] { return random_.OneIn(2) ? Access::kAppend : Access::kLength; };
  const size_t place = AnyPlace();
  return {{kind(), place}, {kind(), OtherPlace(place)}};
}

size_t Workload::AnyFamily() {
  if (random_.OneIn(3)) return kSharedFamily;
  return random_.OneIn(2) ? own_family_ : random_.Uniform(families_);
}

Call Workload::Read() {
  const size_t log = random_.Uniform(random_.OneIn(2) ? kPlaces : kLogs);
  return Plain(random_.OneIn(2) ? Access::kLength : Access::kContent, log);
}

Call Workload::Write() { return Plain(Access::kAppend, AnyPlace()); }

Call Workload::Push() {
  const size_t place = AnyPlace();
  const Access push{Access::kAppend, kPlaces + place};
  const Access other{Access::kAppend, random_.OneIn(2) ? place : AnyPlace()};
  const uint64_t kind = random_.Uniform(12);
  if (kind == 0) return Transaction({other, push});
  if (kind == 1) return Proven({push});
  if (kind == 2) return Unproven("pushes", {other, push});
  Call call = Plain(push.kind, push.object);
  Words& words = call.commands[0];
  if (kind == 3) {
    words.insert(words.begin(), {"eval", kAnyCommand, "1", keys_.Log(push.object)});
    return MakeCall({words}, {push}, /*listed=*/true);
  }
  if (kind == 4) words = {"zadd", keys_.At(place, "zset"), "0", Token(next())};
  if (kind == 5) words = {"xadd", keys_.At(place, "stream"), "*", "f", Token(next())};
  if (kind <= 5) call.accesses.clear();
  return call;
}

Call Workload::Delete(size_t place) {
  const std::vector<Access> both{{Access::kAppend, place}, {Access::kRelease, place}};
  const uint64_t kind = random_.Uniform(6);
  if (kind == 0) return Transaction(both);
  if (kind > 1) return Plain(Access::kRelease, place);
  const Words release = CommandFor(both[1]);
  std::string text = fmt::format(
      "--proven, {0}\nreturn {{redis.call('append', KEYS[1], ARGV[1]), redis.call('{0}', KEYS[2]",
      release[0]);
  for (size_t i = 2; i < release.size(); ++i) text += fmt::format(", '{}'", release[i]);
  return MakeCall(
      {{"eval", text + ")}", "2", keys_.Log(place), release[1], keys_.Entry(place, next())}}, both,
      /*listed=*/true);
}

// These change nothing. A push may pass them, but not the data before them.
Call Workload::Upkeep() {
  const size_t place = AnyPlace();
  const Words commands[] = {{"ltrim", keys_.Log(kPlaces + place), "0", "-1"},
                            {"zremrangebyscore", keys_.At(place, "zset"), "1", "2"},
                            {"xtrim", keys_.At(place, "stream"), "maxlen", "1000000"},
                            {"expire", keys_.Log(place), "1000000", "xx"}};
  return {.commands = {commands[random_.Uniform(std::size(commands))]}, .places = 1U << place};
}

Call Workload::ReadStrings() {
  const size_t first = AnyPlace();
  const size_t second = OtherPlace(first);
  Call call = MakeCall({{"mget", keys_.Log(first), keys_.Log(second)}},
                       {{Access::kContent, first}, {Access::kContent, second}}, /*listed=*/true);
  call.multi_key = call.plain_read = true;
  return call;
}

Call Workload::ReadFamily() {
  const size_t family = AnyFamily();
  if (random_.OneIn(5)) return Transaction({{Access::kValues, family}, {Access::kCount, family}});
  return Plain(random_.OneIn(3) ? Access::kCount : Access::kValues, family);
}

Call Workload::WriteFamily() {
  const size_t family = random_.OneIn(3) ? kSharedFamily : own_family_;
  return Plain(random_.OneIn(3) ? Access::kRemove : Access::kSet, family);
}

Call Workload::Scan() {
  Call call = Plain(Access::kPlainPage, own_family_);
  const uint64_t slot = Keys::SlotOf(Keys::PlaceOf(own_family_, 0)) - random_.Uniform(3);
  call.commands[0][1] = std::to_string(slot << redis::kCursorSlotShift);
  return call;
}

Call Workload::ForAllGroups() {
  if (random_.OneIn(3)) return {.commands = {{"script", "load", kAnyCommand}}};
  return MakeCall({Words{"keys", Keys::StringPattern()}}, {{Access::kAllStrings}},
                  /*listed=*/false);
}

Call Workload::Prepare() const {
  Words words{"sadd", keys_.At(index_place_, "index")};
  for (size_t log = 0; !IsList(log); ++log) words.push_back(keys_.Log(log));
  return {.commands = {std::move(words)}};
}

// The names of the strings sort by place.
Call Workload::Sort() {
  if (!prepared_) return Read();
  const size_t first = random_.Uniform(kPlaces - 1);
  return MakeCall({{random_.OneIn(2) ? "sort" : "sort_ro", keys_.At(index_place_, "index"), "alpha",
                    "limit", std::to_string(first), "2", "get", "*"}},
                  {{Access::kContent, first}, {Access::kContent, first + 1}}, /*listed=*/true);
}

Call Workload::AnyTransaction() { return Transaction(TwoAccesses()); }

Call Workload::ProvenScript() {
  std::vector<Access> accesses = TwoAccesses();
  if (random_.OneIn(2)) accesses.pop_back();
  Call call = Proven(std::move(accesses));
  if (!call.is_data && random_.OneIn(2)) call.commands[0][0] = "eval_ro";
  return call;
}

Call Workload::StrayScript() {
  const uint64_t kind = random_.Uniform(5);
  if (kind == 0) return UsualScript(AnyPlace(), /*proven=*/false);
  if (kind == 1) {
    const auto database = static_cast<uint8_t>(1 + random_.Uniform(13));
    return Unproven(fmt::format("from database {}", database), TwoAccesses(), database);
  }
  Call call = Unproven(kind == 2 ? "strays" : fmt::format("new {}", next()), TwoAccesses());
  if (!call.is_data && random_.OneIn(2)) call.commands[0][0] = "eval_ro";
  return call;
}

Call Workload::UsualScript(size_t place, bool proven) {
  std::vector<Access> accesses{{Access::kAppend, place}};
  if (proven) return Proven(std::move(accesses));
  if (++usual_calls_ > kCallsBeforeStraying && random_.OneIn(10)) {
    accesses.push_back({Access::kAppend, OtherPlace(place)});
  }
  return Unproven("usual", std::move(accesses));
}

// Proxies try these as reads.
Call Workload::SeldomWritingScript() {
  const Access access{random_.OneIn(10) ? Access::kAppend : Access::kLength, AnyPlace()};
  if (random_.OneIn(2)) {
    Call call = Proven({access});
    call.commands[0][1] = kProvenSeldomWrites;
    return call;
  }
  if (!random_.OneIn(8)) return Unproven("seldom writes", {access});
  return Unproven("seldom writes", {{Access::kLength, OtherPlace(access.object)}, access});
}

Call Workload::Walk() {
  if (!options_.walks) return Read();
  const size_t family = AnyFamily();
  const Access other = TwoAccesses()[0];
  const bool scans = random_.OneIn(2);
  if (random_.OneIn(2))
    return Transaction({{scans ? Access::kPage : Access::kNames, family}, other});
  Words words{"eval", std::string(scans ? kScanScript : kKeysScript) + kWalkEnd, "1",
              keys_.Log(other.object), Keys::FamilyPattern(family)};
  if (other.writes()) words.push_back(keys_.Entry(other.object, next()));
  return MakeCall({std::move(words)}, {{Access::kNames, family}, other}, /*listed=*/true);
}

}  // namespace kdb::order
