// For the random test: a client that creates, renames, expires and deletes large values. Its keys
// share their slots with those of other clients, so the slots change beside locked keys.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/executor.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/routing/router.h"
#include "pkg/testing/sim/order/history.h"

namespace kdb::rounds::random_test {

// Each value repeats one number, so a page or a chunk of another value shows. Not thread-safe.
class Hauler {
 public:
  // With these limits, each of its values has pages or chunks, and a deletion leaves garbage.
  static constexpr exec::Limits kLimits{
      .max_head_value_bytes = 200, .chunk_bytes = 64, .page_bytes = 96};

  struct Parts {
    routing::Router& router;
    Executor& executor;
    order::History& history;  // gets the violations
    std::function<bool(std::string_view error)> is_excused;
    std::function<bool()> stopped;
  };

  Hauler(Parts parts, size_t id, Random random)
      : parts_(std::move(parts)), id_(id), random_(random) {}

  // Sends one transaction after the other, until `stopped` is true.
  void KeepSending();
  int whole_values() const { return whole_values_; }

 private:
  using Commands = std::vector<order::Words>;

  std::string DrawKey(std::string_view stem);
  void AddCommands(Commands& commands);
  void Check(const resp::Reply& reply);
  void CheckValue(std::string_view value);

  const Parts parts_;
  const size_t id_;
  Random random_;
  routing::ClientHandle client_;
  int whole_values_ = 0;  // that it has read
};

}  // namespace kdb::rounds::random_test
