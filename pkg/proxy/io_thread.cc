#include "pkg/proxy/io_thread.h"

#include <fmt/format.h>
#include <pthread.h>

#include <algorithm>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <ctime>
#include <utility>

#include "pkg/net/address.h"
#include "pkg/proxy/demotion.h"
#include "pkg/rounds/coordinator.h"

namespace kdb::proxy {
namespace {

constexpr size_t kScratchBytes = 64 << 10;
constexpr auto kTickInterval = std::chrono::milliseconds(250);
constexpr auto kPauseCheck = std::chrono::milliseconds(10);
constexpr auto kHoldInterval = std::chrono::seconds(1);
// Connections to members that wait for their use, of all threads: fewer than kProxyDescriptors.
constexpr size_t kMaxHeldLinks = 384;

routing::RouterOptions WithPushListener(routing::RouterOptions options,
                                        std::function<void(const routing::ShardOp&)> listener) {
  options.on_push = std::move(listener);
  return options;
}

}  // namespace

IoThread::IoThread(const IoThreadOptions& options, IoShared& shared, uint64_t seed)
    : options_(options),
      shared_(shared),
      io_(1),
      executor_(io_),
      dialer_(io_, shared.context.clock, options.tls),
      links_(dialer_, fmt::format("{}/{}", options.proxy_name, options.index),
             kMaxHeldLinks / static_cast<size_t>(options.threads), &shared.arriving,
             options.router.max_reply_bytes),
      stats_(shared.metrics),
      scratch_(kScratchBytes),
      router_(std::make_unique<routing::Router>(
          WithPushListener(options.router,
                           [this](const routing::ShardOp& op) {
                             shared_.threads.front()->waiters().Follow(
                                 op, {shards_, blocking::TransactionsOf(*router_)});
                           }),
          links_, executor_, shared.context.clock, Random(seed), shared.registry)),
      coordinator_(std::make_unique<rounds::Coordinator>(*router_, executor_, shared.context.clock,
                                                         Random(~seed), shared.registry)),
      shard_probe_(*router_, shared.shards, /*asks=*/options.index == 0),
      shards_(*router_),
      subscribers_(static_cast<size_t>(options.index), shared.pubsub, executor_,
                   shared.subscribers),
      // The uplink knows the trackers after the subscribers of all threads and the waiters.
      tracker_({shared.pubsub, static_cast<size_t>(options.threads + 1 + options.index), executor_,
                shared.info.tracking},
               kMaxTrackedItems / static_cast<size_t>(options.threads), {seed, ~seed}),
      monitors_(shared.monitors, executor_),
      work_(io_.get_executor()) {
  router_->lines().SetHangUpCheck([this] { CheckHangUps(); });
  router_->SetFence([this](uint64_t gid, Task then) { subscribers_.Fence(gid, std::move(then)); });
  if (options.index != 0) return;
  keepers_.emplace(*router_);
  // The uplink knows them as one more receiver, after those of all threads.
  waiters_ = std::make_unique<blocking::Waiters>(blocking::Waiters::Parts{
      shards_, shared.pubsub, static_cast<size_t>(options.threads), seed, executor_, clock(),
      shared.registry, blocking::TransactionsOf(*router_), shared.logger});
}

IoThread::~IoThread() { Stop(); }

void IoThread::Stop() {
  if (stopped_.exchange(true)) return;
  io_.stop();
  if (thread_.joinable()) thread_.join();
  // This thread is the only one left. Tasks that were posted still find the router.
  draining_ = false;
  if (waiters_ != nullptr) waiters_->Stop();
  gate_.CloseAll(Protocol::kResp);
  gate_.CloseAll(Protocol::kHttp2);
  while (!connections_.empty()) connections_.begin()->second->Close(CloseReason::kDrain);
  io_.restart();
  io_.poll();
  dirty_.clear();
  coordinator_.reset();
  router_.reset();
  // Links that were given up are destroyed by tasks.
  io_.restart();
  io_.poll();
  stats_.Publish();
}

void IoThread::Start() {
  thread_ = std::thread([this] { Run(); });
}

void IoThread::Run() {
  pthread_setname_np(pthread_self(), fmt::format("io-{}", options_.index).c_str());
  Tick();
  HoldLinks();
  io_.run();
}

// --- Connections.

void IoThread::Adopt(asio::ip::tcp::socket socket, uint64_t client_id) {
  asio::post(io_, [this, client_id, socket = std::move(socket)]() mutable {
    if (stopped_) return;
    gate_.Open(std::move(socket), Protocol::kResp,
               [this, client_id](net::Socket open) { Admit(std::move(open), client_id); });
  });
}

void IoThread::Refuse(asio::ip::tcp::socket socket, std::string_view reply) {
  asio::post(io_, [this, reply, socket = std::move(socket)]() mutable {
    if (!stopped_) gate_.Refuse(std::move(socket), reply);
  });
}

void IoThread::Admit(net::Socket socket, uint64_t client_id) {
  asio::error_code error;
  ClientInfo info;
  info.id = client_id;
  info.address = net::FormatAddress(socket.tcp().remote_endpoint(error));
  info.local_address = net::FormatAddress(socket.tcp().local_endpoint(error));
  info.since = clock().Monotonic();
  info.last_command_at = info.since;
  info.tls = socket.tls() != nullptr;
  info.authenticated = shared_.context.users.Admit(info.login);
  shared_.info.connected.fetch_add(1);
  shared_.metrics.connections.Increment();
  if (!info.tls) shared_.metrics.plain_connections.Increment();
  Add(std::move(socket), std::move(info)).Start();
}

Connection& IoThread::Add(net::Socket socket, ClientInfo info) {
  const uint64_t id = info.id;
  auto connection = std::make_shared<Connection>(std::move(socket), *this, std::move(info));
  connections_.emplace(id, connection);
  if (draining_) connection->Retire();
  return *connection;
}

void IoThread::Remove(Connection& connection, CloseReason reason) {
  shared_.info.connected.fetch_sub(1);
  if (hung_up_.erase(connection.session().info().id) > 0) shared_.hung_up.fetch_sub(1);
  shared_.metrics.connections.Decrement();
  if (!connection.session().info().tls) shared_.metrics.plain_connections.Decrement();
  shared_.metrics.closed[static_cast<size_t>(reason)]->Increment();
  if (reason == CloseReason::kSlowReader) {
    shared_.logger->warn("disconnected client {}: too many bytes of replies are waiting for it",
                         connection.session().info().address);
  }
  if (reason == CloseReason::kTimeout) {
    shared_.logger->warn(
        "disconnected client {}: its unfinished request uses memory that other clients need "
        "(max-input-total)",
        connection.session().info().address);
  }
  Drop(connection);
  CheckDrained();
}

// The caller is a member function of the connection: it goes a little later.
void IoThread::Drop(Connection& connection) {
  auto it = connections_.find(connection.session().info().id);
  dirty_.push_back(std::move(it->second));
  connections_.erase(it);
  MarkDirty(*dirty_.back());
}

bool IoThread::Moves(Connection& connection) {
  const uint64_t id = connection.session().info().id;
  const ThreadPacking& packing = shared_.packing;
  IoThread& home =
      *shared_.threads[connection.wide_ ? packing.ThreadApart(id) : packing.ThreadOf(id)];
  if (&home == this || keeps_clients_ || !connection.MayMove()) return false;
  if (connection.AwaitsReplies()) return true;  // the last one brings it here again
  absl::StatusOr<net::Socket> moved = connection.HandOver(home.io_);
  if (!moved.ok()) return true;
  asio::post(home.io_, [&home, socket = *std::move(moved), info = connection.session().info(),
                        input = std::move(connection.input_), wide = connection.wide_]() mutable {
    if (home.stopped_) return;
    home.Add(std::move(socket), std::move(info)).Resume(std::move(input), wide);
  });
  Drop(connection);
  return true;
}

void IoThread::MarkDirty(Connection& connection) {
  if (!connection.dirty_) {
    connection.dirty_ = true;
    dirty_.push_back(connection.shared_from_this());
  }
  if (turn_posted_) return;
  turn_posted_ = true;
  executor_.Post([this] { TurnDirty(); });
}

void IoThread::TurnDirty() {
  turn_posted_ = false;
  std::vector<std::shared_ptr<Connection>> dirty;
  dirty.swap(dirty_);
  for (const std::shared_ptr<Connection>& connection : dirty) {
    connection->dirty_ = false;
    connection->Turn();
  }
  CheckDrained();
  dirty.clear();
  if (dirty_.empty()) dirty_.swap(dirty);  // the next turn uses its memory
}

void IoThread::WatchForHangUp(Connection& connection) {
  if (connection.watched_) return;
  connection.watched_ =
      hang_ups_.Watch(connection.socket_.tcp().native_handle(), connection.session().info().id);
}

void IoThread::NoteHangUp(Connection& connection) {
  connection.NoteHangUp();
  if (hung_up_.insert(connection.session().info().id).second) shared_.hung_up.fetch_add(1);
}

void IoThread::CheckHangUps() {
  hang_ups_.Take([this](uint64_t id) {
    const auto found = connections_.find(id);
    if (found != connections_.end()) NoteHangUp(*found->second);
  });
  while ((input().waiting() > 0 || input().full()) && router_->lines().RefuseForMemory()) {
  }
}

void IoThread::MakeRoomForClient() {
  executor_.Post([this] {
    while (!hung_up_.empty() && shared_.info.connected.load() >= shared_.info.max_clients) {
      // Those in line go first. The others are being served, and may still read their replies.
      auto in_line = [this](uint64_t id) { return connections_.at(id)->in_line(); };
      auto oldest = std::ranges::find_if(hung_up_, in_line);
      if (oldest == hung_up_.end()) oldest = hung_up_.begin();
      connections_.at(*oldest)->Close(CloseReason::kClient);
    }
  });
}

void IoThread::ResumeBlocked() {
  std::vector<std::weak_ptr<Connection>> blocked;
  blocked.swap(blocked_);
  for (const std::weak_ptr<Connection>& weak : blocked) {
    std::shared_ptr<Connection> connection = weak.lock();
    if (connection == nullptr) continue;
    connection->blocked_ = false;
    MarkDirty(*connection);
  }
}

void IoThread::NotePaused(Connection& connection, PauseScope scope) {
  if (!std::exchange(connection.blocked_, true)) blocked_.push_back(connection.weak_from_this());
  const PauseScope before = std::exchange(paused_, std::max(paused_, scope));
  if (before == PauseScope::kNothing) executor_.PostAfter(kPauseCheck, [this] { WatchPause(); });
}

void IoThread::WatchPause() {
  if (shared_.info.pause.At(clock().Monotonic()) >= paused_) {
    return executor_.PostAfter(kPauseCheck, [this] { WatchPause(); });
  }
  paused_ = PauseScope::kNothing;
  ResumeBlocked();
}

size_t IoThread::VisitClients(uint64_t id, const std::function<bool(Connection&)>& visit) {
  std::vector<std::shared_ptr<Connection>> chosen;  // a visit may change connections_
  if (id == 0) {
    for (const auto& [each, connection] : connections_) chosen.push_back(connection);
  } else if (const auto found = connections_.find(id); found != connections_.end()) {
    chosen.push_back(found->second);
  }
  size_t counted = 0;
  for (const std::shared_ptr<Connection>& connection : chosen)
    counted += visit(*connection) ? 1 : 0;
  return counted;
}

void IoThread::SetRefusal(std::string_view refusal) {
  if (std::exchange(refusal_, refusal) == refusal) return;
  if (waiters_ != nullptr) waiters_->SetDemoted(!refusal.empty());
  if (refusal.empty()) return;
  for (const auto& [id, connection] : connections_) {
    Session& session = connection->session();
    if (AwaitsPushes(session.info()) || session.subscribing()) {
      connection->DrainAlone(CloseReason::kMissedMessages);
    }
  }
}

bool IoThread::output_over_total() const {
  int64_t total =
      shared_.output_bytes.load(std::memory_order_relaxed) - published_output_ + stats_.output();
  return total > static_cast<int64_t>(options_.connection.max_output_total_bytes) &&
         stats_.output() * options_.threads >= total;
}

void IoThread::CutOffLargest() {
  if (!output_over_total()) return;
  std::vector<std::pair<size_t, std::shared_ptr<Connection>>> greedy;
  for (const auto& [id, connection] : connections_) {
    size_t bytes = connection->untaken_bytes();
    if (bytes > kFairOutput) greedy.emplace_back(bytes, connection);
  }
  std::sort(greedy.rbegin(), greedy.rend());
  for (const auto& [bytes, connection] : greedy) {
    if (!output_over_total()) return;
    connection->Close(CloseReason::kSlowReader);
  }
}

// --- The rest.

void IoThread::SetCatalog(std::shared_ptr<const shard::SlotTable> table) {
  executor_.Post([this, table = std::move(table)]() mutable {
    if (router_ == nullptr) return;  // a catalog that comes while this stops
    links_.SetCatalog(table->catalog());
    subscribers_.SetCatalog(table);
    router_->SetCatalog(table);
    if (table->version() >= catalog_version_.load()) SetRefusal(RefusalOf(table->catalog()));
    catalog_version_.store(std::max(catalog_version_.load(), table->version()));
    if (keepers_) keepers_->SetCatalog(*table);
    if (!draining_) links_.Hold();
  });
}

void IoThread::WithWaiters(absl::AnyInvocable<void(blocking::Waiters&)> task) {
  IoThread& first = *shared_.threads.front();
  first.executor_.Post([&first, task = std::move(task)]() mutable { task(first.waiters()); });
}

void IoThread::KeepClients(Task done) {
  executor_.Post([this, done = std::move(done)]() mutable {
    keeps_clients_ = true;
    done();
  });
}

void IoThread::Drain(std::chrono::milliseconds grace) {
  executor_.Post([this, grace] {
    draining_ = true;
    shard_probe_.Stop();
    if (keepers_) keepers_->Stop();
    if (waiters_ != nullptr) waiters_->Drain(clock().Monotonic() + grace);
    for (const auto& [id, connection] : connections_) connection->Retire();
    DrainSilent(options_.last_command);
    executor_.PostAfter(options_.last_command, [this] {
      gate_.CloseAll(Protocol::kResp);
      DrainSilent({});
    });
    executor_.PostAfter(grace, [this] {
      for (const auto& [id, connection] : connections_) {
        if (connection->session().in_transaction() && !connection->ended() &&
            !connection->in_line())
          connection->End(CloseReason::kDrain);
      }
    });
    CheckDrained();
  });
}

// Those that have sent nothing for so long.
void IoThread::DrainSilent(std::chrono::milliseconds silence) {
  for (const auto& [id, connection] : connections_) {
    // It closes later, in its Turn.
    if (clock().Monotonic() - connection->session().info().last_command_at >= silence)
      connection->Drain();
  }
}

void IoThread::Release() {
  --holds_;
  CheckDrained();
}

void IoThread::CheckDrained() {
  if (!draining_ || stopped_ || drained_.load()) return;
  if (holds_ > 0 || !gate_.empty() || !connections_.empty() || !router_->idle()) return;
  if (WaitersAreNeeded()) return;
  router_->CloseSessions();
  drained_.store(true);
  IoThread& first = *shared_.threads.front();
  if (&first != this) first.executor_.Post([&first] { first.CheckDrained(); });
  MutexLock lock(shared_.drain_mu);
  shared_.drain_cv.NotifyAll();
}

bool IoThread::WaitersAreNeeded() const {
  if (waiters_ == nullptr) return false;
  const auto has_clients = [this](IoThread* thread) {
    return thread != this && !thread->drained();
  };
  return std::ranges::any_of(shared_.threads, has_clients) || shared_.blocking_requests > 0;
}

void IoThread::NoteLoad() {
  const Clock::Duration now = clock().Monotonic();
  const std::chrono::nanoseconds cpu = SystemClock().ThreadCpu();  // also with a test's clock
  const Clock::Duration passed = now - std::exchange(load_noted_at_, now);
  const std::chrono::nanoseconds used = cpu - std::exchange(cpu_noted_, cpu);
  if (passed <= Clock::Duration::zero()) return;  // a test's clock may stand still
  shared_.packing.Note(static_cast<size_t>(options_.index),
                       static_cast<double>(used.count()) / static_cast<double>(passed.count()));
}

void IoThread::HoldLinks() {
  if (!draining_ && !stopped_) links_.Hold();
  executor_.PostAfter(kHoldInterval, [this] { HoldLinks(); });
}

void IoThread::CollectCounts(absl::AnyInvocable<void()> done) {
  struct Collection {
    size_t missing;
    absl::AnyInvocable<void()> done;
  };
  // Shared by the tasks, but used on this thread only.
  auto collection =
      std::make_shared<Collection>(Collection{shared_.threads.size(), std::move(done)});
  for (IoThread* thread : shared_.threads) {
    thread->executor().Post([this, thread, collection]() mutable {
      thread->PublishCounts();
      executor_.Post([collection = std::move(collection)] {
        if (--collection->missing == 0) collection->done();
      });
    });
  }
}

void IoThread::PublishCounts() {
  const CommandStats::Totals totals = stats_.Publish();
  shared_.info.commands_processed.fetch_add(totals.commands);
  shared_.info.input_bytes.fetch_add(totals.received);
  shared_.info.output_bytes.fetch_add(totals.sent);
}

void IoThread::WatchMemory() {
  ConnectionMetrics& metrics = shared_.metrics;
  metrics.request_bytes.Set(static_cast<double>(input().bytes()));
  metrics.arriving_reply_bytes.Set(static_cast<double>(shared_.arriving.bytes()));
  metrics.waiting_to_send.Set(static_cast<double>(input().waiting()));
  metrics.waiting_for_replies.Set(static_cast<double>(reply_room().waiting()));
  if (input().waiting() == 0 && reply_room().waiting() == 0) return;
  std::vector<std::shared_ptr<Connection>> all;  // closing changes connections_
  all.reserve(connections_.size());
  for (const auto& [id, connection] : connections_) all.push_back(connection);
  const Clock::Duration now = clock().Monotonic();
  for (const std::shared_ptr<Connection>& connection : all) connection->CloseIfStalled(now);
}

void IoThread::Tick() {
  last_tick_.store(clock().Monotonic(), std::memory_order_relaxed);
  if (router_ != nullptr) {  // else this stops
    shard_probe_.Turn(clock().Monotonic());
    shared_.cross_slots.Add(router_->TakeCrossSlots());
    if (keepers_) keepers_->Turn(clock().Monotonic());
  }
  CutOffLargest();  // a client that reads nothing has no Turn
  WatchMemory();
  PublishCounts();
  shared_.output_bytes.fetch_add(stats_.output() - published_output_);
  published_output_ = stats_.output();
  NoteLoad();
  CheckDrained();
  executor_.PostAfter(kTickInterval, [this] { Tick(); });
}

}  // namespace kdb::proxy
