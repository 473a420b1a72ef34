// The class SortedSet of collection.h.
#include <algorithm>
#include <bit>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/exec/types/collection.h"

namespace kdb::exec {
namespace {

constexpr char kByScore = 1;  // the section behind the one by hash
constexpr uint64_t kSignBit = uint64_t{1} << 63;

// These numbers order as the scores do. Redis takes -0 for 0.
uint64_t Sortable(double score) {
  const auto bits = std::bit_cast<uint64_t>(score == 0 ? 0.0 : score);
  return (bits & kSignBit) != 0 ? ~bits : bits | kSignBit;
}

double ReadScore(ByteReader& in) {
  const auto sortable = in.Big<uint64_t>();
  return std::bit_cast<double>((sortable & kSignBit) != 0 ? sortable & ~kSignBit : ~sortable);
}

std::string ScoreKey(uint64_t sortable, std::string_view member = {}) {
  std::string key(1, kByScore);
  AppendBig(key, sortable);
  return key.append(member);
}

}  // namespace

double SortedSet::ScoreAt(uint64_t rank) {
  ByteReader in(tree_.At(rank).value);
  return ReadScore(in);
}

std::optional<double> SortedSet::Score(std::string_view member) {
  const std::optional<uint64_t> rank = Find(member);
  return rank ? std::optional(ScoreAt(*rank)) : std::nullopt;
}

SortedSet::Scored SortedSet::At(uint64_t position) {
  ByteReader in(tree_.At(size() + position).key);
  in.Little<uint8_t>();
  const double score = ReadScore(in);
  return {in.rest(), score};
}

uint64_t SortedSet::PositionOf(std::string_view member, double score) {
  return tree_.LowerBound(ScoreKey(Sortable(score), member)) - size();
}

Ranks SortedSet::Between(const redis::ScoreBound& min, const redis::ScoreBound& max) {
  auto count_below = [this](double score, bool with_equal) {
    return tree_.LowerBound(ScoreKey(Sortable(score) + (with_equal ? 1 : 0))) - size();
  };
  const uint64_t first = count_below(min.score, min.exclusive);
  return {first, std::max(first, count_below(max.score, !max.exclusive))};
}

uint64_t SortedSet::CountBelow(const redis::LexBound& bound, bool with_equal) {
  if (bound.kind == redis::LexBound::Kind::kLowest || empty()) return 0;
  if (bound.kind == redis::LexBound::Kind::kHighest) return size();
  const double lowest = At(0).score;
  std::string key = ScoreKey(Sortable(lowest), bound.member);
  if (with_equal) key.push_back('\0');
  uint64_t below = tree_.LowerBound(key) - size();
  if (work_.env().level < kStepLevel || below == size() || At(below).score == lowest) return below;
  // All members with the lowest score are below the bound, so this bisects the others.
  for (uint64_t end = size(); below < end;) {
    const uint64_t middle = below + (end - below) / 2;
    const std::string_view member = At(middle).member;
    if (with_equal ? member <= bound.member : member < bound.member) {
      below = middle + 1;
    } else {
      end = middle;
    }
  }
  return below;
}

Ranks SortedSet::Between(const redis::LexBound& min, const redis::LexBound& max) {
  const uint64_t first = CountBelow(min, min.kind == redis::LexBound::Kind::kExclusive);
  return {first, std::max(first, CountBelow(max, max.kind == redis::LexBound::Kind::kInclusive))};
}

void SortedSet::Put(std::string_view member, double score) {
  const std::string by_score = ScoreKey(Sortable(score), member);
  const std::string_view value = std::string_view(by_score).substr(1, sizeof(uint64_t));
  const std::string_view key = KeyOf(member);
  if (const std::optional<uint64_t> rank = tree_.Find(key)) {
    const double before = ScoreAt(*rank);
    tree_.Replace(*rank, value);
    EraseByScore(MemberOf(key), before);
  } else {
    tree_.Insert(key, value);
  }
  tree_.Insert(by_score, {});
}

void SortedSet::EraseByScore(std::string_view member, double score) {
  const std::optional<uint64_t> rank = tree_.Find(ScoreKey(Sortable(score), member));
  if (!rank) Work::Fail(DamageError("a sorted set has a member without its score"));
  tree_.Erase(*rank, *rank + 1);
}

bool SortedSet::Remove(std::string_view member) {
  const std::string_view key = KeyOf(member);
  const std::optional<uint64_t> rank = tree_.Find(key);
  if (!rank) return false;
  EraseByScore(MemberOf(key), ScoreAt(*rank));
  tree_.Erase(*rank, *rank + 1);
  return true;
}

void SortedSet::Erase(Ranks positions) {
  if (positions.size() == size()) return Clear();
  for (uint64_t left = positions.size(); left > 0; --left) Remove(At(positions.first).member);
}

std::vector<uint64_t> SortedSet::RanksInOrder() {
  std::vector<uint64_t> ranks(size());
  for (uint64_t i = 0; i < ranks.size(); ++i) ranks[i] = Find(At(i).member).value_or(0);
  return ranks;
}

std::string_view SortedSet::RedisEncoding() {
  const bool small = FitsListpack([this](uint64_t rank) { return MemberAt(rank).size(); });
  return small ? "listpack" : "skiplist";
}

}  // namespace kdb::exec
