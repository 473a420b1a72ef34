#include "pkg/rpc/catalog_watcher.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/rpc/channel.h"
#include "pkg/rpc/generation.h"
#include "pkg/rpc/grpc_gossip.h"
#include "pkg/rpc/meta_client.h"
#include "proto/shard.grpc.pb.h"

namespace kdb::rpc {
namespace {

constexpr std::chrono::milliseconds kKvTimeout{3000};  // a connection is made, too
// Without any catalog a proxy cannot serve, and a new cluster has its first one any moment.
constexpr std::chrono::milliseconds kMaxFirstBackoff{200};

std::vector<std::string> KvServersOf(const catalog::Catalog& catalog) {
  std::vector<std::string> servers;
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::ABANDONED) continue;
    for (const catalog::Member& member : group.members()) servers.push_back(member.address());
  }
  return servers;
}

}  // namespace

CatalogWatcher::CatalogWatcher(CatalogWatcherOptions options, OnCatalog on_catalog,
                               obs::Logger logger, Random random)
    : options_(std::move(options)),
      logger_(std::move(logger)),
      warnings_(logger_),
      on_catalog_(std::move(on_catalog)),
      random_(random),
      cluster_id_(options_.cluster_id),
      gossip_(options_.gossips ? NewGossip() : nullptr),
      thread_([this] { Run(); }) {}

CatalogWatcher::~CatalogWatcher() {
  {
    MutexLock lock(mu_);
    stopping_ = true;
    if (running_ != nullptr) running_->TryCancel();
    cv_.NotifyAll();
  }
  thread_.join();
}

void CatalogWatcher::Refresh() {
  MutexLock lock(mu_);
  const Clock::time_point now = Clock::now();
  if (now - last_refresh_ < options_.min_backoff) return;
  last_refresh_ = now;
  refresh_ = true;
  if (running_ != nullptr) running_->TryCancel();
  cv_.NotifyAll();
}

void CatalogWatcher::Offer(const catalog::Catalog& catalog) {
  MutexLock lock(mu_);
  if (offer_.has_value() && offer_->version() >= catalog.version()) return;
  offer_ = catalog;
  if (running_ != nullptr) running_->TryCancel();
  cv_.NotifyAll();
}

std::unique_ptr<GrpcGossip> CatalogWatcher::NewGossip() {
  const auto knowledge = [this] {
    MutexLock lock(mu_);
    return Knowledge{
        .catalog = known_, .meta_seeds = options_.meta_seeds, .kv_seeds = options_.kv_seeds};
  };
  return std::make_unique<GrpcGossip>(
      GossipHost{.knowledge = knowledge,
                 .on_catalog = [this](const catalog::Catalog& catalog) { Offer(catalog); }},
      options_.tls, logger_);
}

void CatalogWatcher::Run() {
  meta_servers_ = options_.meta_seeds;
  size_t next = meta_servers_.empty() ? 0 : random_.Uniform(meta_servers_.size());
  int failures = 0;
  while (!stopping()) {
    TakeOffer();
    bool answered = false;
    if (!meta_servers_.empty()) {
      const std::string server = meta_servers_[next % meta_servers_.size()];
      answered = Watch(server);
      next = (next + 1) % meta_servers_.size();
    }
    if (stopping()) return;  // the cancelled call is no trouble of meta
    failures = answered ? 0 : failures + 1;
    // A round without an answer: meta is down, or not reachable from here.
    const int round = static_cast<int>(std::max<size_t>(meta_servers_.size(), 1));
    if (failures > 0 && failures % round == 0) {
      Warn();
      AskKvServers();
    }
    if (!Pause(failures / round)) return;
  }
}

bool CatalogWatcher::Watch(const std::string& address) {
  grpc::ClientContext context;
  {
    MutexLock lock(mu_);
    if (stopping_) return false;
    if (offer_.has_value()) return true;
    refresh_ = false;
    running_ = &context;
  }
  auto stub = metapb::Meta::NewStub(NewChannel(address, "watch", options_.tls));
  // Without a version, so that the server sends its catalog at once: another cluster's may be at
  // the address by now, with a lower version, and would say nothing for good.
  auto stream = stub->Watch(&context, unpacker_.Request());
  metapb::WatchReply reply;
  const uint64_t had = version_;
  bool answered = false, ours = false;
  while (stream->Read(&reply)) {
    if (answered && !ours) continue;  // it was on its way when the stream was cancelled
    answered = true;
    ours = TakeReply(std::exchange(reply, {}), address);
    if (!ours) context.TryCancel();
  }
  const absl::Status status = FromServer(address, stream->Finish());
  logger_->debug("a catalog watch ended: {}", std::string(status.message()));
  if (ours) {
    heard_ = Clock::now();
    troubles_.clear();
  } else if (!answered) {
    troubles_[address] = std::string(status.message());
  }
  MutexLock lock(mu_);
  running_ = nullptr;
  // A stream that lasted, on a catalog that did not change, is no failure either.
  return version_ > had || (ours && refresh_) || offer_.has_value();
}

// The catalog's servers take turns: there may be hundreds, and a silent one delays the next watch.
void CatalogWatcher::AskKvServers() {
  for (const std::string& address : options_.kv_seeds) {
    const absl::Status asked = AskKvServer(address);
    troubles_.erase(address);
    if (!asked.ok() && !absl::IsCancelled(asked)) troubles_[address] = std::string(asked.message());
  }
  if (kv_servers_.empty()) return;
  const std::string address = kv_servers_[next_kv_server_++ % kv_servers_.size()];
  if (const absl::Status asked = AskKvServer(address); !asked.ok()) {
    logger_->debug("a kv server gave no catalog: {}", std::string(asked.message()));
  }
}

absl::Status CatalogWatcher::AskKvServer(const std::string& address) {
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + kKvTimeout);
  {
    MutexLock lock(mu_);
    if (stopping_ || offer_.has_value()) return absl::CancelledError("it was not asked");
    running_ = &context;
  }
  auto stub = shardpb::Admin::NewStub(NewChannel(address, "catalog", options_.tls));
  shardpb::QueryReply reply;
  const grpc::Status status = stub->Query(&context, {}, &reply);
  {
    MutexLock lock(mu_);
    running_ = nullptr;
  }
  if (status.ok()) Take(reply.catalog(), address);
  return FromServer(address, status);
}

void CatalogWatcher::Warn() {
  const Clock::time_point now = Clock::now();
  if (now - heard_ < options_.warn_after || troubles_.empty()) return;
  std::string text;
  for (const auto& [_, trouble] : troubles_) text += (text.empty() ? "" : "; ") + trouble;
  warnings_.Warn("cannot get the newest catalog: " + text, now);
}

bool CatalogWatcher::TakeReply(metapb::WatchReply reply, const std::string& from) {
  const absl::StatusOr<catalog::Catalog> catalog = unpacker_.Unpack(std::move(reply));
  if (catalog.ok()) return Take(*catalog, from);
  warnings_.Warn(fmt::format("cannot read the catalog from {}: {}; asking for all of it again",
                             from, std::string(catalog.status().message())),
                 Clock::now());
  return false;
}

bool CatalogWatcher::Take(const catalog::Catalog& catalog, const std::string& from) {
  if (catalog.version() == 0) return false;  // of a kv server that has none yet
  if (!cluster_id_.empty() && catalog.cluster_id() != cluster_id_) {
    warnings_.Warn(
        fmt::format("refused the catalog from {}: it belongs to cluster {}, this is cluster {}",
                    from, catalog.cluster_id(), cluster_id_),
        Clock::now());
    return false;
  }
  if (catalog.version() > version_ && GenerationOf(catalog) >= generation_) {
    Adopt(version_ == 0 && gossip_ != nullptr ? Survey(catalog) : catalog);
  }
  if (GenerationOf(catalog) >= generation_) return true;
  warnings_.Warn(
      fmt::format("refused the catalog from {}: it is from before meta's recovery", from),
      Clock::now());
  return false;
}

void CatalogWatcher::TakeOffer() {
  std::optional<catalog::Catalog> offer;
  {
    MutexLock lock(mu_);
    offer.swap(offer_);
  }
  if (offer.has_value()) Take(*offer, "another server");
}

catalog::Catalog CatalogWatcher::Survey(const catalog::Catalog& first) {
  {
    MutexLock lock(mu_);
    known_ = std::make_shared<const catalog::Catalog>(first);
  }
  gossip_->Start([this] {
    MutexLock lock(mu_);
    surveyed_ = true;
    cv_.NotifyAll();
  });
  const Clock::time_point until = Clock::now() + options_.survey;
  MutexLock lock(mu_);
  while (!stopping_ && !surveyed_ && Clock::now() < until) cv_.WaitUntil(mu_, until);
  return offer_.has_value() && offer_->version() > first.version() ? *offer_ : first;
}

void CatalogWatcher::Adopt(const catalog::Catalog& catalog) {
  cluster_id_ = catalog.cluster_id();
  version_ = catalog.version();
  generation_ = GenerationOf(catalog);
  if (gossip_ != nullptr) {
    kv_servers_ = KvServersOf(catalog);
    auto known = std::make_shared<const catalog::Catalog>(catalog);
    MutexLock lock(mu_);
    known_.swap(known);
  }
  if (!options_.meta_seeds.empty()) {
    meta_servers_ = WithLearned(options_.meta_seeds, MetaServersOf(catalog));
  }
  on_catalog_(catalog);
}

bool CatalogWatcher::Pause(int failures) {
  const auto limit =
      version_ == 0 ? std::min(options_.max_backoff, kMaxFirstBackoff) : options_.max_backoff;
  const auto bound = std::min<std::chrono::milliseconds>(
      options_.min_backoff * (1 << std::min(failures, 10)), limit);
  const Clock::time_point until =
      Clock::now() + std::chrono::microseconds(bound.count() * (500 + random_.Uniform(501)));
  MutexLock lock(mu_);
  while (!stopping_ && !refresh_ && !offer_.has_value() && Clock::now() < until) {
    cv_.WaitUntil(mu_, until);
  }
  return !stopping_;
}

bool CatalogWatcher::stopping() {
  MutexLock lock(mu_);
  return stopping_;
}

}  // namespace kdb::rpc
