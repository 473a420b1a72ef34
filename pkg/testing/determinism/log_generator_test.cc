#include "pkg/testing/determinism/log_generator_test.h"

#include <fmt/format.h>

#include <utility>

#include "pkg/exec/keyspace/garbage.h"

namespace kdb::determinism {
namespace {

using kv::EntryKind;

constexpr uint64_t kEntriesOfEarlyLevel = 60;
constexpr uint64_t kEntriesOfFieldLevel = 300;  // the levels with the old expiry step
constexpr uint64_t kEntriesOfLastLevel = 2000;
constexpr uint64_t kMostEntries = 20'000;
constexpr size_t kSessions = 3;

}  // namespace

LogGenerator::LogGenerator(const LogOptions& options)
    : options_(options),
      random_(options.seed),
      drawer_(random_.Next(), {.prefixes = {"{a}", "{b}"},
                               .databases = {0, 1, 2},
                               .allows =
                                   [this](const redis::Command& row) {
                                     return row.level <= level() || random_.OneIn(20);
                                   }}),
      cold_(random_.Next()) {}

History LogGenerator::Generate() {
  while (sessions_.size() < kSessions) {
    Add(EntryKind::kOpenSession);
    sessions_.push_back({.id = log_.Last()});
  }
  auto add = [this](uint64_t entries) {
    for (const uint64_t end = log_.Last() + entries; log_.Last() < end;) AddSomething();
  };
  for (uint32_t next = 1; next <= options_.last_level; ++next) {
    add(level() >= kStreamLevel ? kEntriesOfFieldLevel : kEntriesOfEarlyLevel);
    Add(EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(next));
  }
  add(kEntriesOfLastLevel * 4 / 5);
  log_.Conf(cold_.membership(), {{{raft::ConfChangeKind::kRemove, 3}}, ""});
  ApplyLast();
  // Slots were owned only when needed, which opens a state faster. Some commands need all of them.
  std::vector<shard::Slot> rest;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (!owned_[slot]) rest.push_back(slot);
  }
  owned_.set();
  Add(EntryKind::kOwnSlots, kv::EncodeOwnSlots({.slots = rest, .epoch = 1, .assignment = 1}));
  add(kEntriesOfLastLevel / 5);
  const bool complete = options_.last_level >= kLimitLevel;
  while (complete && !coverage_.Missing().empty() && log_.Last() < kMostEntries) add(100);
  return cold_.TakeHistory();
}

void LogGenerator::AddSomething() {
  texts_.clear();
  log_.now_ms += static_cast<int64_t>(random_.Uniform(20));
  const uint64_t draw = random_.Uniform(200);
  if (draw < 2) return AddQuietStretch();
  if (draw < 4 && level() >= kMoveLevel) return AddMove(DrawDatabase());
  if (draw < 14) return AddOther();
  if (draw < 24) return AddExpiryStep();
  if (draw < 30) return AddOddBatch();
  if (draw < 36) return AddWatch();
  if (draw < 38 && level() >= kTemplateLevel) return AddTemplatePayload();
  if (draw < 46) return AddLimitCase();
  if (draw < 54 && level() >= kStepLevel) return AddLargeKeyCase();
  if (draw < 66 && level() >= kLoanLevel) return AddRound();
  if (draw < 70 && level() >= kHoldLevel) return AddHold();
  if (draw < 74 && level() >= kPriceLevel) return AddLibraryCase();
  if (draw < 80 && level() >= kLimitLevel) return AddDatabaseLimit();
  if (draw < 86 && level() >= kConditionLevel) return AddConditions();
  if (draw == 195 && level() >= kStandbyLevel) return AddDemotion();
  if (draw >= 196 && level() >= kEventStreamLevel) return AddEventStream();
  AddClientBatch();
}

// Holds are short, so that most entries still see keys expire. The peers of rounds never hold.
void LogGenerator::AddHold() {
  AddExpiringFields();
  const uint64_t kind = random_.Uniform(4);
  if (kind == 0) {
    Send({OpOf("kdb.sethold for 0")}, 1 << 20);
  } else {
    Send({OpOf("kdb.sethold for 1"), OpOf("set {a}held v pxat 1")}, 1 << 20);
  }
  if (kind == 1) Send({OpOf(fmt::format("kdb.sethold from {}", log_.now_ms + 20))}, 1 << 20);
  AddExpiryStep();
  if (Send({OpOf("pttl {a}held")}, 1 << 20).results.at(0).reply == ":0\r\n") {
    coverage_.NoteHeldKey();
  }
}

// A stale role follows each phase. The group is open again in the end.
void LogGenerator::AddDemotion() {
  using Phase = kv::Role::Phase;
  const uint64_t index = log_.Last();
  for (const Phase phase : {Phase::kDraining, Phase::kClosed}) {
    Add(EntryKind::kSetRole, kv::EncodeRole({index, phase}));
    Add(EntryKind::kSetRole, kv::EncodeRole({index - 1, Phase::kOpen}));
    const wire::BatchReply reply =
        Send({OpOf("kdb.unpop 0 -1 lpush {a}jobs job"), OpOf("kdb.keyspace")}, 1 << 20);
    EXPECT_EQ(reply.results.at(0).reply.starts_with("-READONLY"), phase == Phase::kClosed);
    AddClientBatch();
    AddExpiryStep();
  }
  Add(EntryKind::kSetRole, kv::EncodeRole({index + 1, Phase::kOpen}));
}

const Outcome& LogGenerator::Add(EntryKind kind, std::string_view body) {
  coverage_.NoteKind(kind);
  log_.Add(kind, body);
  return ApplyLast();
}

void LogGenerator::AddOther() {
  switch (random_.Uniform(7)) {
    case 0:
      ++log_.term;
      log_.now_ms -= 5;  // the new leader's clock is behind
      log_.NoOp();
      ApplyLast();
      break;
    case 1: {
      // Below kHashRangeLevel, the range has no effect.
      const hashcheck::HashRange range{.start = "\x01", .bytes = log_.Last()};
      Add(EntryKind::kHashCheck, log_.Last() % 3 == 0 ? "" : EncodeHashRange(range));
      hashcheck::StateHasher hasher(hashcheck::ReadHashRange(cold_.engine()).value());
      KDB_CHECK(hasher.Step(cold_.engine(), SIZE_MAX).ok());
      const uint64_t hash = hasher.digest();
      Add(EntryKind::kHashVerdict, kv::EncodeStateHash({.index = log_.Last(), .digest = hash}));
      break;
    }
    case 2: {
      const uint64_t digest = Add(EntryKind::kDigestCheck).digest;
      Add(EntryKind::kDigestVerdict,
          kv::EncodeDigestVerdict({.agreed = {.index = log_.Last(), .digest = digest}}));
      break;
    }
    case 3:
    case 4: {
      Session& session = sessions_[random_.Uniform(sessions_.size())];
      Add(random_.OneIn(2) ? EntryKind::kCloseSession : EntryKind::kExpireSessions,
          kv::EncodeSessions({session.id}));
      Add(EntryKind::kOpenSession);
      session = {.id = log_.Last()};
      break;
    }
    case 5:
      Add(EntryKind::kExpireKeys, "bad");
      break;
    default:
      Add(EntryKind::kTick);
  }
}

// Every client batch begins a new count, so faults of the expiry step show only without them.
void LogGenerator::AddQuietStretch() {
  AddExpiringFields();
  for (uint64_t entries = 10 + random_.Uniform(50); entries > 0; --entries) {
    log_.now_ms += static_cast<int64_t>(random_.Uniform(80));
    random_.OneIn(5) ? AddOther() : AddExpiryStep();
  }
}

void LogGenerator::AddExpiryStep() {
  if (options_.guard_old_steps && level() >= kStreamLevel && level() < kDigestLevel) {
    Send({}, 1 << 20);
  }
  kv::ExpireKeys step{.from = static_cast<shard::Slot>(random_.Uniform(shard::kSlots)),
                      .limit = static_cast<uint32_t>(1 + random_.Uniform(20))};
  if (random_.OneIn(2)) step.limit = kv::kMaxExpireKeys;
  if (level() >= kDigestLevel && !random_.OneIn(8)) step.budget_bytes = 1 + random_.Uniform(8000);
  const shard::Slot target = shard::SlotOf("{b}");
  const size_t copies = OpenCopiesIn(target);
  const Outcome& after = Add(EntryKind::kExpireKeys, kv::EncodeExpireKeys(step));
  if (OpenCopiesIn(target) < copies) coverage_.NoteLapsedCopy();
  if (!after.result.empty()) coverage_.NoteUnfinishedStep(step, HasGarbage());
}

bool LogGenerator::HasGarbage() const {
  exec::ExpiryBounds bounds;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (!owned_[slot]) continue;
    EXPECT_TRUE(exec::LookForGarbage(cold_.engine(), slot, bounds).ok());
  }
  return bounds.any_garbage();
}

}  // namespace kdb::determinism
