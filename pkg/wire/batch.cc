#include "pkg/wire/batch.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/apply_levels.h"
#include "pkg/base/check.h"
#include "pkg/base/coding.h"
#include "pkg/base/status.h"
#include "pkg/wire/strict_reader.h"

namespace kdb::wire {
namespace {

constexpr uint8_t kVersion = 1;
constexpr uint8_t kExtendedVersion = 2;
constexpr uint8_t kStepVersion = 3;
constexpr uint8_t kLoanVersion = 4;
constexpr uint8_t kOrderVersion = 5;
constexpr uint8_t kThrottleVersion = 6;
constexpr uint8_t kWriterVersion = 7;
constexpr uint8_t kDatabases = 16;

// Offsets in the fixed head, which Finish fills in.
constexpr size_t kSessionAt = 1;
constexpr size_t kSeqAt = 9;
constexpr size_t kAckBelowAt = 17;
constexpr size_t kOpsAt = 25;
constexpr size_t kHeadBytes = 29;

// The first byte of an op.
constexpr uint8_t kKindMask = 0x03;
constexpr uint8_t kExtended = 0x03;  // in place of the kind, which follows
constexpr uint8_t kResp3 = 0x04;
constexpr uint8_t kResume = 0x08;
constexpr uint8_t kBoundedReply = 0x10;
constexpr uint8_t kNoRoom = 0x20;
constexpr uint8_t kMayDefer = 0x40;
constexpr uint8_t kHasScriptTexts = 0x80;

// The second byte of an extended op has these beside the kind.
constexpr uint8_t kHasCursor = 0x04;
constexpr uint8_t kReportsKeys = 0x08;
constexpr uint8_t kFollows = 0x10;
constexpr uint8_t kConfined = 0x20;
constexpr uint8_t kThrottledOp = 0x40;
constexpr uint8_t kHasWriter = 0x80;

// The fewest bytes of each repeated part: bounds what a count may claim before anything is
// allocated.
constexpr size_t kMinOpBytes = 1 + 8 + 1 + 1 + 1;
constexpr size_t kMinWatchBytes = 1 + 1;
constexpr size_t kMinCommandBytes = 1 + 1;
constexpr size_t kMinArgumentBytes = 1;

absl::Status Malformed(std::string_view what) {
  return absl::InvalidArgumentError(fmt::format("batch: {}", what));
}

// Returns the first version that can encode the op. Above version 1 the op is extended.
uint8_t LeastVersion(const Op& op) {
  if (op.writer != 0) return kWriterVersion;
  if (op.throttled) return kThrottleVersion;
  if (!op.follows.empty() || op.confined) return kOrderVersion;
  if (!op.cursor.empty() || op.reports_keys) return kStepVersion;
  bool any = !op.user.empty();
  for (const Watch& watch : op.watches) any |= watch.database != 0;
  for (size_t i = 0; i < op.commands.size(); ++i) any |= op.database(i) != 0;
  return any ? kExtendedVersion : kVersion;
}

// Versions 3, 4 and 6 say what the proxy knows. The others follow from the ops.
uint8_t LeastVersion(const BatchHeader& header) {
  if (header.may_throttle) return kThrottleVersion;
  if (header.may_borrow) return kLoanVersion;
  return header.may_step ? kStepVersion : kVersion;
}

uint8_t OpBits(const Op& op) {
  auto bits = static_cast<uint8_t>(op.kind);
  if (op.resp_version == 3) bits |= kResp3;
  if (op.resume) bits |= kResume;
  if (op.bounded_reply) bits |= kBoundedReply;
  if (op.no_room) bits |= kNoRoom;
  if (op.may_defer) bits |= kMayDefer;
  if (op.has_script_texts) bits |= kHasScriptTexts;
  return bits;
}

bool SetOpBits(uint8_t bits, Op* op) {
  if ((bits & kKindMask) > static_cast<uint8_t>(OpKind::kScript)) return false;
  op->kind = static_cast<OpKind>(bits & kKindMask);
  op->resp_version = (bits & kResp3) != 0 ? 3 : 2;
  op->resume = (bits & kResume) != 0;
  op->bounded_reply = (bits & kBoundedReply) != 0;
  op->no_room = (bits & kNoRoom) != 0;
  op->may_defer = (bits & kMayDefer) != 0;
  op->has_script_texts = (bits & kHasScriptTexts) != 0;
  return true;
}

void AppendSlots(std::string& out, const auto& slots) {
  AppendVarint(out, slots.size());
  for (const uint16_t slot : slots) AppendLittle(out, slot);
}

void ReadSlots(StrictReader& in, auto* slots) {
  const size_t count = in.Count(sizeof(uint16_t));
  slots->reserve(count);
  for (size_t i = 0; i < count; ++i) slots->push_back(in.Little<uint16_t>());
}

void SkipSlots(StrictReader& in) {
  for (size_t left = in.Count(sizeof(uint16_t)); left > 0; --left) in.Little<uint16_t>();
}

bool ReadCommand(StrictReader& in, CommandArgs* args) {
  size_t count = in.Count(kMinArgumentBytes);
  if (count == 0) return false;
  args->reserve(count);
  for (size_t i = 0; i < count; ++i) args->push_back(in.LengthPrefixed());
  return in.ok();
}

bool ReadDatabase(StrictReader& in, uint8_t* database) {
  *database = in.Little<uint8_t>();
  return *database < kDatabases;
}

// Puts the op's real kind into `*bits`.
bool ReadExtension(StrictReader& in, uint8_t* bits, Op* op) {
  const auto more = in.Little<uint8_t>();
  *bits = (*bits & ~kKindMask) | (more & kKindMask);
  op->user = in.LengthPrefixed();
  op->reports_keys = (more & kReportsKeys) != 0;
  op->confined = (more & kConfined) != 0;
  op->throttled = (more & kThrottledOp) != 0;
  if ((more & kHasWriter) != 0) {
    op->writer = in.Little<uint64_t>();
    if (op->writer == 0) return false;
  }
  if ((more & kFollows) != 0) {
    ReadSlots(in, &op->follows);
    if (op->follows.empty()) return false;
  }
  if ((more & kHasCursor) == 0) return true;
  op->cursor = in.LengthPrefixed();
  return !op->cursor.empty();
}

// Raises `*version` to the op's least one.
bool ReadOp(StrictReader& in, Op* op, uint8_t* version) {
  auto bits = in.Little<uint8_t>();
  const bool extended = (bits & kKindMask) == kExtended;
  if (extended && !ReadExtension(in, &bits, op)) return false;
  if (!SetOpBits(bits, op)) return false;
  op->not_after_ms = in.Little<int64_t>();
  ReadSlots(in, &op->slots);
  size_t watches = in.Count(kMinWatchBytes);
  op->watches.reserve(watches);
  for (size_t i = 0; i < watches; ++i) {
    std::string_view key = in.LengthPrefixed();
    op->watches.push_back({key, in.Varint()});
    if (extended && !ReadDatabase(in, &op->watches.back().database)) return false;
  }
  size_t commands = in.Count(kMinCommandBytes);
  op->commands.reserve(commands);
  for (size_t i = 0; i < commands; ++i) {
    if (extended && !ReadDatabase(in, &op->databases.emplace_back())) return false;
    if (!ReadCommand(in, &op->commands.emplace_back())) return false;
  }
  if (!extended) return in.ok();
  const uint8_t least = LeastVersion(*op);
  *version = std::max(*version, least);
  return in.ok() && least > kVersion;
}

bool AllCommandsOfOp(StrictReader& in, CommandTest holds, ArgumentTest holds_for_argument) {
  const bool extended = (in.Little<uint8_t>() & kKindMask) == kExtended;
  if (extended) {
    const auto more = in.Little<uint8_t>();
    in.LengthPrefixed();
    if ((more & kHasWriter) != 0) in.Little<uint64_t>();
    if ((more & kFollows) != 0) SkipSlots(in);
    if ((more & kHasCursor) != 0) in.LengthPrefixed();
  }
  in.Little<int64_t>();
  SkipSlots(in);
  for (size_t watches = in.Count(kMinWatchBytes); watches > 0; --watches) {
    in.LengthPrefixed();
    in.Varint();
    if (extended) in.Little<uint8_t>();
  }
  for (size_t commands = in.Count(kMinCommandBytes); commands > 0; --commands) {
    if (extended) in.Little<uint8_t>();
    size_t arguments = in.Count(kMinArgumentBytes);
    if (arguments == 0 || !holds(in.LengthPrefixed(), arguments)) return false;
    while (--arguments > 0) {
      if (!holds_for_argument(in.LengthPrefixed())) return false;
    }
  }
  return in.ok();
}

}  // namespace

void BatchBuilder::Start() {
  body_.assign(kHeadBytes, '\0');
  ops_ = 0;
  least_version_ = kVersion;
}

void BatchBuilder::AddOp(const Op& op) {
  if (body_.empty()) Start();
  const uint8_t version = LeastVersion(op);
  const bool extended = version > kVersion;
  AppendLittle(body_, static_cast<uint8_t>(OpBits(op) | (extended ? kExtended : 0)));
  if (extended) {
    auto more = static_cast<uint8_t>(op.kind);
    if (!op.cursor.empty()) more |= kHasCursor;
    if (op.reports_keys) more |= kReportsKeys;
    if (!op.follows.empty()) more |= kFollows;
    if (op.confined) more |= kConfined;
    if (op.throttled) more |= kThrottledOp;
    if (op.writer != 0) more |= kHasWriter;
    AppendLittle(body_, more);
    AppendLengthPrefixed(body_, op.user);
    if (op.writer != 0) AppendLittle(body_, op.writer);
    if (!op.follows.empty()) AppendSlots(body_, op.follows);
    if (!op.cursor.empty()) AppendLengthPrefixed(body_, op.cursor);
    least_version_ = std::max(least_version_, version);
  }
  AppendLittle(body_, op.not_after_ms);
  AppendSlots(body_, op.slots);
  AppendVarint(body_, op.watches.size());
  for (const Watch& watch : op.watches) {
    AppendLengthPrefixed(body_, watch.key);
    AppendVarint(body_, watch.rev);
    if (extended) AppendLittle(body_, watch.database);
  }
  AppendVarint(body_, op.commands.size());
  for (size_t i = 0; i < op.commands.size(); ++i) {
    const CommandArgs& args = op.commands[i];
    if (extended) AppendLittle(body_, op.database(i));
    KDB_CHECK(!args.empty(), "a command has a name");
    AppendVarint(body_, args.size());
    for (std::string_view arg : args) AppendLengthPrefixed(body_, arg);
  }
  ++ops_;
}

std::string BatchBuilder::Finish(const BatchHeader& header) {
  if (body_.empty()) Start();
  char* head = body_.data();
  KDB_CHECK(header.may_step || least_version_ < kStepVersion, "an op needs version 3");
  KDB_CHECK(header.may_step || !header.may_borrow, "version 4 includes version 3");
  KDB_CHECK(header.may_borrow || least_version_ < kOrderVersion, "version 5 includes version 4");
  KDB_CHECK(header.may_borrow || !header.may_throttle, "version 6 includes version 4");
  KDB_CHECK(header.may_throttle || least_version_ < kThrottleVersion, "an op needs version 6");
  StoreLittle(head, std::max(LeastVersion(header), least_version_));
  StoreLittle(head + kSessionAt, header.session);
  StoreLittle(head + kSeqAt, header.seq);
  StoreLittle(head + kAckBelowAt, header.ack_below);
  StoreLittle(head + kOpsAt, static_cast<uint32_t>(ops_));
  std::string out = std::move(body_);
  body_.clear();
  ops_ = 0;
  return out;
}

absl::StatusOr<BatchHeader> DecodeBatchHeader(std::string_view bytes) {
  if (bytes.size() < kHeadBytes) return Malformed("shorter than its head");
  auto version = static_cast<uint8_t>(bytes[0]);
  if (version < kVersion || version > kWriterVersion) {
    return Malformed(fmt::format("version {} is unknown", version));
  }
  BatchHeader header;
  header.session = LoadLittle<uint64_t>(bytes.data() + kSessionAt);
  header.seq = LoadLittle<uint64_t>(bytes.data() + kSeqAt);
  header.ack_below = LoadLittle<uint64_t>(bytes.data() + kAckBelowAt);
  header.may_step = version >= kStepVersion;
  header.may_borrow = version >= kLoanVersion;
  header.may_throttle = version >= kThrottleVersion;
  return header;
}

uint32_t LevelOfBatch(std::string_view bytes) {
  if (bytes.starts_with(static_cast<char>(kWriterVersion))) return kParityLevel;
  if (bytes.starts_with(static_cast<char>(kThrottleVersion))) return kThrottleLevel;
  if (bytes.starts_with(static_cast<char>(kOrderVersion))) return kOrderLevel;
  if (bytes.starts_with(static_cast<char>(kLoanVersion))) return kLoanLevel;
  if (bytes.starts_with(static_cast<char>(kStepVersion))) return kStepLevel;
  return bytes.starts_with(static_cast<char>(kExtendedVersion)) ? kCollectionLevel : kFirstLevel;
}

bool AllCommands(std::string_view bytes, CommandTest holds) {
  return AllCommands(bytes, holds, [](std::string_view /*argument*/) { return true; });
}

bool AllCommands(std::string_view bytes, CommandTest holds, ArgumentTest holds_for_argument) {
  if (!DecodeBatchHeader(bytes).ok()) return false;
  StrictReader in(bytes.substr(kHeadBytes));
  for (auto ops = LoadLittle<uint32_t>(bytes.data() + kOpsAt); ops > 0; --ops) {
    if (!AllCommandsOfOp(in, holds, holds_for_argument)) return false;
  }
  return in.done();
}

absl::StatusOr<Batch> DecodeBatch(std::string_view bytes) {
  Batch batch;
  KDB_ASSIGN_OR_RETURN(batch.header, DecodeBatchHeader(bytes));
  auto ops = LoadLittle<uint32_t>(bytes.data() + kOpsAt);
  StrictReader in(bytes.substr(kHeadBytes));
  if (ops > in.rest().size() / kMinOpBytes) return Malformed("more ops than bytes");
  batch.ops.reserve(ops);
  uint8_t version = LeastVersion(batch.header);
  for (uint32_t i = 0; i < ops; ++i) {
    if (!ReadOp(in, &batch.ops.emplace_back(), &version))
      return Malformed(fmt::format("op {} is malformed", i));
  }
  if (version != static_cast<uint8_t>(bytes[0])) {
    return Malformed("its ops are not of its version");
  }
  if (!in.done()) return Malformed("bytes are left over");
  return batch;
}

}  // namespace kdb::wire
