// For tests: Lua expressions with their results and steps. Steps belong to the apply level, so a
// case that changes needs a new level.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "pkg/base/apply_levels.h"
#include "pkg/script/interpreter.h"

namespace kdb::script {

class AbsentHost final : public Host {
 public:
  absl::Status Call(std::span<const std::string_view>, resp::Version, Meter&,
                    std::string*) override {
    return absl::UnimplementedError("this test has no commands");
  }
  bool Knows(std::span<const std::string_view>) const override { return false; }
  void Log(int, std::string_view) override {}
};

struct Evaluation {
  std::string result;  // the values joined by '|', or an error's message without its position
  int64_t steps = 0;
};

inline Evaluation Evaluate(std::string_view expressions, uint32_t apply_level = UINT32_MAX,
                           int64_t steps = 1'000'000) {
  const auto program =
      Compile("return table.concat({" + std::string(expressions) + "}, '|')", "@u");
  if (!program.ok()) return {.result = program.status().ToString()};
  Interpreter interpreter(Limits{.steps = steps});
  AbsentHost host;
  std::string reply;
  resp::ReplyWriter writer(resp::Version::kResp2, reply);
  const absl::Status status = interpreter.Run({.program = **program,
                                               .digest = "x",
                                               .keys = {},
                                               .arguments = {},
                                               .apply_level = apply_level},
                                              host, writer);
  if (!status.ok()) return {.result = status.ToString()};
  const bool failed = reply.starts_with('-');
  const size_t begin = failed ? reply.find(": ") + 2 : reply.find('\n') + 1;
  const size_t end = failed ? reply.rfind(" script: ") : reply.size() - 2;
  return {.result = reply.substr(begin, end - begin), .steps = interpreter.steps()};
}

struct Case {
  std::string_view expressions;
  std::string_view result;
  int64_t steps;
};

// The steps are those of `apply_level`. The newest level must have the same results.
inline void ExpectCases(std::initializer_list<Case> cases, uint32_t apply_level = kPriceLevel - 1) {
  for (const Case& expected : cases) {
    const Evaluation actual = Evaluate(expected.expressions, apply_level);
    EXPECT_EQ(actual.result, expected.result) << expected.expressions;
    EXPECT_EQ(actual.steps, expected.steps) << expected.expressions;
    EXPECT_EQ(Evaluate(expected.expressions).result, expected.result) << expected.expressions;
  }
}

}  // namespace kdb::script
