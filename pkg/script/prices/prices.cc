// e2e/bench/script_prices.py measures these prices. A tick of any work should take at most as long
// as a tick of kJump, the one instruction of `while true do end`.
#include "pkg/script/prices/prices.h"

#include <bit>
#include <iterator>
#include <utility>

#include "pkg/base/apply_levels.h"

namespace kdb::script {
namespace {

constexpr Rate kFree = {};
constexpr Rate Each(uint16_t ticks) { return {.fixed = ticks}; }
// `units` is a power of two.
constexpr Rate Rated(uint16_t fixed, uint16_t ticks, uint32_t units = 1) {
  return {fixed, ticks, static_cast<uint32_t>(std::countr_zero(units))};
}

struct PriceRow {
  Cost cost = {};
  Rate before;  // below kPriceLevel
  Rate timed;
};

constexpr PriceRow kPriceRows[] = {
    {Cost::kAllocation, Rated(1, 1, 64), Rated(20, 32, 64)},
    {Cost::kInterning, Rated(0, 1, 64), Rated(40, 32, 64)},
    {Cost::kInterningDraft, kFree, Rated(40, 32, 64)},
    {Cost::kBucketHops, Rated(0, 1, 8), Rated(0, 6)},
    {Cost::kBucketBytes, kFree, Rated(0, 3, 64)},
    {Cost::kBucketGrowth, Rated(0, 1), Rated(0, 80)},
    {Cost::kStringHash, Rated(0, 1, 4), Rated(0, 2)},
    {Cost::kMarking, kFree, Rated(8, 1)},
    {Cost::kSweeping, Rated(0, 4), Rated(0, 10)},
    {Cost::kSaving, kFree, Each(40)},
    {Cost::kHopsToMiss, Rated(0, 1, 4), Rated(0, 3)},
    {Cost::kHopsToHit, kFree, Rated(0, 3)},
    {Cost::kRehash, Rated(0, 1, 2), Rated(60, 18)},
    {Cost::kNextKey, Rated(0, 1, 4), Rated(12, 2)},
    {Cost::kProbes, kFree, Rated(0, 2)},
    {Cost::kElements, Rated(0, 1), Rated(0, 5)},
    {Cost::kUnpacking, Rated(0, 1), Rated(0, 10)},
    {Cost::kSortComparison, Each(4), Each(16)},
    {Cost::kNativeCall, Each(4), Rated(20, 3)},
    {Cost::kNestedCall, kFree, Each(28)},
    {Cost::kValues, kFree, Rated(0, 1)},
    {Cost::kSelection, Rated(0, 1, 4), Rated(0, 1)},
    {Cost::kMetatableHop, kFree, Each(10)},
    {Cost::kCatch, Each(500), Rated(3000, 1900)},
    {Cost::kUnwinding, kFree, Rated(0, 1500)},
    {Cost::kCompiling, Rated(0, 8), Rated(1000, 50)},
    {Cost::kRegistration, Each(50), Each(200)},
    {Cost::kRegisteredText, Rated(1, 1), Rated(30, 2)},
    {Cost::kNumeral, Rated(4, 1, 8), Rated(15, 3)},
    {Cost::kNumeralInBase, Rated(0, 1, 8), Rated(20, 2)},
    {Cost::kParsingFraction, kFree, Each(360)},
    {Cost::kPrintingInteger, kFree, Each(70)},
    {Cost::kPrintingFraction, kFree, Each(240)},
    {Cost::kPrintf, kFree, Rated(220, 10)},
    {Cost::kPrintfFraction, kFree, Rated(250, 7)},
    {Cost::kPower, Each(400), Each(700)},
    {Cost::kSeries, Each(200), Each(1300)},
    {Cost::kTrigonometry, Each(200), Each(2600)},
    {Cost::kRemainder, kFree, Rated(20, 1)},
    {Cost::kComparing, Rated(0, 1, 64), Rated(8, 3, 64)},
    {Cost::kJoining, kFree, Rated(0, 6)},
    {Cost::kAppending, Rated(1, 1, 64), Rated(7, 16, 64)},
    {Cost::kScanning, kFree, Rated(10, 3, 2)},
    {Cost::kRepeating, Rated(0, 1, 4), Rated(0, 5)},
    {Cost::kLongText, Rated(0, 32, 64), Rated(20, 1)},
    {Cost::kWholeSubject, Rated(0, 1, 8), kFree},
    {Cost::kSearching, kFree, Rated(15, 3, 4)},
    {Cost::kPatternStep, Each(1), Each(4)},
    {Cost::kPatternSet, Rated(0, 1), kFree},
    {Cost::kPatternItem, kFree, Rated(10, 4)},
    {Cost::kBalancing, Rated(0, 1, 2), Rated(0, 2)},
    {Cost::kSha1, Rated(100, 1), Rated(700, 6)},
    {Cost::kToken, Each(1), Each(20)},
    {Cost::kJsonString, Rated(0, 1, 4), Rated(10, 1)},
    {Cost::kJsonNumber, kFree, Rated(60, 3)},
    {Cost::kEscape, kFree, Each(20)},
    {Cost::kStructField, kFree, Each(30)},
    {Cost::kCommand, Each(300), Rated(550, 30)},
    {Cost::kCommandError, kFree, Each(1200)},
    {Cost::kReadingReply, kFree, Each(50)},
    {Cost::kWritingReply, Each(1), Each(40)},
};
static_assert(std::size(kPriceRows) == kCostCount);

// Below kPriceLevel, every instruction costs one step.
constexpr std::pair<Op, uint8_t> kOpTicks[] = {
    {Op::kMove, 4},        {Op::kLoad, 4},      {Op::kLoadNil, 4},    {Op::kGetUpvalue, 5},
    {Op::kSetUpvalue, 5},  {Op::kGetGlobal, 8}, {Op::kSetGlobal, 20}, {Op::kGetIndex, 10},
    {Op::kSetIndex, 18},   {Op::kSelf, 20},     {Op::kNewTable, 30},  {Op::kSetList, 8},
    {Op::kAdd, 5},         {Op::kSubtract, 5},  {Op::kMultiply, 8},   {Op::kDivide, 8},
    {Op::kModulo, 22},     {Op::kPower, 10},    {Op::kNegate, 10},    {Op::kNot, 3},
    {Op::kLength, 8},      {Op::kConcat, 20},   {Op::kEqual, 6},      {Op::kNotEqual, 6},
    {Op::kLess, 5},        {Op::kLessEqual, 5}, {Op::kJump, 2},       {Op::kJumpIf, 5},
    {Op::kJumpUnless, 5},  {Op::kCall, 20},     {Op::kTailCall, 20},  {Op::kReturn, 14},
    {Op::kPrepareFor, 10}, {Op::kFor, 4},       {Op::kForEach, 10},   {Op::kCloseUpvalues, 6},
    {Op::kClosure, 15},    {Op::kVarargs, 10},
};
static_assert(std::size(kOpTicks) == kOpCount);

constexpr Prices kCountedPrices = [] {
  Prices prices;
  prices.ops.fill(1);
  for (const PriceRow& row : kPriceRows) prices.rates[static_cast<size_t>(row.cost)] = row.before;
  return prices;
}();

constexpr Prices kTimedPrices = [] {
  Prices prices{.ticks_per_step = 16, .most_for_distance = 360};
  for (const auto& [op, ticks] : kOpTicks) prices.ops[static_cast<size_t>(op)] = ticks;
  for (const PriceRow& row : kPriceRows) prices.rates[static_cast<size_t>(row.cost)] = row.timed;
  return prices;
}();

}  // namespace

const Prices& PricesOf(uint32_t apply_level) {
  return apply_level >= kPriceLevel ? kTimedPrices : kCountedPrices;
}

}  // namespace kdb::script
