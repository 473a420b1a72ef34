#include "pkg/testing/commands/drawn_scripts.h"

#include "absl/strings/str_cat.h"

namespace kdb::testing {
namespace {

// Blank lines separate the scripts.
// NOLINTBEGIN(bugprone-suspicious-missing-comma)
constexpr std::string_view kDrawnScripts[] = {
    "return redis.call(unpack(ARGV, 2))",

    "redis.setresp(3) return {redis.pcall(unpack(ARGV, 2)), math.random(1000)}",

    "local parts = {} "
    "for i = 1, math.random(40) do parts[i] = string.rep('x', math.random(4000)) end "
    "return {#table.concat(parts), redis.pcall(unpack(ARGV, 2))}",

    "local reply = redis.call(unpack(ARGV, 2)) redis.call('del', KEYS[1]) return reply",

    // These two store a reply. If replicas reply differently, their states then differ too.
    "local reply = redis.pcall(unpack(ARGV, 2)) "
    "redis.call('set', KEYS[1], redis.sha1hex(cmsgpack.pack(reply))) return reply",

    "redis.call('select', ARGV[1]) local reply = redis.pcall(unpack(ARGV, 2)) "
    "return redis.call('set', KEYS[1], redis.sha1hex(cjson.encode({reply})))",

    "local now = redis.call('time') "
    "local text = string.format('%s %s %.17g', now[1], now[2], math.random() * 1000 % 0.1) "
    "redis.call('set', KEYS[1], text, 'px', math.random(2000)) "
    "redis.call('publish', KEYS[1], text) return redis.call(unpack(ARGV, 2))",

    "local key = KEYS[1] .. 'fields' "
    "for i = 1, math.random(40) do "
    "redis.call('hset', key, i, string.rep('f', math.random(300))) "
    "redis.call('hpexpire', key, math.random(2000), 'fields', 1, i) end "
    "return redis.call(unpack(ARGV, 2))",

    "redis.call(unpack(ARGV, 2)) "
    "if math.random(2) == 1 then error('fails after its command') end return 1"};
// NOLINTEND(bugprone-suspicious-missing-comma)

}  // namespace

std::span<const std::string_view> DrawnScripts() { return kDrawnScripts; }

std::string DrawnLibrary(const std::string& name) {
  std::string code = "#!lua name=" + name + "\n";
  for (size_t i = 0; i < std::size(kDrawnScripts); ++i) {
    absl::StrAppend(&code, "redis.register_function{function_name='", name, i, "', flags={",
                    i < kReadingScripts ? "'no-writes'" : "", "}, callback=function(KEYS, ARGV) ",
                    std::string(kDrawnScripts[i]), " end}\n");
  }
  return code;
}

}  // namespace kdb::testing
