// Runs a session's commands that change the libraries of functions.
#include <utility>

#include "pkg/proxy/function_copies.h"
#include "pkg/proxy/io_thread.h"

namespace kdb::proxy {

// The next command waits: it may call a new function in another group.
void Session::ChangeFunctions(const redis::Command& command, const resp::Args& args) {
  served_ = held_ = true;
  const uint64_t number = OpenReply(&command);
  NextReplyMode();
  SubmitFunctionChange(thread_.router(), command, args, mode(), order_,
                       [this, number](std::string reply) {
                         held_ = false;
                         Complete(number, std::move(reply));
                       });
}

}  // namespace kdb::proxy
