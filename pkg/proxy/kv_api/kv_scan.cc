#include "pkg/proxy/kv_api/kv_scan.h"

#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::proxy {
namespace {

constexpr uint32_t kDefaultLimit = 1000;
constexpr char kTokenVersion = 1;
constexpr size_t kTokenHead = 1 + sizeof(uint32_t);

// The least string above all that begin with `prefix`; empty: there is none.
std::string PrefixEnd(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(static_cast<uint8_t>(prefix.back()) + 1);
  return prefix;
}

uint32_t FieldsCrc(const kv::v1::ScanRequest& request) {
  std::string fields;
  AppendLengthPrefixed(fields, request.start());
  AppendLengthPrefixed(fields, request.end());
  AppendLengthPrefixed(fields, request.prefix());
  AppendLittle(fields, request.limit());
  fields.push_back(request.reverse() ? 1 : 0);
  fields.push_back(request.keys_only() ? 1 : 0);
  return Crc32c(fields);
}

std::string Token(const KvScan& scan, std::string_view last_key) {
  std::string token(1, kTokenVersion);
  AppendLittle(token, scan.fields_crc);
  token.append(last_key);
  return token;
}

// At most, of a field of bytes in a message; its number is below 16.
size_t FieldBytes(size_t size) {
  return 1 + google::protobuf::io::CodedOutputStream::VarintSize64(size) + size;
}

// One group's pairs, and how far they were taken.
struct SortedRun {
  std::vector<resp::Reply> elements;
  size_t next = 0;
  size_t step = 2;   // elements per pair
  bool cut = false;  // the group has more behind the last

  bool empty() const { return next >= elements.size(); }
  std::string_view key() const { return elements[next].text; }
  std::string_view value() const {
    return step == 1 ? std::string_view() : std::string_view(elements[next + 1].text);
  }
};

// A response that stays below kMaxPageBytes, its token included.
class Page {
 public:
  explicit Page(kv::v1::ScanResponse* response) : response_(*response) {}

  // False: there is no room. The first pair always has some.
  bool Add(std::string_view key, std::string_view value) {
    const size_t pair = FieldBytes(FieldBytes(key.size()) + FieldBytes(value.size()));
    const size_t token = FieldBytes(kTokenHead + key.size());
    if (response_.pairs_size() > 0 && bytes_ + pair + token >= kMaxPageBytes) return false;
    kv::v1::KeyValue& added = *response_.add_pairs();
    added.set_key(key.data(), key.size());
    added.set_value(value.data(), value.size());
    bytes_ += pair;
    return true;
  }

 private:
  kv::v1::ScanResponse& response_;
  size_t bytes_ = 0;
};

std::optional<SortedRun> ReadRun(const KvScan& scan, std::string_view encoded) {
  std::optional<resp::Reply> reply = resp::ReadReply(encoded);
  if (!reply.has_value() || reply->type != resp::Reply::Type::kArray) return std::nullopt;
  SortedRun run;
  run.elements = std::move(reply->elements);
  run.step = scan.keys_only ? 1 : 2;
  if (!run.elements.empty() && run.elements.back().type == resp::Reply::Type::kNull) {
    run.elements.pop_back();
    run.cut = true;
  }
  if (run.elements.size() % run.step != 0) return std::nullopt;
  if (run.elements.size() / run.step >= scan.limit) run.cut = true;
  return run;
}

}  // namespace

std::string_view CommonPrefix(const KvScan& scan) {
  const std::string_view start = scan.start;
  auto length = static_cast<size_t>(std::ranges::mismatch(start, scan.end).in1 - start.begin());
  // The range may end exactly where a longer prefix does.
  if (length < start.size() && PrefixEnd(scan.start.substr(0, length + 1)) == scan.end) {
    length = start.find_first_not_of('\xff', length + 1);
  }
  return start.substr(0, length);
}

absl::StatusOr<KvScan> ParseScan(const kv::v1::ScanRequest& request) {
  // A shard that returns fewer than were asked for would be taken to have no more.
  if (request.limit() > redis::kMaxScanLimit) {
    return absl::InvalidArgumentError(
        fmt::format("limit is over {}; read several pages", redis::kMaxScanLimit));
  }
  KvScan scan;
  scan.limit = request.limit() == 0 ? kDefaultLimit : request.limit();
  scan.reverse = request.reverse();
  scan.keys_only = request.keys_only();
  scan.fields_crc = FieldsCrc(request);
  scan.start = request.start();
  scan.end = request.end();
  if (!request.prefix().empty()) {
    if (!request.start().empty() || !request.end().empty()) {
      return absl::InvalidArgumentError("prefix cannot be combined with start or end");
    }
    scan.start = request.prefix();
    scan.end = PrefixEnd(request.prefix());
  }
  const std::string& token = request.page_token();
  if (token.empty()) return scan;
  if (token.size() < kTokenHead || token[0] != kTokenVersion ||
      LoadLittle<uint32_t>(token.data() + 1) != scan.fields_crc) {
    return absl::InvalidArgumentError("the page token belongs to a different request");
  }
  // Behind the last key: the next in order is itself and a zero byte.
  std::string last = token.substr(kTokenHead);
  if (scan.reverse) {
    // Nothing is before the empty key, and an empty end would have no bound.
    if (last.empty()) return absl::InvalidArgumentError("the page token is malformed");
    scan.end = std::move(last);
  } else {
    scan.start = std::move(last) + '\0';
  }
  return scan;
}

std::vector<std::string_view> ScanArgs(const KvScan& scan, std::string* scratch) {
  *scratch = std::to_string(scan.limit);
  return {"kdb.scan",
          scan.start,
          scan.end,
          *scratch,
          scan.reverse ? "1" : "0",
          scan.keys_only ? "1" : "0"};
}

absl::Status MergePage(const KvScan& scan, const std::vector<std::string>& replies,
                       kv::v1::ScanResponse* response) {
  std::vector<SortedRun> runs;
  for (const std::string& reply : replies) {
    std::optional<SortedRun> run = ReadRun(scan, reply);
    if (!run.has_value()) return absl::InternalError("a shard group's scan reply is malformed");
    runs.push_back(*std::move(run));
  }
  auto later = [&scan](const SortedRun* a, const SortedRun* b) {
    return scan.reverse ? a->key() < b->key() : a->key() > b->key();
  };
  std::vector<SortedRun*> heap;
  for (SortedRun& run : runs) {
    if (!run.empty()) heap.push_back(&run);
  }
  std::make_heap(heap.begin(), heap.end(), later);
  Page page(response);
  bool more = false;
  std::string_view last;
  while (!heap.empty() && !more) {
    std::pop_heap(heap.begin(), heap.end(), later);
    SortedRun& run = *heap.back();
    if (!page.Add(run.key(), run.value())) {
      more = true;
      break;
    }
    last = run.key();
    run.next += run.step;
    if (run.empty()) {
      heap.pop_back();
      // What this group has next may come before what others have.
      more = run.cut;
    } else {
      std::push_heap(heap.begin(), heap.end(), later);
    }
    if (static_cast<uint32_t>(response->pairs_size()) >= scan.limit && !heap.empty()) more = true;
  }
  if (scan.reverse && last.empty()) more = false;  // the empty key is the first of all
  if (more) response->set_next_page_token(Token(scan, last));
  return absl::OkStatus();
}

}  // namespace kdb::proxy
