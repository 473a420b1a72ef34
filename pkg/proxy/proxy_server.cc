#include "pkg/proxy/proxy_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <asio/ip/host_name.hpp>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/proxy/commands/local_replication.h"
#include "pkg/wire/limits.h"

namespace kdb::proxy {
namespace {

constexpr auto kPasswordCheck = std::chrono::seconds(1);
// Parts of max-output-total. Large reads wait long before any client is cut off.
constexpr size_t kReplyRoomShare = 3;
constexpr size_t kArrivingShare = 6;
constexpr char kTooManyClients[] = "-ERR max number of clients reached\r\n";
constexpr auto kStuck = std::chrono::seconds(5);  // a loop that does not come round for so long

std::string NewRunId(Random& random) {
  std::string id;
  while (id.size() < 40) id.append(fmt::format("{:016x}", random.Next()));
  return id.substr(0, 40);
}

// Returns an empty string if the system has no host name.
std::string HostName() {
  asio::error_code error;
  return asio::ip::host_name(error);
}

// Names the proxy in meta's messages.
std::string AddressOf(const ProxyInfo& info) { return fmt::format("{}:{}", HostName(), info.port); }

}  // namespace

ProxyServer::ProxyServer(const ProxyOptions& options, const Clock& clock, Random random,
                         obs::Registry& metrics, obs::Logger logger)
    : options_(options),
      clock_(clock),
      random_(random),
      registry_(metrics),
      logger_(std::move(logger)),
      passwords_(options.password_file, logger_, options.extra_password_file),
      users_(
          passwords_, logger_, [this] { FollowUsers([] {}); }, options_.disabled_commands),
      denials_(clock, metrics, logger_),
      metrics_(metrics),
      feed_(options.name, clock_, options.tls),
      subscribers_(metrics),
      catalog_(NewMetaCatalogAdmin({.seeds = options.meta_seeds,
                                    .cluster_id = options.cluster_id,
                                    .tls = options.tls,
                                    .from_proxy = true},
                                   Random(random_.Next()))),
      packing_(std::max<size_t>(options.io_threads, 1)),
      redirects_(clients_, feed_, Random(random_.Next())),
      exchange_({clients_, feed_, clock_, info_, metrics, random_.Next()}),
      shared_{{info_, users_, denials_, *catalog_, clock_, clients_, exchange_},
              info_,
              metrics_,
              registry_,
              logger_,
              feed_,
              subscribers_,
              packing_,
              redirects_,
              net::Intake(options.max_input_total_bytes),
              net::Intake(options.max_output_total_bytes / kArrivingShare),
              routing::ReplyRoom(options.max_output_total_bytes / kReplyRoomShare),
              options.client_tls,
              ProtectedMode(options.protected_mode, users_, options.client_tls, clock_, logger_)} {
  info_.version = options.version;
  info_.run_id = NewRunId(random_);
  info_.cluster_mode = options.redis_mode == "cluster";
  info_.cluster_announce = options.cluster_announce;
  info_.max_clients = options.max_clients;
  info_.room_for_clients = options.room_for_clients;
  info_.deadline = options.deadline;
  info_.started = clock_.Monotonic();
  reporter_.emplace(fmt::format("{}/{}", options.name, info_.run_id), HostName(), info_.started,
                    shared_.cross_slots, info_.key_rates, shared_.shards, *catalog_, logger_);
}

absl::Status ProxyServer::Start() {
  if (options_.meta_seeds.empty() && options_.kv_seeds.empty()) {
    return absl::InvalidArgumentError("no meta or kv servers are configured");
  }
  if (options_.max_request_bytes > wire::kMaxRequestBytes) {
    return absl::InvalidArgumentError(
        fmt::format("max-request is {} bytes, but shards accept at most {} bytes",
                    options_.max_request_bytes, wire::kMaxRequestBytes));
  }
  if (options_.max_bulk_bytes > options_.max_request_bytes) {
    return absl::InvalidArgumentError(
        fmt::format("max-bulk ({} bytes) must not exceed max-request ({} bytes), the limit for all "
                    "arguments together",
                    options_.max_bulk_bytes, options_.max_request_bytes));
  }
  KDB_RETURN_IF_ERROR(passwords_.Reload());
  CreateThreads();
  KDB_RETURN_IF_ERROR(Listen());
  KDB_RETURN_IF_ERROR(ListenForKv());
  StartFeed();
  WatchCatalog();
  for (const auto& thread : threads_) {
    // A proxy without meta servers never confirms users, so meta must not wait for it.
    if (!options_.meta_seeds.empty()) thread->NameProxy(info_.run_id, AddressOf(info_));
    thread->Start();
  }
  for (const auto& acceptor : acceptors_) acceptor->Start();
  if (kv_server_ != nullptr) kv_server_->Start();
  housekeeping_ = NewThreadExecutor("housekeeping");
  password_check_ =
      std::make_unique<Periodic>(*housekeeping_, kPasswordCheck, [this] { passwords_.Check(); });
  cross_slot_report_ =
      std::make_unique<Periodic>(*housekeeping_, CrossSlotReporter::kTurn, [this] { Report(); });
  return absl::OkStatus();
}

void ProxyServer::Report() {
  // The catalog names the cluster, and a report must not reach another one.
  if (!loaded_.load()) return;
  CatalogsInForce catalogs{.version = UINT64_MAX, .abandoned_at = abandoned_at_.load()};
  for (const auto& thread : threads_) {
    catalogs.version = std::min(catalogs.version, thread->catalog_version());
  }
  reporter_->Turn(clock_.Monotonic(), catalogs);
}

void ProxyServer::CreateThreads() {
  IoThreadOptions options;
  options.proxy_name = options_.name;
  options.last_command = options_.last_command;
  options.tls = options_.tls;
  options.router.deadline = options_.deadline;
  options.router.max_queued_bytes = options_.max_queued_bytes;
  options.router.reply_room = &shared_.reply_room;
  options.router.script_texts = &info_.scripts;
  // A larger reply would close its client's connection without a word.
  options.router.max_reply_bytes =
      std::min(options_.max_output_bytes, options_.max_output_total_bytes);
  options.router.strict_order = options_.strict_order;
  options.router.atomic_multi_key = options_.atomic_multi_key;
  options.router.ordered_deletes = options_.ordered_deletes;
  options.router.max_key_bytes = options_.max_key_bytes;
  options.connection.request.max_bulk_bytes = options_.max_bulk_bytes;
  options.connection.request.max_request_bytes = options_.max_request_bytes;
  options.connection.max_output_bytes = options_.max_output_bytes;
  options.connection.max_output_total_bytes = options_.max_output_total_bytes;
  info_.max_bulk_bytes = options_.max_bulk_bytes;
  const int threads = std::max(static_cast<int>(options_.io_threads), 1);
  options.threads = threads;
  for (options.index = 0; options.index < threads; ++options.index) {
    threads_.push_back(std::make_unique<IoThread>(options, shared_, random_.Next()));
    threads_.back()->SetCatalogWanted([this] { watcher_->Refresh(); });
  }
  clients_.SetThreads(Threads());
  shared_.threads = Threads();
}

void ProxyServer::StartFeed() {
  std::vector<pubsub::Receiver*> receivers;
  for (const auto& thread : threads_) receivers.push_back(&thread->subscribers());
  receivers.push_back(&threads_.front()->waiters());
  for (const auto& thread : threads_) receivers.push_back(&thread->tracker());
  const size_t redirects_number = receivers.size();
  receivers.push_back(&redirects_);
  const size_t exchange_number = receivers.size();
  receivers.push_back(&exchange_);
  pubsub::FeedOptions options;
  options.deadline = options_.deadline;
  options.on_names = [this](const std::array<size_t, 3>& names) {
    for (size_t kind = 0; kind < names.size(); ++kind) info_.subscribed[kind].store(names[kind]);
  };
  feed_.Start(options, random_.Next(), std::move(receivers));
  redirects_.Start(redirects_number, threads_.front()->executor());
  exchange_.Start(exchange_number, threads_.front()->executor());
}

std::vector<IoThread*> ProxyServer::Threads() const {
  std::vector<IoThread*> threads;
  for (const auto& thread : threads_) threads.push_back(thread.get());
  return threads;
}

absl::Status ProxyServer::Listen() {
  auto adopt = [this](size_t thread, asio::ip::tcp::socket socket) {
    threads_[thread]->Adopt(std::move(socket), redirects_.NewClientId());
  };
  auto choose = [this] { return packing_.ThreadOf(redirects_.next_client_id()); };
  for (const std::string& address : options_.listen) {
    auto acceptor = std::make_unique<Acceptor>(Threads(), shared_, kTooManyClients, choose, adopt);
    KDB_RETURN_IF_ERROR(acceptor->Listen(address));
    acceptors_.push_back(std::move(acceptor));
  }
  if (acceptors_.empty()) return absl::InvalidArgumentError("no address to listen on");
  info_.port = acceptors_.front()->port();
  return absl::OkStatus();
}

absl::Status ProxyServer::ListenForKv() {
  if (options_.kv_listen.empty()) return absl::OkStatus();
  kv_server_ = std::make_unique<KvApiServer>(Threads(), shared_, options_.max_key_bytes,
                                             options_.max_bulk_bytes, options_.max_output_bytes);
  return kv_server_->Listen(options_.kv_listen);
}

void ProxyServer::WatchCatalog() {
  rpc::CatalogWatcherOptions options;
  options.meta_seeds = options_.meta_seeds;
  options.kv_seeds = options_.kv_seeds;
  options.cluster_id = options_.cluster_id;
  options.tls = options_.tls;
  watcher_ = std::make_unique<rpc::CatalogWatcher>(
      std::move(options), [this](const catalog::Catalog& catalog) { OnCatalog(catalog); }, logger_,
      Random(random_.Next()));
  catalog_->SetCatalogWanted([this] { watcher_->Refresh(); });
}

void ProxyServer::OnCatalog(const catalog::Catalog& catalog) {
  users_.Set(catalog.users(), catalog.version());
  ConfirmUsers(catalog);
  auto table = shard::SlotTable::Build(catalog);
  if (!table.ok()) {
    logger_->error("catalog version {} is refused: {}", catalog.version(),
                   std::string(table.status().message()));
    return;
  }
  catalog_->FollowRecovery(catalog);
  catalog_->Learn(rpc::MetaServersOf(catalog), catalog.cluster_id());
  info_.certain_replicas.store(CertainReplicas(catalog));
  if (info_.demoted.exchange(catalog.has_demotion()) != catalog.has_demotion()) {
    logger_->info("{}", catalog.has_demotion()
                            ? "the cluster is demoted; clients get -READONLY"
                            : "the demotion was undone; clients are served again");
  }
  info_.last_save.Follow(catalog, clock_.WallMillis());
  shared_.shards.SetCatalog(**table, clock_.Monotonic());
  // First: who was answered by the table finds the server ready.
  const bool is_first = !loaded_.exchange(true);
  abandoned_at_.store(catalog.rescue().abandoned_at());
  // The feed needs a new group before the threads name it. But it reports a gap for an abandoned
  // one, and no client may read from that group after the gap.
  const int known = std::exchange(abandoned_groups_, catalog.abandoned_size());
  const bool feed_first = is_first || known == abandoned_groups_;
  if (feed_first) feed_.SetCatalog(*table);
  for (const auto& thread : threads_) thread->SetCatalog(*table);
  if (!feed_first) feed_.SetCatalog(*table);
}

// A client that is between two threads catches up with its next command.
void ProxyServer::FollowUsers(Task done) {
  clients_.VisitAll([](Connection& connection) { return connection.session().FollowUsers(); },
                    [done = std::move(done)](size_t /*counted*/) mutable { done(); });
}

void ProxyServer::ConfirmUsers(const catalog::Catalog& catalog) {
  metapb::ConfirmUsersRequest request;
  request.set_cluster_id(catalog.cluster_id());
  request.set_proxy(info_.run_id);
  request.set_address(AddressOf(info_));
  request.set_catalog_version(catalog.version());
  FollowUsers([this, request = std::move(request)] { catalog_->ConfirmUsers(request); });
}

absl::Status ProxyServer::readiness() const {
  if (draining_.load()) return absl::UnavailableError("draining");
  if (!loaded_.load()) return absl::UnavailableError("no catalog is loaded yet");
  return shared_.shards.Check(clock_.Monotonic());
}

bool ProxyServer::alive() {
  Clock::Duration now = clock_.Monotonic();
  return std::all_of(threads_.begin(), threads_.end(), [now](const auto& thread) {
    Clock::Duration last = thread->last_tick();
    return last == Clock::Duration::zero() || now - last < kStuck;
  });
}

bool ProxyServer::Drain(std::chrono::milliseconds limit) {
  auto until = std::chrono::steady_clock::now() + limit;
  const std::chrono::milliseconds grace = limit * 4 / 5;  // the rest is for the last replies
  draining_.store(true);
  for (const auto& acceptor : acceptors_) acceptor->Stop();
  if (kv_server_ != nullptr) kv_server_->StopAccepting();
  // Clients settle first: no thread may seem to be drained before its last one arrives. Then on the
  // acceptors' thread: a client whose connection ends finds none of them open.
  auto unsettled = std::make_shared<std::atomic<size_t>>(threads_.size());  // shared by the threads
  for (const auto& thread : threads_) {
    thread->KeepClients([this, unsettled, grace] {
      if (unsettled->fetch_sub(1) > 1) return;
      threads_.front()->executor().Post([this, grace] {
        if (kv_server_ != nullptr) kv_server_->Drain();
        for (const auto& each : threads_) each->Drain(grace);
      });
    });
  }
  auto drained = [this] {
    return std::all_of(threads_.begin(), threads_.end(),
                       [](const auto& thread) { return thread->drained(); });
  };
  MutexLock lock(shared_.drain_mu);
  while (!drained()) {
    if (!shared_.drain_cv.WaitUntil(shared_.drain_mu, until)) return drained();
  }
  return true;
}

void ProxyServer::Stop() {
  if (std::exchange(stopped_, true)) return;
  draining_.store(true);
  password_check_.reset();
  cross_slot_report_.reset();
  housekeeping_.reset();
  for (const auto& acceptor : acceptors_) acceptor->Stop();
  if (kv_server_ != nullptr) kv_server_->Stop();
  feed_.Stop();
  for (const auto& thread : threads_) thread->Stop();
  catalog_->SetCatalogWanted({});
  watcher_.reset();
  catalog_.reset();
  reporter_.reset();
  clients_.SetThreads({});
  acceptors_.clear();
  kv_server_.reset();
  threads_.clear();
}

}  // namespace kdb::proxy
