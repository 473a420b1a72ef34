// Lets an MGET or an EXISTS see several groups at one moment, without the log and without loans.
//
// It asks for the versions of all keys, as WATCH does. Then each group reads its keys, provided
// that they still have those versions. If all do, the values existed together between the two
// steps.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "pkg/routing/ops/live_ops.h"
#include "pkg/routing/ops/op_places.h"

namespace kdb::routing {

// Not thread-safe. A client's reads overlap, but begin their second steps in order, and so their
// moments are in order.
class ValidatedReads {
 public:
  // After this many, a read goes to a round.
  static constexpr uint8_t kMaxFailures = 2;

  // The references outlive it, and so does `room`, which may be null. `route` sends an inner op.
  ValidatedReads(LiveOps& live, OpPlaces& places, Wakeups& wakeups, ReplyRoom* room,
                 absl::AnyInvocable<void(OpPtr)> route)
      : live_(live), places_(places), wakeups_(wakeups), room_(room), route_(std::move(route)) {}

  // Takes an op in kValidating. In the end it answers the op, or gives it back to OpPlaces.
  void Start(OpPtr op);
  // Acts on the answers since the last call. The router calls it at each flush.
  void Advance();
  // Ends an op at its deadline. The error of an inner op is better than `timeout`.
  void Expire(ShardOp& op, Reply timeout);

  // Makes a group's answer to an op with `versions` the answer to its command.
  static Reply Unwrap(std::string_view reply);

 private:
  struct Read {
    explicit Read(OpPtr op) : op(std::move(op)) {}
    ~Read();
    Read(const Read&) = delete;
    Read& operator=(const Read&) = delete;

    OpPtr op;
    std::vector<uint64_t> versions;
    std::optional<Reply> reply;  // of the second step, or an error of the first
    ReplyRoom* room = nullptr;   // counts `reply_bytes` as queued
    int64_t reply_bytes = 0;
  };
  // Inner ops hold weak references.
  using Reads = std::deque<std::shared_ptr<Read>>;
  // The reads of one client, in the order in which they came.
  struct Line {
    Reads reads;
    size_t asking = 0;  // the first of them that has not begun its second step
  };

  void Send(const std::shared_ptr<Read>& read);
  void OnAnswer(Read& read, Reply reply);
  void AdvanceLine(Line& line);
  void Settle(Read& read, Line& line);
  void GiveBack(OpPtr op, Line& line);

  LiveOps& live_;
  OpPlaces& places_;
  Wakeups& wakeups_;
  ReplyRoom* const room_;
  absl::AnyInvocable<void(OpPtr)> route_;
  absl::flat_hash_map<const ClientState*, std::unique_ptr<Line>> lines_;
  std::vector<ClientRef> answered_;
};

}  // namespace kdb::routing
