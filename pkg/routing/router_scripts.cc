// Remembers the texts of scripts, and turns EVALSHA into EVAL for a group that lacks one. Tries
// scripts as reads.
#include <functional>
#include <utility>

#include "pkg/redis/parse.h"
#include "pkg/routing/router.h"
#include "pkg/wire/limits.h"

namespace kdb::routing {
namespace {

// Redis looks at the script of an EVAL only if the number of keys is right.
bool HasValidKeyCount(const OwnedArgs& args) {
  const int64_t count = redis::ParseInteger(args[2]).value_or(-1);
  return count >= 0 && static_cast<size_t>(count) <= args.size() - 3;
}

// Returns the text if the command names a known script by its digest.
ScriptTexts::Text NoteScript(ScriptTexts& texts, const redis::Command& command,
                             const OwnedArgs& args) {
  if (!command.is(redis::kAboutScripts) || command.is(redis::kCallsFunction)) return nullptr;
  if (command.is(redis::kByDigest)) return texts.Find(args[1]);
  if (redis::IsEval(command) && HasValidKeyCount(args)) texts.Add(args[1]);
  if (command.is(redis::kLoadsScript)) texts.Add(args[2]);
  if (command.is(redis::kFlushesScripts)) texts.Clear();
  return nullptr;
}

void ReplaceDigest(const std::string& text, const redis::Command*& command, OwnedArgs& args) {
  command = redis::FindCommand(redis::Writes(*command) ? "eval" : "eval_ro");
  OwnedArgs with_text;
  with_text.Reserve(args.size(), args.bytes() + text.size());
  with_text.Add(command->name);
  with_text.Add(text);
  for (size_t i = 2; i < args.size(); ++i) with_text.Add(args[i]);
  args = std::move(with_text);
}

// Whether the client's next op is a write, which could have shared a log entry with the script.
// Another call of the script does not count: such calls are tried together once it has credit.
bool HoldsUpWrite(const ShardOp& tried, const Lane& lane) {
  if (lane.waiting.empty()) return false;
  const ShardOp& next = lane.waiting.front();
  if (next.answered || !next.writes()) return false;
  return next.command != tried.command || next.args[1] != tried.args[1];
}

}  // namespace

void Router::NoteScripts(ShardOp& op) {
  if (options_.script_texts == nullptr) return;
  auto note = [&](size_t place, const redis::Command& command, const OwnedArgs& args) {
    ScriptTexts::Text text = NoteScript(*options_.script_texts, command, args);
    if (text != nullptr) op.script_texts.emplace_back(place, std::move(text));
  };
  if (op.transaction == nullptr) {
    note(0, *op.command, op.args);
  } else if ((cross_group_ != nullptr && !op.whole_database) ||
             !routes_.SpanGroups(op.slots)) {  // else nothing of it runs
    const std::vector<QueuedCommand>& commands = op.transaction->commands;
    for (size_t i = 0; i < commands.size(); ++i) note(i, *commands[i].command, commands[i].args);
  }
  // A group stores no script outside the log, so a read always brings its own.
  if (!op.script_texts.empty() && !op.writes()) AddScriptTexts(op);
}

// A script in another database has all of its keys in one slot, unless it selects database 0.
void Router::PlanScripts(ShardOp& op) {
  if (cross_group_ == nullptr || op.client == nullptr || op.database != 0 || op.whole_database)
    return;
  if (!op.has_command(redis::UsesUnnamedKeys)) return;
  if (table_ != nullptr && table_->serving_groups().size() == 1) return;
  const ScriptPlan plan = cross_group_->PlanScript(op);
  op.guards = plan == ScriptPlan::kGuarded;
  op.strays = plan == ScriptPlan::kBorrows;
}

// An op that a group has seen may have left a claim or a blocked slot there, which only the log
// ends.
bool Router::BeginTry(ShardOp& op, const GroupSession& session) {
  const bool is_new = op.tried_as == 0 && op.sent == Clock::Duration::zero();
  if (!is_new || session.apply_level() < kPriceLevel) return false;
  const uint64_t script = std::hash<std::string_view>()(op.args[1]) | 1;
  if (!tries_.Admit(script)) return false;
  op.tried_as = script;
  return true;
}

// The log deals with everything but a reply, also with slots that are refused.
void Router::OnTried(OpPtr op, const wire::Result& result) {
  if (op->answered) return Drop(std::move(op));
  const Lane& lane = *op->client->Find(op->gid);
  const bool replied = result.code == wire::ResultCode::kReply;
  const bool counts = replied && !lane.FollowsFailedTry(*op) && !routes_.BehindParked(*op);
  (counts ? metrics_.tries_answered : metrics_.tries_logged).Increment();
  if (counts && !HoldsUpWrite(*op, lane)) {
    tries_.NoteSuccess(op->tried_as);
  } else {
    tries_.NoteFailure(op->tried_as);
  }
  counts ? OnReply(std::move(op), result) : ReadAgain(std::move(op));
}

void Router::NoteScriptError(const ShardOp& op, std::string_view error) {
  if (options_.script_texts == nullptr || op.transaction != nullptr) return;
  if (!error.starts_with("-ERR Error compiling script") || op.args.size() < 3) return;
  options_.script_texts->Forget(op.args[redis::IsEval(*op.command) ? 1 : 2]);
}

void Router::AddScriptTexts(ShardOp& op) {
  for (const auto& [place, text] : std::exchange(op.script_texts, {})) {
    if (op.bytes() + text->size() > wire::kMaxRequestBytes) continue;
    if (op.transaction == nullptr) {
      ReplaceDigest(*text, op.command, op.args);
    } else {
      QueuedCommand& queued = op.transaction->commands[place];
      ReplaceDigest(*text, queued.command, queued.args);
      op.transaction->bytes += text->size();
    }
  }
}

}  // namespace kdb::routing
