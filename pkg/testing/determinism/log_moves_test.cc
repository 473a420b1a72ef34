// The generated log's moves. Clients go on between all steps.
#include "pkg/kv/moves/pass_reader.h"
#include "pkg/redis/table/internal_commands.h"
#include "pkg/shard/database.h"
#include "pkg/testing/determinism/log_generator_test.h"

namespace kdb::determinism {

void LogGenerator::AddMove(uint8_t database) {
  using Kind = kv::MoveStep::Kind;
  const shard::Slot slot = shard::SlotOf(random_.OneIn(2) ? "{a}" : "{b}", database);
  if (!owned_[slot]) return;
  move_ += 2;
  const uint64_t attempt = Step(Kind::kExport, slot);
  Step(Kind::kFreeze, slot, attempt);
  if (random_.OneIn(4)) return static_cast<void>(Step(Kind::kEnd, slot));
  const kv::SlotRecord record = kv::Slots::Load(cold_.engine())->record(slot);
  kv::DirtyRecords all(SIZE_MAX);
  all.Start({&slot, 1}, /*shared_sent=*/random_.OneIn(2));
  std::vector<std::string> portions;
  for (kv::PassReader reader(cold_.engine(), all.Take()); !reader.done();) {
    portions.push_back(reader.Next(20'000).value());
  }
  if (OpenCopiesIn(slot) > 0) coverage_.NoteMovedCopy();
  Step(Kind::kHandOver, slot, attempt);
  Step(Kind::kPurge, slot);

  ++move_;
  wire::Import import{.move = move_, .attempt = 1, .level = level(), .slots = {slot}};
  if (level() > kClockLevel && random_.OneIn(2)) import.level = level() - 1;
  // The records come back from a source whose log time is a little ahead, or behind.
  if (level() >= kClockLevel && !random_.OneIn(4)) {
    import.log_time_ms = log_.now_ms;
    import.clock = wire::SourceClock{.right_from_ms = log_.now_ms + 600'000,
                                     .offset_ms = static_cast<int64_t>(random_.Uniform(1000))};
  }
  Import(import);
  if (random_.OneIn(4)) {
    Step(Kind::kDrop, slot);
    import.move = ++move_;
    Import(import);
  }
  for (const std::string& changes : portions) {
    Import({.kind = wire::ImportKind::kPut,
            .move = move_,
            .attempt = 1,
            .slots = {slot},
            .changes = changes});
  }
  import.kind = wire::ImportKind::kSeal;
  import.counts = {{ record.keys, record.expires, record.deletion }};
  Import(import);
  Import({.kind = wire::ImportKind::kOwn,
          .move = move_,
          .rev = outcome_.rev + random_.Uniform(100),
          .log_time_ms = log_.now_ms + 3,
          .slots = {slot},
          .expired_until_ms = log_.now_ms - 50});
}

uint64_t LogGenerator::Step(kv::MoveStep::Kind kind, shard::Slot slot, uint64_t attempt) {
  const uint64_t peer = kind == kv::MoveStep::Kind::kExport ? 2 : 0;
  const Outcome& outcome =
      Add(kv::EntryKind::kMoveStep,
          kv::EncodeMoveStep(
              {.kind = kind, .move = move_, .attempt = attempt, .peer = peer, .slots = {slot}}));
  const kv::StepResult result = kv::DecodeStepResult(outcome.result.view()).value();
  EXPECT_TRUE(result.accepted) << "entry " << result.index;
  random_.OneIn(3) ? AddExpiryStep() : AddClientBatch();
  const uint8_t database = shard::DatabaseIn(slot);
  if (database != 0 && level() >= kLimitLevel) AddMeasurement(database);
  return result.index;
}

void LogGenerator::Import(const wire::Import& import) {
  const std::string argument = wire::EncodeImport(import);
  const bool own = import.kind == wire::ImportKind::kOwn;
  wire::Op op;
  op.commands.push_back({(own ? redis::kKdbOwn : redis::kKdbImport).name, argument});
  const std::string reply(Send({op}, 1 << 20).results.at(0).reply);
  EXPECT_TRUE(reply.starts_with("+OK")) << "entry " << log_.Last() << ": " << reply;
  if (random_.OneIn(2)) random_.OneIn(3) ? AddExpiryStep() : AddClientBatch();
}

}  // namespace kdb::determinism
