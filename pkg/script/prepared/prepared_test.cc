#include "pkg/script/prepared/prepared.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "pkg/script/cases_test.h"

namespace kdb::script {
namespace {

constexpr std::string_view kStatefulLibrary = R"(
local count, list, fields = 0, {1, 2, 3}, {a = 'x', inner = {n = 1}}
local words = ('one two three'):gmatch('%a+')
local function add(n) count = count + n return count end
local function spoil()
  add(1) words()
  list[2] = {'new' .. count} fields.a = nil fields.inner.n = 'n' .. count
  for i = 1, 100 do list[#list + 1] = i fields['k' .. i] = {i} end
  setmetatable(fields, {__index = function() return 'other' end})
end
local function show()
  local keys = {}
  for k in pairs(fields) do keys[#keys + 1] = k end
  return table.concat({count, #list, type(list[2]), tostring(fields.none), fields.inner.n, words(),
                       table.concat(keys, ','):sub(1, 7)}, ' ')
end
local register = redis.register_function
register('show', show)
register('inside', function() return {tostring({}), collectgarbage('count') * 1024, tostring(list)} end)
register('spoil', function() spoil() return show() end)
register('sort', function() table.sort(list, function(a, b) return a > b end) return list end)
register('raw', function() rawset(list, 1, 7) table.insert(list, 1, 8) return table.remove(list) end)
register('collect', function()
  spoil() count = {('long'):rep(20)}
  for i = 1, 3 do collectgarbage() for j = 1, 300 do local _ = {'junk' .. j} end end
  return {list[2][1], fields.k100[1], fields.inner.n, #count[1], fields.none}
end)
register('yield', function() coroutine.wrap(function() spoil() coroutine.yield() end)() return count end)
register('raise', function() spoil() error('midway') end)
register('host', function() spoil() redis.call('ping') end)
register('spin', function() spoil() while true do end end)
register('grow', function() spoil() list[1] = ('x'):rep(2e6) end)
)";
constexpr const char* kStatefulFunctions[] = {"show",  "inside", "spoil", "sort", "raw", "collect",
                                              "yield", "raise",  "host",  "spin", "grow"};

class PreparedTest : public ::testing::Test {
 protected:
  void Load(std::string_view source) {
    program_ = Compile(source, "@f").value();
    warm_ = nullptr;
  }
  // Returns the reply, and keeps the steps.
  std::string Call(std::string_view function, std::unique_ptr<Prepared>* prepared) {
    AbsentHost host;
    std::string reply;
    resp::ReplyWriter writer(resp::Version::kResp2, reply);
    const absl::Status status = interpreter_.Run({.program = *program_,
                                                  .digest = "x",
                                                  .keys = {},
                                                  .arguments = {},
                                                  .steps_used = steps_used_,
                                                  .function = function,
                                                  .prepared = prepared,
                                                  .preparation_is_paid = paid_},
                                                 host, writer);
    return status.ok() ? reply : status.ToString();
  }
  std::string ExpectWarmLikeCold(std::string_view function) {
    std::unique_ptr<Prepared> cold;
    std::string reply = Call(function, &cold);
    const int64_t steps = interpreter_.steps();
    const bool stopped = interpreter_.stopped();
    EXPECT_EQ(Call(function, &warm_), reply) << function;
    EXPECT_EQ(interpreter_.steps(), steps) << function;
    EXPECT_EQ(interpreter_.stopped(), stopped) << function;
    return reply;
  }

  static constexpr int64_t kSteps = 400'000;
  Interpreter interpreter_{Limits{.steps = kSteps, .memory_bytes = 1 << 20}};
  std::shared_ptr<const Program> program_;
  std::unique_ptr<Prepared> warm_;
  int64_t steps_used_ = 0;
  bool paid_ = false;
};

TEST_F(PreparedTest, NoCallSeesWhatAnEarlierOneChanged) {
  Load(kStatefulLibrary);
  for (const char* first : kStatefulFunctions) {
    for (const char* second : kStatefulFunctions) {
      Call(first, &warm_);
      ExpectWarmLikeCold(second);
    }
  }
  EXPECT_THAT(Call("show", &warm_), ::testing::HasSubstr("0 3 number nil 1 one "));
  EXPECT_THAT(Call("spin", &warm_), ::testing::HasSubstr("400000 steps"));
  EXPECT_THAT(Call("grow", &warm_), ::testing::HasSubstr("1 MiB of memory"));
}

TEST_F(PreparedTest, ACallRepliesAsIfItRanTheTopLevelItself) {
  Load(kStatefulLibrary);
  for (const std::string_view function : kStatefulFunctions) {
    if (function == "inside") continue;  // it shows memory and the numbers of objects
    EXPECT_EQ(Call(function, &warm_), Call(function, nullptr)) << function;
  }
}

TEST_F(PreparedTest, TheCollectorKeepsWhatOnlyTheLibraryHolds) {
  Load(kStatefulLibrary);
  EXPECT_EQ(Call("collect", &warm_),
            "*5\r\n$4\r\nnew1\r\n:100\r\n$2\r\nn1\r\n:80\r\n$5\r\nother\r\n");
}

TEST_F(PreparedTest, WarmAndColdAgreeWhereverTheStepsRunOut) {
  Load(kStatefulLibrary);
  Call("sort", &warm_);
  const int64_t needed = interpreter_.steps(), preparing = warm_->steps();
  for (int64_t left = -1; left < needed; left += left < preparing - 20 ? 97 : 1) {
    steps_used_ = kSteps - left;
    EXPECT_THAT(ExpectWarmLikeCold("sort"), ::testing::HasSubstr("400000 steps")) << left;
  }
  steps_used_ = kSteps - needed;
  EXPECT_EQ(ExpectWarmLikeCold("sort"), "*3\r\n:3\r\n:2\r\n:1\r\n");
}

TEST_F(PreparedTest, ATopLevelThatFailsIsNotKept) {
  Load("global = 1");
  EXPECT_THAT(Call("f", &warm_), ::testing::HasSubstr("readonly table"));
  EXPECT_EQ(warm_, nullptr);
  Load("local s = ('x'):rep(2e6) redis.register_function('f', function() end)");
  EXPECT_THAT(Call("f", &warm_), ::testing::HasSubstr("1 MiB of memory"));
  EXPECT_EQ(warm_, nullptr);
}

TEST_F(PreparedTest, TheLibrarysMemoryCountsInEachCall) {
  Load(
      "local s = ('x'):rep(6e5) "
      "redis.register_function('f', function() return #(s .. 'y') end)");
  for (int i = 0; i < 2; ++i) {
    EXPECT_THAT(ExpectWarmLikeCold("f"), ::testing::HasSubstr("1 MiB of memory"));
  }
}

TEST(PreparedMemoryTest, FreeBlocksThatTheTopLevelLeavesCount) {
  const auto program = Compile(
                           "local t for i = 1, 3e5 do t = {t} end t = nil "
                           "redis.register_function('f', function() return #('x'):rep(2e7) end)",
                           "@f")
                           .value();
  AbsentHost host;
  std::string reply;
  resp::ReplyWriter writer(resp::Version::kResp2, reply);
  std::unique_ptr<Prepared> prepared;
  const Invocation invocation{.program = *program,
                              .digest = "x",
                              .keys = {},
                              .arguments = {},
                              .function = "f",
                              .prepared = &prepared};
  ASSERT_EQ(Interpreter(Limits{.memory_bytes = 32 << 20}).Run(invocation, host, writer),
            absl::OkStatus());
  EXPECT_NE(prepared, nullptr);
  EXPECT_THAT(reply, ::testing::HasSubstr("32 MiB of memory"));
}

TEST_F(PreparedTest, APaidCallCostsTheSameInALargeLibrary) {
  paid_ = true;
  std::string library = "redis.register_function('f', function() return 1 end) ";
  Load(library);
  EXPECT_EQ(ExpectWarmLikeCold("f"), ":1\r\n");
  const int64_t small = interpreter_.steps();
  for (int i = 0; i < 200; ++i) {
    library += fmt::format("redis.register_function('f{0}', function() return {0} end) ", i);
  }
  Load(library +
       "local t = {} for i = 1, 5000 do t[i] = i end "
       "redis.register_function('g', function() return t end)");
  EXPECT_EQ(ExpectWarmLikeCold("f"), ":1\r\n");
  EXPECT_LE(interpreter_.steps(), small + 2) << "only the look-ups of names may differ";
}

TEST_F(PreparedTest, AScriptStartsAfreshToo) {
  Load("local t = {n = 0} local function f() t.n = t.n + #'abc' return t.n end f() return f()");
  for (int i = 0; i < 2; ++i) EXPECT_EQ(ExpectWarmLikeCold(""), ":6\r\n");
}

}  // namespace
}  // namespace kdb::script
