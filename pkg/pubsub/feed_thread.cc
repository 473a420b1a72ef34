#include "pkg/pubsub/feed_thread.h"

#include <utility>

namespace kdb::pubsub {

FeedThread::FeedThread(std::string client, const Clock& clock, tls::Policy tls)
    : clock_(clock), loop_("pubsub", std::move(tls)), links_(loop_.dialer(), std::move(client)) {}

void FeedThread::Start(const FeedOptions& options, uint64_t seed,
                       std::vector<Receiver*> receivers) {
  loop_.RunAndWait([&] {
    feed_ =
        std::make_unique<Feed>(options, links_, loop_, clock_, Random(seed), std::move(receivers));
  });
}

void FeedThread::Stop() {
  loop_.RunAndWait([this] { feed_.reset(); });
  // The connections that this closed let go of the loop.
  loop_.RunAndWait([] {});
}

void FeedThread::Post(absl::AnyInvocable<void(Feed& feed)> task) {
  loop_.Post([this, task = std::move(task)]() mutable {
    if (feed_ != nullptr) task(*feed_);
  });
}

void FeedThread::SetCatalog(std::shared_ptr<const shard::SlotTable> table) {
  Post([this, table = std::move(table)](Feed& feed) {
    links_.SetCluster(table->catalog().cluster_id());
    feed.SetCatalog(*table);
  });
}

void FeedThread::Subscribe(const Ticket& ticket, Changes changes) {
  Post([ticket, changes = std::move(changes)](Feed& feed) { feed.Subscribe(ticket, changes); });
}

void FeedThread::Submit(const Ticket& ticket, uint64_t gid, pubsubpb::Request request) {
  Post([ticket, gid, request = std::move(request)](Feed& feed) mutable {
    feed.Submit(ticket, gid, std::move(request));
  });
}

}  // namespace kdb::pubsub
