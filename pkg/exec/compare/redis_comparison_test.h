// For tests: sends the same commands to the executors and to a real server. Replies and key events
// must be the same. KDB_SEED and KDB_COMMANDS in the environment change a run.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/exec/compare/collection_generator_test.h"
#include "pkg/exec/outbox.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/resp/reference_redis_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {

// The number in this variable of the environment.
uint64_t SettingOfRun(const char* name, uint64_t otherwise);

class RedisComparison : public resp::ReferenceTest {
 protected:
  using Args = std::vector<std::string>;

  explicit RedisComparison(std::string release = "redis-7.4");

  void OnConnected() override;

  // Runs the command on both, and compares.
  virtual void Compare(const Args& args);
  // Turns a reply into the text that is compared. A family leaves out what may differ.
  virtual std::string Canonical(const Args& args, const resp::Reply& reply);
  // `sorted`: the order of elements is open. `blank`: so are the elements.
  static std::string Describe(const resp::Reply& reply, bool sorted = false, bool blank = false);

  // Compares three runs of generated commands, with small and large pages, in RESP2 and RESP3.
  // With `spoils`, some commands get wrong arguments.
  void PlayAll(Forms forms, uint64_t commands, bool spoils = true);
  // Compares the command's COMMAND INFO.
  void CompareRow(std::string_view name);

  std::string Theirs(const Args& args);
  Args TheirEvents();
  Args OurEvents();

  std::optional<resp::ReferenceConnection> events_;
  Outbox outbox_;
  TestShard shard_{storage::NewMemoryEngine()};

 private:
  void Play(CollectionGenerator generator, uint64_t commands, size_t page_bytes);
};

}  // namespace kdb::exec
