#include "pkg/testing/sim/order/connection.h"

#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/sha1.h"
#include "pkg/redis/table/internal_commands.h"

namespace kdb::order {
namespace {

const redis::Command& RowOf(const Words& words) {
  if (words[0] == redis::kKdbWatch.name) return redis::kKdbWatch;
  const std::vector<std::string_view> args(words.begin(), words.end());
  const redis::Command* command = nullptr;
  const absl::Status resolved = redis::Resolve(args, &command);
  KDB_CHECK(resolved.ok(), "{}", resolved.ToString());
  return *command;
}

}  // namespace

Connection::Connection(Parts parts, Random random)
    : parts_(std::move(parts)), random_(random), id_(parts_.history.NewConnection()) {}

void Connection::SendPipeline() {
  Workload& workload = parts_.workload;
  if (family_ == kSharedFamily) family_ = workload.TakeFamily();
  if (!workload.prepared()) {
    Send(workload.Prepare(), [&workload](const auto&, const auto&) { workload.NotePrepared(); });
  }
  if (random_.OneIn(12)) return WriteBesideReader();
  if (random_.OneIn(10)) return WriteBesideLoan();
  // A script is tried as a read only while its connection has no write under way.
  const bool polls = undelivered_.empty() && random_.OneIn(3);
  for (uint64_t left = polls ? 1 + random_.Uniform(6) : 0; left > 0; --left) {
    Send(workload.SeldomWritingScript());
  }
  if (polls && random_.OneIn(2)) return;
  if (random_.OneIn(12)) SendScriptBurst();
  if (random_.OneIn(8)) SendDeletes();
  if (random_.OneIn(8)) SendWatched();
  for (uint64_t pairs = random_.OneIn(4) ? 1 + random_.Uniform(3) : 0; pairs > 0; --pairs) {
    Send(workload.Data(family_));
    Send(workload.Push());
  }
  for (uint64_t left = 1 + random_.Uniform(8); left > 0; --left) Send(workload.Any(family_));
}

// The scripts stay at one place, or alternate between two, three or all of them.
void Connection::SendScriptBurst() {
  const bool proven = random_.OneIn(4);
  const size_t stride = random_.Uniform(4);
  size_t place = random_.Uniform(kPlaces);
  for (uint64_t left = 12 + random_.Uniform(48); left > 0; --left) {
    place = (place + stride) % kPlaces;
    Send(parts_.workload.UsualScript(place, proven));
    if (random_.OneIn(12)) Send(parts_.workload.Any(family_));
  }
}

// A write and its release, or many deletes, with other calls in between.
void Connection::SendDeletes() {
  Workload& workload = parts_.workload;
  Send(random_.OneIn(3) ? workload.Push() : workload.Data(family_));
  for (uint64_t left = random_.OneIn(3) ? 8 + random_.Uniform(8) : 1; left > 0; --left) {
    Send(workload.Delete(random_.Uniform(kPlaces)));
    if (random_.OneIn(6)) Send(workload.Any(family_));
  }
}

void Connection::SendWatched() {
  const size_t log = random_.Uniform(kPlaces);
  const std::string key = parts_.history.keys().Log(log);
  const size_t watch_call = parts_.history.calls().size();
  const auto commit = [this, log, watch_call](const routing::WatchedKey& watch, const Call& read) {
    const size_t number = parts_.history.calls().size();
    const auto check = [this, number, seen = read.accesses[0].seen](const Call& call, const auto&) {
      if (call.accesses[0].seen == seen) return;
      parts_.history.Blame(Rule::kOnce, "WATCH missed a change", {number});
    };
    const Access write{Access::kAppend, random_.OneIn(2) ? log : random_.Uniform(kLogs)};
    Call transaction = parts_.workload.Transaction({{Access::kLength, log}, write});
    transaction.watch = Watch{.log = log, .call = watch_call, .absent = watch.version % 2 == 1};
    Send(std::move(transaction), check, {watch});
  };
  Send({.commands = {Words{std::string(redis::kKdbWatch.name), key}}},
       [=, this](const Call&, const resp::Reply& reply) {
         const routing::WatchedKey watch{key, static_cast<uint64_t>(reply.elements.at(0).integer)};
         Send(parts_.workload.Plain(Access::kLength, log),
              [=](const Call& read, const resp::Reply&) { commit(watch, read); });
       });
}

void Connection::WriteBesideReader() {
  Send(parts_.workload.Plain(random_.OneIn(3) ? Access::kRemove : Access::kSet, family_));
  Consumer().PollFamily(family_, /*times=*/8);
}

void Connection::PollFamily(size_t family, int times) {
  if (times == 0) return;
  Send(parts_.workload.Plain(random_.OneIn(4) ? Access::kCount : Access::kValues, family),
       [=, this](const auto&, const auto&) { PollFamily(family, times - 1); });
}

// The write probably finds its slot lent. The next call names another slot of the same group.
void Connection::WriteBesideLoan() {
  Workload& workload = parts_.workload;
  const size_t lent = random_.Uniform(kPlaces - 2);
  const size_t beside = lent ^ 1;
  Consumer().Send(workload.Transaction({{Access::kAppend, lent}, {Access::kAppend, kPlaces - 1}}));
  Send(workload.Plain(Access::kLength, beside), [=, this, &workload](const auto&, const auto&) {
    Send(workload.Plain(Access::kAppend, lent));
    if (random_.OneIn(2)) return Send(workload.Plain(Access::kAppend, kPlaces + beside));
    // The pause lets the loan end between the write and the script.
    Consumer().Send(workload.Plain(Access::kLength, beside), [=, this, &workload](const auto&,
                                                                                  const auto&) {
      Send(workload.Unproven("next slot", {{Access::kAppend, beside}, {Access::kAppend, lent}}));
    });
  });
}

Connection& Connection::Consumer() {
  if (consumer_ == nullptr) consumer_ = std::make_unique<Connection>(parts_, random_);
  return *consumer_;
}

void Connection::ReadAllLogs() {
  for (size_t log = 0; log < kLogs; ++log) Send(parts_.workload.Plain(Access::kContent, log));
}

void Connection::Close() {
  parts_.router.Forget(client_);
  if (consumer_ != nullptr) consumer_->Close();
}

size_t Connection::under_way() const {
  return undelivered_.size() + *posted_ + (consumer_ == nullptr ? 0 : consumer_->under_way());
}

void Connection::Send(Call call, Then then, std::vector<routing::WatchedKey> watches) {
  call.connection = id_;
  Words& words = call.commands[0];
  if (words[0] == "eval" && known_scripts_.contains(words[1]) && random_.OneIn(2)) {
    words[0] = "evalsha";
  }
  const size_t number = parts_.history.Add(std::move(call));
  undelivered_.push_back(number);
  parts_.trace(number);
  Submit(parts_.history.calls()[number], std::move(watches),
         [this, number, then = std::move(then)](const std::string& bytes) {
           OnReply(number, bytes, then);
         });
}

void Connection::Submit(const Call& call, std::vector<routing::WatchedKey> watches,
                        routing::ReplyDone done) {
  const routing::ClientMode mode(resp::Version::kResp2, call.database);
  if (call.commands.size() == 1) {
    Words words = call.commands[0];
    if (words[0] == "evalsha") words[1] = Sha1Hex(words[1]);  // the history keeps the text
    return parts_.router.Submit(RowOf(words), {words.begin(), words.end()}, mode, client_,
                                std::move(done));
  }
  std::vector<routing::QueuedCommand> queued;
  for (const Words& words : call.commands) {
    queued.emplace_back().command = &RowOf(words);
    for (const std::string& word : words) queued.back().args.Add(word);
  }
  parts_.router.SubmitTransaction(std::move(queued), std::move(watches), mode, client_,
                                  std::move(done));
}

void Connection::OnReply(size_t number, const std::string& bytes, const Then& then) {
  History& history = parts_.history;
  history.Answer(number, bytes);
  while (!undelivered_.empty() &&
         history.calls()[undelivered_.front()].outcome != Outcome::kUnanswered) {
    history.Deliver(undelivered_.front());
    undelivered_.pop_front();
  }
  parts_.trace(number);
  const Call& call = history.calls()[number];
  if (call.outcome != Outcome::kDone) return;
  if (parts_.workload.options().digests && call.commands[0][0] == "eval") {
    known_scripts_.insert(call.commands[0][1]);
  }
  if (then) Later([then, &call, bytes] { then(call, resp::ReadReply(bytes).value()); });
  if (call.pushes || call.deletes || (call.is_data && history.promises().strict_order)) {
    Later([this, number] { LookForDataBefore(number); });
  }
}

// Acts as a consumer that the call has woken, or as the next holder of the lock that it has
// released. Only unanswered writes can still be missing.
void Connection::LookForDataBefore(size_t number) {
  const bool follows_pushes = parts_.history.calls()[number].deletes;
  std::set<size_t> logs;
  for (const size_t earlier : undelivered_) {
    const Call& call = parts_.history.calls()[earlier];
    if (earlier > number || call.outcome != Outcome::kUnanswered) continue;
    if (!call.is_data && !follows_pushes) continue;
    for (const Access& access : call.accesses) {
      if (access.kind == Access::kAppend) logs.insert(access.object);
    }
  }
  for (const size_t log : logs) Consumer().Send(parts_.workload.Plain(Access::kLength, log));
}

void Connection::Later(std::function<void()> task) {
  ++*posted_;
  parts_.executor.Post([weak = std::weak_ptr(posted_), task = std::move(task)] {
    const std::shared_ptr<size_t> posted = weak.lock();
    if (posted == nullptr) return;
    --*posted;
    task();
  });
}

}  // namespace kdb::order
