// A fixture for tests that list commands with their encoded replies.
#pragma once

#include <gtest/gtest.h>

#include <initializer_list>

#include "pkg/exec/test_shard_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {

class TranscriptTest : public ::testing::Test {
 protected:
  struct Line {
    const char* command;
    const char* reply;
  };

  static constexpr char kOk[] = "+OK\r\n";
  static constexpr char kNull[] = "$-1\r\n";

  void Play(std::initializer_list<Line> lines) {
    for (const Line& line : lines) EXPECT_EQ(shard_(line.command), line.reply) << line.command;
    shard_.CheckInvariants();
  }

  TestShard shard_{storage::NewMemoryEngine()};
};

}  // namespace kdb::exec
