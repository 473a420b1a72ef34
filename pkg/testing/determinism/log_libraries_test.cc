// The generated log's libraries. Their functions change the state of the top level, which a warm
// replica keeps between calls.
#include <fmt/format.h>

#include <iterator>

#include "pkg/resp/reply_reader.h"
#include "pkg/testing/determinism/log_generator_test.h"

namespace kdb::determinism {
namespace {

constexpr size_t kMemoryOfLibraries = 1 << 20;

constexpr std::string_view kLibraryWithState = R"(
local seen, words = {first = count}, ('a b c'):gmatch('%a')
local function change(key)
  count = count + 1
  seen[#seen + 1], seen.first = {key}, words()
  local state = table.concat({count, #seen, seen.first, tostring({}), collectgarbage('count'), os.clock()}, ' ')
  redis.call('set', key, state)
  return state
end
redis.register_function('kept_change', function(keys) return change(keys[1]) end)
redis.register_function('kept_collect', function(keys) change(keys[1]) collectgarbage() return change(keys[1]) end)
redis.register_function('kept_raise', function(keys) error(change(keys[1])) end)
redis.register_function('kept_spin', function(keys) while true do change(keys[1]) end end)
redis.register_function('kept_grow', function(keys) change(keys[1]) seen[2] = ('x'):rep(2e6) end)
)";
constexpr std::string_view kFunctionsWithState[] = {"kept_change", "kept_change", "kept_collect",
                                                    "kept_raise",  "kept_spin",   "kept_grow"};

}  // namespace

wire::Op LogGenerator::LoadLibrary() {
  const std::string code =
      fmt::format("#!lua name=kept\nlocal count = {}{}", random_.Uniform(3), kLibraryWithState);
  wire::Op op = OpOf({"function", "load", "replace", code}, 0);
  op.slots = {0};  // its owner changes libraries
  return op;
}

void LogGenerator::CallLibrary() {
  std::vector<wire::Op> ops;
  for (uint64_t count = 1 + random_.Uniform(4); count > 0; --count) {
    const size_t drawn = random_.Uniform(std::size(kFunctionsWithState));
    ops.push_back(OpOf(fmt::format("fcall {} 1 {{a}}state", kFunctionsWithState[drawn])));
  }
  ops.push_back(OpOf("fcall kept_change 1 {a}state"));
  const size_t op_memory = random_.OneIn(4) ? DrawOpMemory() : kMemoryOfLibraries;
  if (Send(std::move(ops), op_memory).results.back().reply.starts_with('$')) {
    coverage_.NoteLibraryState();
  }
}

void LogGenerator::AddLibraryCase() {
  const wire::Op change = OpOf("fcall kept_change 1 {a}state");
  if (Send({change}, kMemoryOfLibraries).results.at(0).reply.starts_with('-')) {
    Send({LoadLibrary()}, kMemoryOfLibraries);
  }
  CallLibrary();
  switch (random_.Uniform(4)) {
    case 0:
      Send({LoadLibrary(), change}, kMemoryOfLibraries);
      break;
    case 1:  // it runs out of steps, and is taken back with its library
      Send({Transaction({LoadLibrary(), change, OpOf("fcall kept_spin 1 {a}state")})},
           kMemoryOfLibraries);
      break;
    case 2: {
      const wire::BatchReply dumped = Send({OpOf("function dump")}, kMemoryOfLibraries);
      const std::optional<resp::Reply> dump = resp::ReadReply(dumped.results.at(0).reply);
      const std::string payload(dump ? dump->text : "");
      Send({OpOf("function delete kept"), change}, kMemoryOfLibraries);
      Send({OpOf({"function", "restore", payload, "replace"}, 0)}, kMemoryOfLibraries);
      break;
    }
    default:
      break;
  }
  CallLibrary();
}

}  // namespace kdb::determinism
