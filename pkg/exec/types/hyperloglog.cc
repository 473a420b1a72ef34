#include "pkg/exec/types/hyperloglog.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

#include "pkg/base/coding.h"

namespace kdb::exec {
namespace {

constexpr std::string_view kHllMagic = "HYLL";
constexpr size_t kHllFormAt = 4, kHllCountAt = 8;
constexpr char kHllDense = 0, kHllSparse = 1;

constexpr int kHllIndexBits = 14;
constexpr int kHllRankBits = 64 - kHllIndexBits;
// Four registers of six bits fill three bytes.
constexpr size_t kHllDenseBytes = HyperLogLog::kRegisters / 4 * 3;

// The sparse form is a list of runs. The top bits of a run's first byte tell its kind.
constexpr uint8_t kValueRun = 0x80, kLongZeroRun = 0x40;
constexpr size_t kLongestValueRun = 4, kLongestShortZeroRun = 64;
constexpr uint8_t kLargestSparseValue = 32;
constexpr size_t kMostSparseBytes = 3000;  // Redis's default for hll-sparse-max-bytes

// Austin Appleby's MurmurHash64A, with the seed that Redis uses.
uint64_t HashOfElement(std::string_view bytes) {
  constexpr uint64_t kFactor = 0xc6a4a7935bd1e995, kSeed = 0xadc83b19;
  auto fold = [](uint64_t word) { return word ^ word >> 47; };
  uint64_t hash = kSeed ^ bytes.size() * kFactor;
  for (; bytes.size() >= sizeof(uint64_t); bytes.remove_prefix(sizeof(uint64_t))) {
    hash = (hash ^ fold(LoadLittle<uint64_t>(bytes.data()) * kFactor) * kFactor) * kFactor;
  }
  if (!bytes.empty()) {
    uint64_t tail = 0;
    std::memcpy(&tail, bytes.data(), bytes.size());
    hash = (hash ^ tail) * kFactor;
  }
  return fold(fold(hash) * kFactor);
}

struct HllRegister {
  size_t index;
  uint8_t rank;
};

HllRegister RegisterOfElement(std::string_view element) {
  const uint64_t hash = HashOfElement(element);
  const int rank = std::min(std::countr_zero(hash >> kHllIndexBits), kHllRankBits) + 1;
  return {hash % HyperLogLog::kRegisters, static_cast<uint8_t>(rank)};
}

// A group is four registers of a dense value. Single bytes are faster here than a memcpy of three.
uint32_t LoadHllGroup(const char* body, size_t group) {
  const auto* bytes = reinterpret_cast<const uint8_t*>(body + 3 * group);
  return uint32_t{bytes[0]} | uint32_t{bytes[1]} << 8 | uint32_t{bytes[2]} << 16;
}

void StoreHllGroup(char* body, size_t group, uint32_t bits) {
  for (size_t i = 0; i < 3; ++i) body[3 * group + i] = static_cast<char>(bits >> 8 * i);
}

// The header of a dense value without a cached count.
std::string NewHllHeader() {
  std::string header(kHllMagic);
  header.resize(kHllCountAt);
  AppendLittle<int64_t>(header, INT64_MIN);
  return header;
}

// The series sigma and tau of Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog
// sketches" (2017). They correct for empty and for full registers. Both take a share in [0, 1].
double ErtlSigma(double share) {
  double sum = share;
  for (double weight = 1, before = -1; sum != before; weight *= 2) {
    share *= share;
    before = sum;
    sum += share * weight;
  }
  return sum;
}

double ErtlTau(double share) {
  if (share == 0 || share == 1) return 0;
  double sum = 1 - share;
  for (double weight = 0.5, before = -1; sum != before; weight /= 2) {
    share = std::sqrt(share);  // IEEE 754 defines its result exactly
    before = sum;
    sum -= (1 - share) * (1 - share) * weight;
  }
  return sum / 3;
}

// How many registers have each rank.
using HllHistogram = std::array<uint32_t, 64>;

int64_t EstimateCardinality(const HllHistogram& with_rank) {
  constexpr double kAlpha = 0.7213475204444817;  // 1 / (2 ln 2)
  constexpr auto kAll = static_cast<double>(HyperLogLog::kRegisters);
  if (with_rank[0] == HyperLogLog::kRegisters) return 0;
  double sum = kAll * ErtlTau(1 - with_rank[kHllRankBits + 1] / kAll);
  for (size_t rank = kHllRankBits; rank > 0; --rank) sum = (sum + with_rank[rank]) / 2;
  sum += kAll * ErtlSigma(with_rank[0] / kAll);
  // Only a value that was written by hand can count this high.
  if (sum * 0x1p63 <= kAlpha * kAll * kAll) return INT64_MAX;
  return static_cast<int64_t>(std::min(std::round(kAlpha * kAll * kAll / sum), 0x1p63 - 1024));
}

// Most registers of a sparse value are empty, so this passes eight at a time.
size_t LeadingZeroBytes(const uint8_t* bytes, size_t size) {
  size_t count = 0;
  for (uint64_t word = 0; count + sizeof(word) <= size; count += sizeof(word)) {
    std::memcpy(&word, bytes + count, sizeof(word));
    if (word != 0) break;
  }
  while (count < size && bytes[count] == 0) ++count;
  return count;
}

}  // namespace

bool HyperLogLog::IsOne(std::string_view bytes) {
  if (bytes.size() < kHeaderBytes || !bytes.starts_with(kHllMagic)) return false;
  return bytes[kHllFormAt] == kHllSparse ||
         (bytes[kHllFormAt] == kHllDense && bytes.size() == kHeaderBytes + kHllDenseBytes);
}

std::optional<int64_t> HyperLogLog::CachedCount(std::string_view bytes) {
  const auto count = LoadLittle<int64_t>(bytes.data() + kHllCountAt);
  return count >= 0 ? std::optional(count) : std::nullopt;
}

bool HyperLogLog::IsDense(std::string_view bytes) { return bytes[kHllFormAt] == kHllDense; }

// It counts pairs of registers, which halves the increments. They also wait less for each other.
int64_t HyperLogLog::CountDense(std::string_view bytes) {
  std::array<uint16_t, 64 * 64> with_pair{};
  for (size_t group = 0; group < kRegisters / 4; ++group) {
    const uint32_t bits = LoadHllGroup(bytes.data() + kHeaderBytes, group);
    ++with_pair[bits & 0xfff];
    ++with_pair[bits >> 12];
  }
  std::array<uint16_t, 64> with_first{};
  HllHistogram with_rank{};
  for (size_t second = 0; second < 64; ++second) {
    uint16_t pairs = 0;
    for (size_t first = 0; first < 64; ++first) {
      with_first[first] += with_pair[64 * second + first];
      pairs += with_pair[64 * second + first];
    }
    with_rank[second] = pairs;
  }
  for (size_t rank = 0; rank < 64; ++rank) with_rank[rank] += with_first[rank];
  return EstimateCardinality(with_rank);
}

bool HyperLogLog::AddToDense(std::string& bytes, std::string_view element) {
  const auto [index, rank] = RegisterOfElement(element);
  const uint32_t bits = LoadHllGroup(bytes.data() + kHeaderBytes, index / 4);
  const size_t shift = 6 * (index % 4);
  if ((bits >> shift & 63) >= rank) return false;
  StoreHllGroup(bytes.data() + kHeaderBytes, index / 4,
                (bits & ~(63U << shift)) | uint32_t{rank} << shift);
  static const std::string kHeader = NewHllHeader();
  kHeader.copy(bytes.data(), kHeaderBytes);
  return true;
}

bool HyperLogLog::Merge(std::string_view bytes) {
  if (bytes[kHllFormAt] == kHllSparse) return MergeSparse(bytes.substr(kHeaderBytes));
  MergeDense(bytes.substr(kHeaderBytes));
  return true;
}

void HyperLogLog::MergeDense(std::string_view body) {
  dense_ = true;
  for (size_t group = 0; group < kRegisters / 4; ++group) {
    uint32_t bits = LoadHllGroup(body.data(), group);
    for (size_t i = 4 * group; i < 4 * group + 4; ++i, bits >>= 6) {
      registers_[i] = std::max(registers_[i], static_cast<uint8_t>(bits & 63));
    }
  }
}

bool HyperLogLog::MergeSparse(std::string_view body) {
  size_t next = 0;
  for (ByteReader in(body); !in.done();) {
    const auto first = in.Little<uint8_t>();
    const bool has_value = (first & kValueRun) != 0;
    size_t length = first & (has_value ? 3 : 63);
    if (!has_value && (first & kLongZeroRun) != 0) length = length << 8 | in.Little<uint8_t>();
    const size_t end = next + length + 1;
    if (!in.ok() || end > kRegisters) return false;
    for (; has_value && next < end; ++next) {
      registers_[next] = std::max(registers_[next], static_cast<uint8_t>((first >> 2 & 31) + 1));
    }
    next = end;
  }
  return next == kRegisters;
}

bool HyperLogLog::Add(std::string_view element) {
  const auto [index, rank] = RegisterOfElement(element);
  uint8_t& stored = registers_[index];
  if (stored >= rank) return false;
  stored = rank;
  return true;
}

int64_t HyperLogLog::Count() const {
  HllHistogram with_rank{};
  for (const uint8_t rank : registers_) ++with_rank[rank];
  return EstimateCardinality(with_rank);
}

std::string HyperLogLog::Encode() const {
  std::string out = NewHllHeader();
  if (!dense_ && AppendSparse(out)) {
    out[kHllFormAt] = kHllSparse;
  } else {
    out.resize(kHeaderBytes);
    AppendDense(out);
  }
  return out;
}

void HyperLogLog::AppendDense(std::string& out) const {
  out.resize(kHeaderBytes + kHllDenseBytes);
  for (size_t group = 0; group < kRegisters / 4; ++group) {
    const uint8_t* four = &registers_[4 * group];
    const auto bits = static_cast<uint32_t>(four[0] | four[1] << 6 | four[2] << 12 | four[3] << 18);
    StoreHllGroup(out.data() + kHeaderBytes, group, bits);
  }
}

bool HyperLogLog::AppendSparse(std::string& out) const {
  for (size_t at = 0, length = 0; at < kRegisters; at += length) {
    const uint8_t value = registers_[at];
    if (value > kLargestSparseValue) return false;
    if (value > 0) {
      const size_t longest = std::min(kLongestValueRun, kRegisters - at);
      for (length = 1; length < longest && registers_[at + length] == value;) ++length;
      out += static_cast<char>(kValueRun | static_cast<size_t>(value - 1) << 2 | (length - 1));
    } else if (length = LeadingZeroBytes(&registers_[at], kRegisters - at);
               length <= kLongestShortZeroRun) {
      out += static_cast<char>(length - 1);
    } else {
      AppendBig(out, static_cast<uint16_t>(size_t{kLongZeroRun} << 8 | (length - 1)));
    }
  }
  return out.size() <= kMostSparseBytes;
}

}  // namespace kdb::exec
