#include "pkg/routing/client_handle.h"

#include <utility>

#include "pkg/routing/client_state.h"

namespace kdb::routing {

ClientRef::ClientRef(ClientState* state) : state_(state) {
  if (state_ != nullptr) ++state_->references;
}

ClientRef::~ClientRef() {
  if (state_ != nullptr && --state_->references == 0) delete state_;
}

ClientHandle::ClientHandle(Clock::Duration deadline) : state_(new ClientState) {
  state_->deadline = deadline;
}

void ClientHandle::Abandon() {
  if (state_.get() != nullptr) state_->gone = true;
  state_ = ClientRef();
}

void ClientHandle::Withdraw() { state()->withdrawn = true; }

void ClientHandle::ReportScriptKeys(ScriptKeysListener listener) {
  state()->script_keys = std::move(listener);
}

bool ClientHandle::idle() const { return state_.get() == nullptr || state_->references == 1; }

const ClientRef& ClientHandle::state() {
  if (state_.get() == nullptr) state_ = ClientRef(new ClientState);
  return state_;
}

}  // namespace kdb::routing
