// Copies the libraries of functions between shard groups. The group that owns slot 0 makes every
// change, and a group keeps the newest copy that it has seen. So copies may come in any order.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/routing/router.h"
#include "pkg/shard/slot_table.h"

namespace kdb::proxy {

// Runs a command with the trait kChangesFunctions, and then gives the result to the owner of every
// slot. `done` gets the command's reply, or -UNKNOWN if the change is made but a group may lack it.
// Otherwise it is as Router::Submit.
void SubmitFunctionChange(routing::Router& router, const redis::Command& command,
                          const std::vector<std::string_view>& args, routing::ClientMode mode,
                          routing::ClientHandle& client, routing::ReplyDone done);

// Finishes a change whose proxy died, or that a group missed. It runs on the router's executor.
// Several proxies may do this at once.
class FunctionKeeper {
 public:
  // Between two comparisons of the groups.
  static constexpr std::chrono::seconds kPause{2};

  explicit FunctionKeeper(routing::Router& router) : router_(router) {}

  void SetCatalog(const shard::SlotTable& table);
  // Call it several times a second.
  void Turn(Clock::Duration now);
  // Sends no more, so that the router becomes idle.
  void Stop();

 private:
  void Compare();
  void Copy(std::string_view libraries);
  bool Serves(uint64_t gid) const;

  routing::Router& router_;
  routing::ClientHandle order_;
  std::vector<uint64_t> groups_;            // that own slots, and are not abandoned
  std::map<uint64_t, std::string> stamps_;  // of the groups that have answered in this round
  std::string newest_;                      // the greatest of them
  size_t unanswered_ = 0;
  bool stopped_ = false;
  Clock::Duration asked_at_{};
};

}  // namespace kdb::proxy
