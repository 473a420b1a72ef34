#include "pkg/meta/watch_stream.h"

#include <utility>

#include "pkg/base/status.h"
#include "pkg/meta/recovery_rules.h"
#include "pkg/rpc/channel.h"

namespace kdb::meta {

grpc::ServerWriteReactor<metapb::WatchReply>* WatchStream::Start(
    StateHub& hub, CatalogFeed& feed, const metapb::WatchRequest& request) {
  std::shared_ptr<WatchStream> stream(new WatchStream(hub, feed, request));
  stream->self_ = stream;
  hub.Subscribe(stream);
  stream->OnChange();  // without a state the hub says nothing
  return stream.get();
}

// Who waits at a server that hears of nothing misses what others know.
absl::Status WatchStream::EndLocked(const StatePtr& latest) const {
  if (cancelled_) return absl::CancelledError("the watch was cancelled");
  KDB_RETURN_IF_ERROR(hub_.stopped());
  if (latest == nullptr) return absl::UnavailableError("this meta server is not bootstrapped");
  KDB_RETURN_IF_ERROR(CheckHasCatalog(*latest));
  return latest->catalog().version() > watcher_.version() ? absl::OkStatus() : hub_.behind();
}

WatchStream::Step WatchStream::NextLocked() {
  if (writing_ || finished_) return Step::kWait;
  const StatePtr latest = hub_.Latest();
  if (absl::Status end = EndLocked(latest); !end.ok()) {
    finished_ = true;
    end_ = rpc::ToGrpc(end);
    return Step::kFinish;
  }
  if (latest->catalog().version() <= watcher_.version()) return Step::kWait;
  reply_ = feed_.Next(latest->catalog(), watcher_);
  writing_ = true;
  return Step::kWrite;
}

// gRPC may call back from within StartWrite and Finish: neither is called under the mutex.
void WatchStream::Do(Step step) {
  if (step == Step::kWrite) StartWrite(reply_.get());
  if (step == Step::kFinish) Finish(end_);
}

void WatchStream::OnChange() {
  Step step;
  {
    MutexLock lock(mu_);
    step = NextLocked();
  }
  Do(step);
}

void WatchStream::OnWriteDone(bool ok) {
  Step step;
  {
    MutexLock lock(mu_);
    writing_ = false;
    reply_ = nullptr;
    cancelled_ = cancelled_ || !ok;
    step = NextLocked();
  }
  Do(step);
}

void WatchStream::OnCancel() {
  Step step;
  {
    MutexLock lock(mu_);
    cancelled_ = true;
    step = NextLocked();
  }
  Do(step);
}

void WatchStream::OnDone() {
  // May free the object.
  std::shared_ptr<WatchStream> self = std::move(self_);
}

}  // namespace kdb::meta
