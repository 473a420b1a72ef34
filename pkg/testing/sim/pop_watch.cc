#include "pkg/testing/sim/pop_watch.h"

#include <utility>

#include "pkg/kv/system_records.h"
#include "pkg/testing/engine/forwarding_engine.h"

namespace kdb::sim {
namespace {

// Only committed entries are applied, so a reply counts even if its write fails.
class PopNotingBatch final : public storage::WriteBatch {
 public:
  PopNotingBatch(ElementLedger& ledger, std::unique_ptr<storage::WriteBatch> batch)
      : ledger_(ledger), batch_(std::move(batch)) {}

  void Put(std::string_view key, std::string_view value) override {
    Note(key, value);
    batch_->Put(key, value);
  }
  void Insert(std::string_view key, std::string_view value) override {
    Note(key, value);
    batch_->Insert(key, value);
  }
  void Delete(std::string_view key) override { batch_->Delete(key); }
  void DeleteRange(std::string_view begin, std::string_view end) override {
    batch_->DeleteRange(begin, end);
  }
  void Clear() override { batch_->Clear(); }
  size_t bytes() const override { return batch_->bytes(); }
  size_t count() const override { return batch_->count(); }

  storage::WriteBatch& inner() { return *batch_; }

 private:
  void Note(std::string_view key, std::string_view value) {
    if (key >= replies_.lower && key < replies_.upper) ledger_.Logged(value);
  }

  ElementLedger& ledger_;
  const std::unique_ptr<storage::WriteBatch> batch_;
  const kv::KeyRange replies_ = kv::ReplyKeys();
};

class PopWatchedEngine final : public storage::ForwardingEngine {
 public:
  PopWatchedEngine(ElementLedger& ledger, std::unique_ptr<storage::Engine> engine)
      : ForwardingEngine(*engine), ledger_(ledger), engine_(std::move(engine)) {}

  std::unique_ptr<storage::WriteBatch> NewBatch() override {
    return std::make_unique<PopNotingBatch>(ledger_, engine_->NewBatch());
  }
  absl::Status Write(storage::WriteBatch& batch) override {
    return engine_->Write(static_cast<PopNotingBatch&>(batch).inner());
  }

 private:
  ElementLedger& ledger_;
  const std::unique_ptr<storage::Engine> engine_;
};

}  // namespace

std::unique_ptr<storage::Engine> WatchPops(ElementLedger& ledger,
                                           std::unique_ptr<storage::Engine> engine) {
  return std::make_unique<PopWatchedEngine>(ledger, std::move(engine));
}

}  // namespace kdb::sim
