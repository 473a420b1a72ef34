#include "pkg/meta/catalog_feed.h"

#include <utility>

namespace kdb::meta {

CatalogFeed::Sent::Sent(obs::Registry& metrics, const char* form)
    : replies(metrics.AddCounter("kdb_meta_catalogs_sent_total",
                                 "Catalogs sent to watchers, by form: difference, whole or plain",
                                 {{"form", form}})),
      bytes(metrics.AddCounter("kdb_meta_catalog_sent_bytes_total",
                               "Bytes of catalogs sent to watchers, by form", {{"form", form}})) {}

CatalogFeed::Reply CatalogFeed::Sent::Count(const Reply& reply) const {
  replies.Increment();
  bytes.Increment(static_cast<double>(reply->ByteSizeLong()));
  return reply;
}

CatalogFeed::CatalogFeed(obs::Registry& metrics)
    : sent_plain_(metrics, "plain"),
      sent_whole_(metrics, "whole"),
      sent_differences_(metrics, "difference") {}

CatalogFeed::Reply CatalogFeed::Next(const catalog::Catalog& latest,
                                     metapb::WatchRequest& watcher) {
  MutexLock lock(mu_);
  if (plain_ == nullptr || latest.version() > plain_->catalog().version()) AddLocked(latest);
  watcher.set_version(plain_->catalog().version());
  if (!watcher.packed()) return sent_plain_.Count(plain_);
  const rpc::SerializedCatalog& newest = kept_.front().catalog;
  Base& base = FindLocked(watcher.base());
  if (base.to_newest == nullptr) {
    base.to_newest = std::make_shared<metapb::WatchReply>(rpc::PackCatalog(newest, base.catalog));
  }
  watcher.set_base(newest.checksum);
  return (&base == &empty_ ? sent_whole_ : sent_differences_).Count(base.to_newest);
}

void CatalogFeed::AddLocked(const catalog::Catalog& newest) {
  auto plain = std::make_shared<metapb::WatchReply>();
  *plain->mutable_catalog() = newest;
  plain_ = std::move(plain);
  empty_.to_newest = nullptr;
  for (Base& base : kept_) base.to_newest = nullptr;
  kept_.push_front({.catalog = rpc::SerializedCatalog::Of(newest)});
  kept_bytes_ += kept_.front().catalog.bytes.size();
  while (kept_.size() > kMaxKept || (kept_.size() > 1 && kept_bytes_ > kMaxKeptBytes)) {
    kept_bytes_ -= kept_.back().catalog.bytes.size();
    kept_.pop_back();
  }
}

CatalogFeed::Base& CatalogFeed::FindLocked(uint64_t checksum) {
  if (checksum == 0) return empty_;
  for (Base& base : kept_) {
    if (base.catalog.checksum == checksum) return base;
  }
  return empty_;
}

}  // namespace kdb::meta
