#include "pkg/exec/commands/dictionary_commands.h"

#include <algorithm>
#include <array>

#include "absl/container/flat_hash_map.h"
#include "pkg/base/random.h"
#include "pkg/exec/budget.h"
#include "pkg/exec/commands/priced_glob.h"

namespace kdb::exec {
namespace {

// A page of a scan ends at these, whatever COUNT says.
constexpr uint64_t kMostVisits = 10'000;
constexpr size_t kMostPageBytes = 4 << 20;

struct ScanRequest {
  std::string_view match = "*";
  uint64_t count = 10;
  bool with_values = false;
};

absl::StatusOr<ScanRequest> ParseScanOptions(redis::Arguments args, ScanValues values) {
  ScanRequest request{.with_values = values != ScanValues::kNever};
  while (!args.done()) {
    if (args.Option("COUNT", 1)) {
      KDB_ASSIGN_OR_RETURN(const int64_t count, args.Integer());
      if (count < 1) return redis::SyntaxError();
      request.count = std::min(static_cast<uint64_t>(count), kMostVisits);
    } else if (args.Option("MATCH", 1)) {
      request.match = args.Next();
    } else if (!args.Option("NOVALUES")) {
      return redis::SyntaxError();
    } else if (values == ScanValues::kUnlessRefused) {
      request.with_values = false;
    } else {
      return ClientError("ERR NOVALUES option can only be used in HSCAN");
    }
  }
  return request;
}

// Redis returns a small collection in one page, and applications rely on that.
bool FitsOnePage(Dictionary& members) {
  if (members.rank_count() > Dictionary::kMostInOrder) return false;
  size_t bytes = 0;
  for (uint64_t rank = 0; rank < members.rank_count() && bytes <= kMostPageBytes; ++rank) {
    bytes += members.BytesAt(rank);
  }
  return bytes <= kMostPageBytes;
}

// Visits the members from `cursor` on, and returns the next cursor: the hash of the first member
// that was left. A page never ends between equal hashes.
uint64_t VisitPage(Dictionary& members, uint64_t cursor, uint64_t count,
                   absl::FunctionRef<void(uint64_t rank)> visit) {
  if (cursor == 0 && FitsOnePage(members)) {
    members.ForEach(visit);
    return 0;
  }
  if (cursor > UINT32_MAX) return 0;
  const uint64_t first = members.RankOfHash(static_cast<uint32_t>(cursor));
  size_t bytes = 0;
  uint32_t last_hash = 0;
  for (uint64_t rank = first; rank < members.rank_count(); ++rank) {
    const uint32_t hash = members.HashAt(rank);
    if ((rank - first >= count || bytes > kMostPageBytes) && hash != last_hash) return hash;
    last_hash = hash;
    bytes += members.BytesAt(rank);
    if (!members.IsHidden(rank)) visit(rank);
  }
  return 0;
}

}  // namespace

absl::StatusOr<uint64_t> ParseCursor(const Call& call) {
  const std::array<std::string_view, 2> scan = {call.args[0], call.args[2]};
  KDB_ASSIGN_OR_RETURN(const redis::ScanOptions options, redis::ParseScan(scan));
  return options.cursor;
}

absl::Status ReplyScan(Call& call, Dictionary& members, uint64_t cursor, ScanValues values,
                       WriteValue write_value) {
  ScanRequest request;
  if (!members.empty()) {
    KDB_ASSIGN_OR_RETURN(request, ParseScanOptions(call.ArgumentsFrom(3), values));
  }
  std::vector<uint64_t> ranks;
  const uint64_t next = VisitPage(members, cursor, request.count, [&](uint64_t rank) {
    const std::string_view member = members.MemberAt(rank);
    // Earlier levels pay for the worst case, in which each byte meets each byte of the pattern.
    const size_t worst = call.env.level < kGuardLevel ? member.size() * request.match.size() : 0;
    Work& work = call.keys.work();
    work.Spend(kStepsPerKeyMatched + static_cast<int64_t>(worst / 16));
    if (request.match == "*" || PricedGlobMatch(work, request.match, member)) ranks.push_back(rank);
  });
  call.reply.Array(2);
  call.reply.Bulk(std::to_string(next));
  call.reply.Array(ranks.size() * (request.with_values ? 2 : 1));
  for (const uint64_t rank : ranks) {
    call.Element(members.MemberAt(rank));
    if (request.with_values) write_value(rank);
  }
  return absl::OkStatus();
}

absl::StatusOr<RandomDraw> ParseRandomDraw(const Call& call, std::string_view option) {
  redis::Arguments args = call.ArgumentsFrom(2);
  if (args.done()) return RandomDraw();
  if (option.empty() && args.rest().size() > 1) return redis::SyntaxError();
  KDB_ASSIGN_OR_RETURN(const int64_t count, args.SignedCount());
  const bool with_values = args.Option(option);
  KDB_RETURN_IF_ERROR(args.End());
  if (with_values && std::abs(count) > INT64_MAX / 2)
    return ClientError("ERR value is out of range");
  return RandomDraw{count, with_values};
}

// A Fisher-Yates shuffle that stops after `count` steps, and stores only the places that it
// changed.
std::vector<uint64_t> RandomRanks(Call& call, uint64_t size, uint64_t count) {
  constexpr size_t kBytesPerRank = 24;
  call.keys.work().Hold(count * kBytesPerRank);
  Random random(NextRandomSeed(call.env));
  absl::flat_hash_map<uint64_t, uint64_t> changed;
  auto at = [&changed](uint64_t place) {
    const auto found = changed.find(place);
    return found == changed.end() ? place : found->second;
  };
  std::vector<uint64_t> ranks(count);
  for (uint64_t i = 0; i < count; ++i) {
    const uint64_t other = i + random.Uniform(size - i), displaced = at(i);
    ranks[i] = at(other);
    changed[other] = displaced;
  }
  return ranks;
}

absl::Status ReplyRandom(Call& call, Dictionary& members, const RandomDraw& draw,
                         WriteValue write_value) {
  const uint64_t size = members.size();
  if (!draw.count) {
    if (size == 0) return call.ReplyNull();
    const uint64_t index = Random(NextRandomSeed(call.env)).Uniform(size);
    call.Element(members.MemberAt(members.RankOfVisible(index)));
    return absl::OkStatus();
  }
  const bool repeats = *draw.count < 0 && size > 0;
  const auto wanted = static_cast<uint64_t>(std::abs(*draw.count));
  const uint64_t count = repeats ? wanted : std::min(wanted, size);
  call.Expect(count);
  call.reply.Array(count * (draw.with_values && !call.resp3() ? 2 : 1));
  auto write = [&](uint64_t rank) {
    if (draw.with_values && call.resp3()) call.reply.Array(2);
    call.Element(members.MemberAt(rank));
    if (draw.with_values) write_value(rank);
  };
  if (repeats) {
    Random random(NextRandomSeed(call.env));
    for (uint64_t i = 0; i < count; ++i) write(members.RankOfVisible(random.Uniform(size)));
  } else if (count == size) {
    members.ForEach(write);
  } else {
    for (const uint64_t index : RandomRanks(call, size, count)) write(members.RankOfVisible(index));
  }
  return absl::OkStatus();
}

absl::Status RemoveMembers(Call& call, Dictionary& members, std::string_view event) {
  int64_t removed = 0;
  for (const std::string_view member : call.args.subspan(2))
    removed += members.Remove(member) ? 1 : 0;
  if (removed > 0) call.keys.Save(members, event);
  return call.ReplyInteger(removed);
}

}  // namespace kdb::exec
