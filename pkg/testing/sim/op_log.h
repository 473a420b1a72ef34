// What the clients of a simulation asked and were told.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/resp/reply_reader.h"
#include "pkg/testing/history.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

enum class Outcome {
  kOpen,     // not answered, or -UNKNOWN: it may have happened, or still may
  kDone,     // answered
  kNothing,  // -TIMEOUT, or a refusal: it never happened
};

struct Call {
  std::string client;
  std::vector<std::string> args;  // "set", key, value
  int64_t call = 0;
  int64_t ret = testing::Operation::kOpen;
  Outcome outcome = Outcome::kOpen;
  bool answered = false;
  bool refused = false;    // kNothing, and rightly so: its script met a key of another group
  bool by_script = false;  // a script runs the command
  // kDone: one per key; nullopt: nil.
  std::vector<std::optional<std::string>> results{};
};

// Not thread-safe.
class OpLog {
 public:
  // `world` outlives it.
  explicit OpLog(World& world) : world_(world) {}

  // Returns the number to Answer it by.
  size_t Begin(std::string client, std::vector<std::string> args);
  void NoteScript(size_t number) { calls_[number].by_script = true; }
  // A second answer, an error that World::troubles do not excuse, or a -TIMEOUT long before the
  // deadline is a problem of the world.
  Outcome Answer(size_t number, std::string_view reply);

  const std::vector<Call>& calls() const { return calls_; }
  // How many of them are kDone.
  size_t done() const { return done_; }

 private:
  void Decode(Call& call, const resp::Reply& reply);
  void DecodeError(Call& call, std::string_view error);
  void CheckDeadline(const Call& call) const;

  World& world_;
  std::vector<Call> calls_;
  size_t done_ = 0;
};

}  // namespace kdb::sim
