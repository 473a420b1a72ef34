// testdata/*.txt (pkg/testing/golden.h): logs, one entry a line, each with its result and digests
// of the result's bytes and of the state behind it. Replicas of different builds must agree.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cctype>
#include <deque>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/escaping.h"
#include "pkg/base/siphash.h"
#include "pkg/kv/limits/database_meter.h"
#include "pkg/kv/limits/limit_entries.h"
#include "pkg/kv/loans/lender.h"
#include "pkg/kv/loans/loan_fixture_test.h"
#include "pkg/kv/moves/move_step.h"
#include "pkg/kv/moves/pass_reader.h"
#include "pkg/kv/replica_fixture_test.h"
#include "pkg/redis/command.h"
#include "pkg/redis/subscriber_counts.h"
#include "pkg/testing/golden.h"
#include "pkg/wire/import.h"

namespace kdb::kv {
namespace {

const hashcheck::HashRange kGoldenRange{.start = "key", .bytes = 1000};

constexpr std::string_view kAdvice =
    "Replicas of different builds would not agree. Let the change count from a new apply level on "
    "(pkg/kv/FORMAT.md), with a log of its own in testdata. Only before the first release: "
    "regenerate with KDB_REGENERATE_GOLDEN=1, and read the diff.";

// What stands before the separator; both go from `text`.
std::string_view Take(std::string_view separator, std::string_view& text) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + separator.size(), text.size()));
  return part;
}

// "kind option=value ... rest".
class Line {
 public:
  explicit Line(std::string_view text) : kind_(Take(" ", text)) {
    while (text.substr(0, text.find(' ')).find('=') != text.npos) {
      std::string_view value = Take(" ", text);
      const std::string_view option = Take("=", value);
      options_[option] = value;
    }
    rest_ = text;
  }

  std::string_view kind() const { return kind_; }
  std::string_view rest() const { return rest_; }
  bool Has(std::string_view option) const { return options_.contains(option); }
  std::string_view Text(std::string_view option) const { return options_.at(option); }
  template <typename T>
  T Number(std::string_view option, T otherwise) const {
    return Has(option) ? static_cast<T>(std::stoll(std::string(Text(option)))) : otherwise;
  }

 private:
  std::string_view kind_;
  std::map<std::string_view, std::string_view> options_;
  std::string_view rest_;
};

// On one line; of a long one the beginning, for the digest has it all.
std::string Printable(std::string_view bytes) {
  while (bytes.ends_with("\r\n")) bytes.remove_suffix(2);
  std::string line;
  for (const unsigned char c : bytes) {
    if (line.size() > 90) return line + "...";
    if (c == '\n') {
      line += ' ';
    } else if (std::isprint(c) != 0) {
      line += static_cast<char>(c);
    } else if (c != '\r') {
      line += fmt::format("\\x{:02x}", c);
    }
  }
  return line;
}

// Codes are those of pkg/wire/FORMAT.md.
std::string ResultText(std::string_view result) {
  if (result.empty()) return "";
  auto reply = wire::DecodeBatchReply(result);
  if (!reply.ok()) return Printable(result) + "\n";
  if (reply->code != wire::BatchCode::kExecuted) {
    return fmt::format("batch code {}, last {}\n", static_cast<int>(reply->code), reply->last);
  }
  std::string text;
  for (const wire::Result& op : reply->results) {
    if (op.code != wire::ResultCode::kReply) {
      text += fmt::format("code {}{}", static_cast<int>(op.code), op.reply.empty() ? "" : ": ");
    }
    if (op.lent) text += fmt::format(", slot {} is lent", *op.lent);
    text += Printable(op.reply) + "\n";
  }
  return text;
}

std::string LoanText(const wire::Op& op, std::string_view reply) {
  if (wire::IsLoanOp(op, wire::kRunCommand)) {
    const auto run = wire::DecodeLoanMessage<wire::RunAnswer>(reply).value();
    std::string steps;
    for (const int64_t used : run.steps) steps += fmt::format(", {} steps", used);
    return fmt::format("run: code {}, {} misses{}\n{}", static_cast<int>(run.code),
                       run.misses.size(), steps, ResultText(run.results));
  }
  const auto kind = wire::DecodeLoanMessage<wire::LoanOp>(op.commands[0][1]).value().kind;
  const auto answer = wire::DecodeLoanMessage<wire::LoanAnswer>(reply).value();
  return fmt::format("loan op {}: code {}, {} bytes\n", static_cast<int>(kind),
                     static_cast<int>(answer.code), answer.body.size());
}

// Applies a log to a replica of its own, and notes the commands in it.
class LogPlayer {
 public:
  explicit LogPlayer(std::set<std::string_view>& commands) : commands_(commands) {}

  std::string Play(const std::string& text) {
    const Line line(text);
    if (line.kind() == "round") return PlayRound(line);
    for (int n = line.Number("times", 1); n > 0; --n) Append(line);
    const std::vector<Payload> results = replica_.CatchUp(log_.log());
    if (results.empty()) {
      ADD_FAILURE() << "not applied: " << text;
      return "";
    }
    const std::string_view result = results.back().view();
    NoteCursor(result);
    return fmt::format("{}entry {}: result {:016x}, state {:016x}\n", ResultText(result),
                       log_.Last(), SipHash24({}, result), replica_.Digest());
  }

 private:
  // "round home=GID commands" begins one, with a peer or this group as its home. The option `do`
  // lists its next steps. The digest of the state covers the results of all their entries.
  std::string PlayRound(const Line& line) {
    log_.now_ms += line.Number("after", int64_t{0});
    if (line.Has("home")) BeginRound(line);
    const wire::Run& run = round_->run;
    const wire::LoanOp ask{
        .kind = wire::LoanKind::kAsk, .id = run.id, .lender = LoanPeers::kLender};
    for (std::string_view steps = line.Text("do"); !steps.empty();) {
      const std::string_view step = Take(",", steps);
      if (step == "borrow") round_->Borrow();
      if (step == "run") round_->Run();
      if (step == "commit") round_->Commit();
      if (step == "ask") round_->Send(run.id.home, ask);
      if (step == "finish") round_->Finish();
    }
    return fmt::format("{}entry {}: state {:016x}\n", std::exchange(round_text_, {}), log_.Last(),
                       replica_.Digest());
  }

  void BeginRound(const Line& line) {
    if (!peers_) peers_.emplace(ShardOptions(), replica_.state().stats().apply_level);
    std::vector<wire::Op> ops;
    for (std::string_view rest = line.rest(); !rest.empty();) {
      ops.push_back(OpOf(line, Take("; ", rest)));
    }
    if (line.Has("peers_ahead"))
      peers_->PutAhead(log_.now_ms, line.Number("peers_ahead", int64_t{0}));
    const uint64_t home = line.Number("home", kTestGid);
    const wire::LoanId id{home, peers_->LogTimeOf(home, log_.now_ms + 1000), 1, log_.Last()};
    round_.emplace(id, ops, LoanPeers::Owner, [this](uint64_t gid, const wire::Op& op) {
      std::string reply = gid == kTestGid ? LoanReply(op) : peers_->Reply(gid, op, log_.now_ms);
      round_text_ += fmt::format("group {}, {}", gid, LoanText(op, reply));
      return reply;
    });
    round_->run.claimant = {id.low, id.deadline_ms};
    round_->run.no_room = line.Has("full");
    if (line.Has("home_level")) round_->home_level = line.Number("home_level", uint32_t{0});
    if (line.Has("steps")) round_->run.steps.assign(ops.size(), line.Number("steps", int64_t{0}));
  }

  std::string LoanReply(const wire::Op& op) {
    if (wire::IsLoanOp(op, wire::kFetchCommand)) {
      return Fetch(kTestGid, replica_.engine(), op.commands[0][1]).value();
    }
    ++seq_;
    log_.Batch({session_, seq_, seq_, /*may_step=*/true, /*may_borrow=*/true}, {op});
    const Payload result = replica_.CatchUp(log_.log()).at(0);
    return std::string(wire::DecodeBatchReply(result.view()).value().results.at(0).reply);
  }

  // With continues=1, an op gets the newest cursor.
  void NoteCursor(std::string_view result) {
    const auto reply = wire::DecodeBatchReply(result);
    if (!reply.ok()) return;
    for (const wire::Result& op : reply->results) {
      if (op.code == wire::ResultCode::kUnfinished) cursor_ = op.reply;
    }
  }

  void Append(const Line& line) {
    log_.now_ms += line.Number("after", int64_t{0});
    const std::string_view kind = line.kind();
    const uint64_t session = line.Number("session", session_);
    if (kind == "no_op") log_.NoOp();
    if (kind == "batch" || kind == "transaction") AppendBatch(line, session);
    if (kind == "open_session") {
      session_ = log_.Add(EntryKind::kOpenSession);
      seq_ = 0;
    }
    if (kind == "close_session") log_.Add(EntryKind::kCloseSession, EncodeSessions({session}));
    if (kind == "expire_sessions") log_.Add(EntryKind::kExpireSessions, EncodeSessions({session}));
    if (kind == "tick") log_.Add(EntryKind::kTick);
    if (kind == "expire_keys") {
      const ExpireKeys step{.from = line.Number("from", shard::Slot{0}),
                            .limit = line.Number("limit", uint32_t{512}),
                            .budget_bytes = line.Number("budget", uint64_t{0})};
      log_.Add(EntryKind::kExpireKeys, EncodeExpireKeys(step));
    }
    if (kind == "own_slots") {
      log_.Own(*shard::ParseSlots(line.Text("slots")), line.Number("epoch", uint64_t{1}),
               line.Number("assignment", uint64_t{1}));
    }
    if (kind == "raise_level") {
      log_.Add(EntryKind::kRaiseLevel, EncodeRaiseLevel(line.Number("level", uint32_t{0})));
    }
    if (kind == "move_step") AppendMoveStep(line);
    if (kind == "import") AppendImport(line, session);
    if (kind == "set_limit") AppendLimit(line);
    if (kind == "measure") AppendMeasurement(line);
    if (kind == "hash_check") log_.Add(EntryKind::kHashCheck);
    if (kind == "hash_range") log_.Add(EntryKind::kHashCheck, EncodeHashRange(kGoldenRange));
    if (kind == "hash_verdict") {
      log_.Add(EntryKind::kHashVerdict, EncodeStateHash({.index = log_.Last(), .digest = 1}));
    }
    if (kind == "digest_check") log_.Add(EntryKind::kDigestCheck);
    if (kind == "digest_verdict") {
      log_.Add(EntryKind::kDigestVerdict, EncodeDigestVerdict({{log_.Last(), 1}, 1}));
    }
    if (kind == "malformed") log_.Add(line.Number("kind", EntryKind::kBatch), "bad");
    if (kind == "remove_member") {
      log_.Conf(replica_.state().applied().membership,
                {{{raft::ConfChangeKind::kRemove, line.Number("id", raft::NodeId{1})}}, ""});
    }
  }

  void AppendLimit(const Line& line) {
    log_.Add(EntryKind::kSetLimit,
             EncodeLimitChange({line.Number("db", uint8_t{0}), line.Number("max", uint64_t{0}),
                                line.Has("evicts"), line.Has("confirmed")}));
  }

  void AppendMeasurement(const Line& line) {
    const auto database = line.Number("db", uint8_t{0});
    const auto limit = exec::DatabaseRecordOf(replica_.engine(), database).value().limit;
    Measurement measurement{
        .database = database,
        .revision = line.Number("revision", limit.revision),
        .unmeasured_bytes = limit.unmeasured_bytes,
        .used_bytes = EstimateDatabase(replica_.engine(), database).value().likely,
        .overdue = line.Has("overdue"),
        .eviction = {line.Number("keys", uint64_t{100}), line.Number("budget", uint64_t{100'000})}};
    if (line.Has("oversized")) measurement.eviction.oversized = line.Text("oversized");
    log_.Add(EntryKind::kMeasurement, EncodeMeasurement(measurement));
  }

  void AppendMoveStep(const Line& line) {
    log_.Add(EntryKind::kMoveStep,
             EncodeMoveStep({.kind = line.Number("kind", MoveStep::Kind::kExport),
                             .move = line.Number("move", uint64_t{0}),
                             .attempt = line.Number("attempt", uint64_t{0}),
                             .peer = line.Number("peer", uint64_t{0}),
                             .slots = *shard::ParseSlots(line.Text("slots"))}));
    // A `put` brings back the records that the slots had when they were last frozen.
    if (line.Number("kind", MoveStep::Kind::kExport) != MoveStep::Kind::kFreeze) return;
    DirtyRecords all(SIZE_MAX);
    all.Start(*shard::ParseSlots(line.Text("slots")));
    frozen_records_ = PassReader(replica_.engine(), all.Take()).Next(SIZE_MAX).value();
  }

  void AppendImport(const Line& line, uint64_t session) {
    wire::Import import{.kind = line.Number("kind", wire::ImportKind::kBegin),
                        .move = line.Number("move", uint64_t{0}),
                        .attempt = line.Number("attempt", uint64_t{0}),
                        .level = line.Number("level", uint32_t{0}),
                        .rev = line.Number("rev", uint64_t{0}),
                        .log_time_ms = log_.now_ms + line.Number("ahead", int64_t{0}),
                        .slots = *shard::ParseSlots(line.Text("slots"))};
    if (line.Has("expired")) import.expired_until_ms = log_.now_ms;
    if (line.Has("clock")) {
      const int64_t ahead_ms = line.Number("ahead", int64_t{0});
      import.clock = wire::SourceClock{
          .right_from_ms =
              ahead_ms > 0 ? exec::LogCalendar(log_.now_ms, ahead_ms).right_from_ms() : 0,
          .offset_ms = line.Number("offset", int64_t{0})};
    }
    if (import.kind == wire::ImportKind::kPut) import.changes = frozen_records_;
    if (import.kind == wire::ImportKind::kSeal) {
      import.counts = {
          {.keys = line.Number("keys", uint64_t{0}),
           .expires = line.Number("expires", uint64_t{0}),
           .deletion = line.Number("deletion", uint64_t{0}) }};
    }
    const std::string argument = EncodeImport(import);
    wire::Op op;
    op.commands = {{import.kind == wire::ImportKind::kOwn ? "kdb.own" : "kdb.import", argument}};
    ++seq_;
    log_.Batch({session, seq_, seq_}, {op});
  }

  // The session's next, unless the line says which. With op_memory the leader has stamped it.
  void AppendBatch(const Line& line, uint64_t session) {
    std::vector<wire::Op> ops;
    if (line.kind() == "transaction") {
      ops.push_back(Transaction(line));
    } else {
      for (std::string_view rest = line.rest(); !rest.empty();) {
        ops.push_back(OpOf(line, Take("; ", rest)));
      }
    }
    const uint64_t seq = line.Has("seq") ? line.Number("seq", seq_) : ++seq_;
    const uint64_t ack_below = line.Number("ack_below", seq);
    const bool throttled = line.Has("throttled");
    const bool may_borrow = line.Number("may_borrow", throttled);
    std::string batch = EncodedBatch(
        {session, seq, ack_below, line.Number("may_step", may_borrow), may_borrow, throttled}, ops);
    batch.resize(batch.size() - line.Number("cut", size_t{0}));
    if (!line.Has("op_memory")) return static_cast<void>(log_.Add(EntryKind::kBatch, batch));
    redis::SubscriberCounts counts;
    counts.Add(redis::SubscriberCounts::Kind::kChannel, "c", line.Number("subscribers", 0U));
    const BatchStamp stamp{
        .right_from_ms = line.Number("right_from", int64_t{0}),
        .max_op_bytes = line.Number("op_memory", uint64_t{0}),
        .subscribers = line.Has("subscribers") ? counts.encoded() : std::string_view()};
    log_.Add(EntryKind::kStampedBatch, EncodeBatchStamp(stamp) + batch);
  }

  wire::Op OpOf(const Line& line, std::string_view text) {
    wire::Op op = CommandOp(text, line.Number("db", uint8_t{0}));
    if (line.Has("escaped")) Unescape(op.commands[0]);
    const redis::Command* command = nullptr;
    if (redis::Resolve(op.commands[0], &command).ok()) commands_.insert(command->name);
    op.kind = line.Number("kind", op.kind);
    op.resp_version = line.Number("resp", op.resp_version);
    op.bounded_reply = line.Number("bounded_reply", false);
    op.resume = line.Number("resume", false);
    op.no_room = line.Number("no_room", false);
    op.throttled = line.Number("throttled", false);
    op.may_defer = line.Number("may_defer", false);
    op.has_script_texts = line.Number("has_texts", false);
    op.reports_keys = line.Number("reports_keys", false);
    if (line.Has("continues")) op.cursor = cursor_;
    op.user = UserOf(line);
    if (line.Has("not_after")) op.not_after_ms = log_.now_ms + line.Number("not_after", int64_t{0});
    if (line.Has("slot")) op.slots = {line.Number("slot", shard::Slot{0})};
    return op;
  }

  // user=NAME,RULE,...
  std::string_view UserOf(const Line& line) {
    if (!line.Has("user")) return {};
    std::string& user = unescaped_.emplace_back(line.Text("user"));
    std::ranges::replace(user, ',', ' ');
    return user;
  }

  // With escaped=1, arguments may have the escapes of C.
  void Unescape(wire::CommandArgs& args) {
    for (std::string_view& arg : args) {
      EXPECT_TRUE(absl::CUnescape({arg.data(), arg.size()}, &unescaped_.emplace_back())) << arg;
      arg = unescaped_.back();
    }
  }

  // watch=KEY:VERSION,...
  wire::Op Transaction(const Line& line) {
    std::vector<std::string_view> commands;
    for (std::string_view rest = line.rest(); !rest.empty();) commands.push_back(Take("; ", rest));
    std::vector<wire::Watch> watches;
    std::string_view watched = line.Has("watch") ? line.Text("watch") : "";
    while (!watched.empty()) {
      std::string_view version = Take(",", watched);
      const std::string_view key = Take(":", version);
      watches.push_back({.key = key, .rev = std::stoull(std::string(version))});
    }
    wire::Op op = TransactionOp(commands, watches);
    op.resp_version = line.Number("resp", op.resp_version);
    op.user = UserOf(line);
    return op;
  }

  std::set<std::string_view>& commands_;
  LogBuilder log_;
  Replica replica_;
  uint64_t session_ = 0;  // the newest
  uint64_t seq_ = 0;      // its last
  std::string frozen_records_;
  std::string cursor_;
  std::deque<std::string> unescaped_;
  std::optional<LoanPeers> peers_;
  std::optional<TestRound> round_;
  std::string round_text_;
};

TEST(GoldenLogTest, ResultsAndStateStayTheSameWithinAnApplyLevel) {
  const std::vector<std::string> files = testing::GoldenFiles();
  ASSERT_FALSE(files.empty()) << "run it in pkg/kv";
  std::set<std::string_view> commands;
  for (const std::string& file : files) {
    SCOPED_TRACE(file);
    LogPlayer player(commands);
    testing::CheckGolden(
        file, [&player](const std::string& line) { return player.Play(line); }, kAdvice);
  }
  for (const redis::Command* command : redis::AllCommands()) {
    const bool elsewhere =
        command->route == redis::Route::kProxy || command->route == redis::Route::kCatalog;
    EXPECT_TRUE(elsewhere || commands.contains(command->name))
        << command->name << " is in no log of testdata";
  }
}

}  // namespace
}  // namespace kdb::kv
