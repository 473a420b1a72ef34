#include "pkg/rocks/space/table_samples.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/rocks/table_sizes.h"

namespace kdb::rocks {
namespace {

constexpr char kSamplesProperty[] = "kdb.samples.1";
constexpr size_t kMostSamples = 48;  // of one sampler, which ends with at least half as many
constexpr size_t kLongestSampledKey = 1 << 10;

// Draws the record at every multiple of a stride. The stride doubles whenever the list is full.
class RecordSampler {
 public:
  void Add(Sample::Kind kind, std::string_view key, uint64_t sequence, uint64_t bytes) {
    bytes_ += bytes;
    while ((samples_.size() + 1) * stride_ <= bytes_) {
      samples_.push_back({.kind = kind,
                          .sequence = sequence,
                          .key = std::string(key.size() <= kLongestSampledKey ? key : "")});
      if (samples_.size() == kMostSamples) Thin();
    }
  }
  // A record that was drawn several times becomes one sample.
  void AppendTo(std::string& out) const {
    for (auto first = samples_.begin(); first != samples_.end();) {
      const auto end = std::find_if(first, samples_.end(), [&](const Sample& sample) {
        return sample.key != first->key || sample.sequence != first->sequence;
      });
      AppendVarint(out, static_cast<uint8_t>(first->kind));
      AppendVarint(out, bytes_ * static_cast<uint64_t>(end - first) / samples_.size());
      AppendVarint(out, first->sequence);
      AppendVarint(out, first->key.size());
      out += first->key;
      first = end;
    }
  }

 private:
  void Thin() {
    for (size_t i = 0; i < kMostSamples / 2; ++i) samples_[i] = std::move(samples_[2 * i + 1]);
    samples_.resize(kMostSamples / 2);
    stride_ *= 2;
  }

  std::vector<Sample> samples_;
  uint64_t stride_ = 1;
  uint64_t bytes_ = 0;
};

class SamplesCollector final : public rocksdb::TablePropertiesCollector {
 public:
  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber sequence,
                             uint64_t /*file_size*/) override {
    using enum Sample::Kind;
    if (type == rocksdb::kEntryRangeDeletion) {
      has_range_ = true;
      return rocksdb::Status::OK();
    }
    records_.Add(type == rocksdb::kEntryDelete ? kTombstone : kRecord, key.ToStringView(), sequence,
                 key.size() + value.size());
    if (type == rocksdb::kEntryBlobIndex) {
      blobs_.Add(kBlob, key.ToStringView(), sequence, SizeOfBlob(value.ToStringView()));
    }
    return rocksdb::Status::OK();
  }
  // RocksDB may call this more than once.
  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    std::string& property = (*properties)[kSamplesProperty];
    property.clear();
    records_.AppendTo(property);
    blobs_.AppendTo(property);
    return rocksdb::Status::OK();
  }
  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
  const char* Name() const override { return kSamplesProperty; }
  bool NeedCompact() const override { return has_range_; }

 private:
  RecordSampler records_;  // by their bytes before compression
  RecordSampler blobs_;
  bool has_range_ = false;
};

class SamplesFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new SamplesCollector();
  }
  const char* Name() const override { return kSamplesProperty; }
};

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewTableSamplesFactory() {
  return std::make_shared<SamplesFactory>();
}

std::optional<std::vector<Sample>> SamplesOfTable(const rocksdb::TableProperties& table) {
  const auto property = table.user_collected_properties.find(kSamplesProperty);
  if (property == table.user_collected_properties.end()) return std::nullopt;
  std::vector<Sample> samples;
  double uncompressed = 1;
  for (ByteReader in(property->second); !in.done();) {
    const uint64_t kind = in.Varint(), bytes = in.Varint(), sequence = in.Varint();
    const std::string_view key = in.Bytes(in.Varint());
    if (!in.ok() || kind > static_cast<uint8_t>(Sample::Kind::kTombstone)) return std::nullopt;
    samples.push_back({static_cast<Sample::Kind>(kind), bytes, sequence, std::string(key)});
    if (samples.back().kind != Sample::Kind::kBlob) uncompressed += static_cast<double>(bytes);
  }
  const double factor = static_cast<double>(table.data_size + table.filter_size) / uncompressed;
  for (Sample& sample : samples) {
    if (sample.kind == Sample::Kind::kBlob) continue;
    sample.bytes = static_cast<uint64_t>(static_cast<double>(sample.bytes) * factor);
  }
  return samples;
}

}  // namespace kdb::rocks
