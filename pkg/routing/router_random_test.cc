// Exactly once, in order, and transactions as a whole, under random faults: clients append tokens
// to lists and read them back through broken links, elections, busy shards, forgotten sessions and
// slots that move, also out of a group that then leaves. KDB_SEED=n runs one seed.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/routing/model_cluster_test.h"
#include "pkg/routing/router_fixture_test.h"
#include "pkg/testing/seeds.h"

namespace kdb::routing {
namespace {

using std::chrono::milliseconds;

constexpr int kClients = 6;
constexpr int kCommands = 120;  // per client
constexpr int kSeeds = 300;
constexpr int kSeedsWithMoves = 100;  // each takes longer

constexpr redis::Command kWatch{.name = "kdb.watch",
                                .arity = -2,
                                .flags = redis::kReadonly,
                                .first_key = 1,
                                .last_key = -1,
                                .key_step = 1,
                                .route = redis::Route::kSingle,
                                .level = 1};

// The model's writes beside APPEND.
constexpr redis::Command kAppendAll{.name = "appendall",
                                    .arity = 2,
                                    .flags = redis::kWrite,
                                    .route = redis::Route::kAllGroups,
                                    .merge = redis::Merge::kSum};
constexpr redis::Command kAppendMany{.name = "appendmany",
                                     .arity = -3,
                                     .flags = redis::kWrite,
                                     .first_key = 1,
                                     .last_key = -1,
                                     .key_step = 2,
                                     .route = redis::Route::kSplitKeys,
                                     .merge = redis::Merge::kSum};
constexpr redis::Command kModelScript{.name = "script",
                                      .arity = 3,
                                      .flags = redis::kMovableKeys,
                                      .first_key = 1,
                                      .last_key = 1,
                                      .key_step = 1,
                                      .route = redis::Route::kSingle,
                                      .may_write = true,
                                      .traits = redis::kEvaluates};

struct Trouble {
  bool faults = false;
  bool moves = false;
};

// One client's command: a token appended to a list, or a look at the list. A transaction does it
// with two lists; or it appends to a list that was watched and still is as it was seen then.
struct Step {
  bool read = false;
  std::vector<size_t> lists;
  std::string token;
  bool watched = false;
  bool atomic = true;
  std::string seen;
  std::string reply;  // empty: none yet

  bool On(size_t list) const { return std::find(lists.begin(), lists.end(), list) != lists.end(); }
  bool acknowledged() const { return reply[0] == ':' || reply.find("\r\n:") == 2; }
  // It must not have happened.
  bool refused() const {
    return reply.starts_with("-TIMEOUT") || reply.starts_with("-CROSSSLOT") || reply == "*-1\r\n";
  }
  // What a read saw, by list; none if it was refused.
  std::vector<std::string> Seen() const {
    const resp::Reply whole = *resp::ReadReply(reply);
    if (whole.type == resp::Reply::Type::kError) return {};
    if (whole.type != resp::Reply::Type::kArray) return {std::string(whole.text)};
    std::vector<std::string> values;
    for (const resp::Reply& element : whole.elements) values.emplace_back(element.text);
    return values;
  }
};

// Over all runs.
struct Tally {
  int executed = 0;  // transactions, as the next two
  int conflicts = 0;
  int apart = 0;
  int errors = 0;  // others than -CROSSSLOT
  int retired = 0;
  std::vector<Clock::Duration> waits;  // for replies
};

bool Holds(std::string_view list, std::string_view token) {
  size_t at = list.find(token);
  while (at != list.npos && at > 0 && list[at - 1] != ';') at = list.find(token, at + 1);
  return at != list.npos;
}

struct Client {
  ClientOrder order;
  std::vector<Step> steps;
  size_t answered = 0;
};

class RandomRun {
 public:
  RandomRun(uint64_t seed, Trouble trouble)
      : loop_(seed),
        executor_(loop_.NewExecutor("proxy")),
        links_(loop_, *executor_, faults_),
        trouble_(trouble) {
    Random random(seed);
    if (trouble.faults) {
      faults_.break_link_one_in = 20 + random.Uniform(200);
      faults_.busy_one_in = 5 + random.Uniform(50);
      faults_.disk_full = true;
      faults_.full_read_batches = true;
      faults_.large_reply_one_in = 2 + random.Uniform(10);
    }
    RouterOptions options;
    if (trouble.faults) options.max_batch_ops = 1 + random.Uniform(20);
    options.deadline = milliseconds(400);
    router_ = std::make_unique<Router>(options, links_, *executor_, clock_, Random(seed), metrics_);
    cluster_.emplace(loop_, links_, *router_, /*late_catalogs=*/random.OneIn(2));
    for (int i = 0; i < 4; ++i) {
      lists_.push_back(KeyIn(0, 1023, i * 7));
      cluster_->OwnerOf(shard::SlotOf(lists_.back())).Create(lists_.back());
    }
    clients_.resize(kClients);
  }

  void Run() {
    for (int i = 0; i < kClients; ++i) Pipeline(i);
    Fault();
    ASSERT_TRUE(loop_.RunUntil([this] { return Done(); }, std::chrono::seconds(600)));
    // What was told unknown may still happen, until its not_after.
    loop_.RunFor(std::chrono::seconds(30));
    EXPECT_TRUE(router_->idle());
    for (const auto& list : lists_) final_.push_back(Value(list));
    for (int i = 0; i < kClients; ++i) Check(i);
  }
  void AddTo(Tally* tally) const {
    tally->retired += cluster_->retired();
    tally->waits.insert(tally->waits.end(), waits_.begin(), waits_.end());
    for (const Client& client : clients_) {
      for (const Step& step : client.steps) {
        tally->executed += step.reply.starts_with("*") && step.reply != "*-1\r\n";
        tally->conflicts += step.reply == "*-1\r\n";
        tally->errors += step.reply.starts_with('-') && !step.reply.starts_with("-CROSSSLOT");
        tally->apart += step.reply.starts_with("-CROSSSLOT");
      }
    }
  }

 private:
  bool Done() const {
    for (const Client& client : clients_) {
      if (client.steps.size() < kCommands || client.answered < client.steps.size()) return false;
    }
    return true;
  }

  // Sends a few commands without waiting, then some more a little later.
  void Pipeline(int i) {
    Client& client = clients_[static_cast<size_t>(i)];
    uint64_t burst = 1 + loop_.random().Uniform(8);
    for (uint64_t n = 0; n < burst && client.steps.size() < kCommands; ++n) SendOne(i);
    if (client.steps.size() >= kCommands) return;
    executor_->PostAfter(milliseconds(loop_.random().Uniform(30)), [this, i] { Pipeline(i); });
  }

  Client& At(int i) { return clients_[static_cast<size_t>(i)]; }
  size_t AnyList() { return loop_.random().Uniform(lists_.size()); }

  void SendOne(int i) {
    if (loop_.random().OneIn(10)) return Watch(i, AnyList());
    if (loop_.random().OneIn(30)) return CountKeys(i);
    if (loop_.random().OneIn(8)) return SendOtherWrite(i);
    Step step;
    step.read = loop_.random().OneIn(2);
    step.lists.push_back(AnyList());
    if (loop_.random().OneIn(5)) {
      step.lists.push_back((step.lists[0] + 1 + loop_.random().Uniform(lists_.size() - 1)) %
                           lists_.size());
      return SendTransaction(i, std::move(step), {});
    }
    auto done = Add(i, &step);
    std::vector<std::string_view> args{step.read ? "get" : "append", lists_[step.lists[0]]};
    if (!step.read) args.push_back(step.token);
    router_->Submit(*redis::FindCommand(args[0]), args, resp::Version::kResp2, At(i).order,
                    std::move(done));
  }

  void CountKeys(int i) {
    router_->Submit(*redis::FindCommand("dbsize"), {"dbsize"}, resp::Version::kResp2, At(i).order,
                    [this](const std::string& reply) {
                      if (trouble_.faults && reply.starts_with("-TIMEOUT")) return;
                      EXPECT_EQ(reply, ":" + std::to_string(lists_.size()) + "\r\n");
                    });
  }

  // To all lists, to two that may be in different groups, or by a script.
  void SendOtherWrite(int i) {
    const uint64_t kind = loop_.random().Uniform(5);
    const redis::Command& command = kind == 0 ? kAppendAll : kind < 3 ? kAppendMany : kModelScript;
    const size_t count = kind == 0 ? lists_.size() : kind < 3 ? 2 : 1;
    Step step;
    step.atomic = false;
    const size_t first = AnyList();
    for (size_t n = 0; n < count; ++n) step.lists.push_back((first + n) % lists_.size());
    ReplyDone done = Add(i, &step);
    std::vector<std::string_view> args{command.name};
    for (size_t list : step.lists) args.insert(args.end(), {lists_[list], step.token});
    if (kind == 0) args = {command.name, step.token};
    router_->Submit(command, args, resp::Version::kResp2, At(i).order, std::move(done));
  }

  // The next step of a client: what to do with its reply.
  ReplyDone Add(int i, Step* step) {
    const size_t index = At(i).steps.size();
    step->token = std::to_string(i) + "." + std::to_string(index) + ";";
    At(i).steps.push_back(*step);
    return [this, i, index, sent = clock_.Monotonic()](std::string reply) {
      waits_.push_back(clock_.Monotonic() - sent);
      Client& c = At(i);
      EXPECT_TRUE(c.steps[index].reply.empty()) << "answered twice";
      c.steps[index].reply = std::move(reply);
      ++c.answered;
    };
  }

  void SendTransaction(int i, Step step, std::vector<WatchedKey> watches) {
    ReplyDone done = Add(i, &step);
    std::vector<QueuedCommand> commands(step.lists.size());
    for (size_t n = 0; n < commands.size(); ++n) {
      const std::string_view name = step.read ? "get" : "append";
      commands[n].command = redis::FindCommand(name);
      commands[n].args.Add(name);
      commands[n].args.Add(lists_[step.lists[n]]);
      if (!step.read) commands[n].args.Add(step.token);
    }
    router_->SubmitTransaction(std::move(commands), std::move(watches), resp::Version::kResp2,
                               At(i).order, std::move(done));
  }

  // WATCH, GET, and then an APPEND if nobody else was quicker.
  void Watch(int i, size_t list) {
    Ask(i, kWatch, list, [this, i, list](const resp::Reply& watched) {
      const auto version = static_cast<uint64_t>(watched.elements.at(0).integer);
      Ask(i, *redis::FindCommand("get"), list, [this, i, list, version](const resp::Reply& now) {
        if (At(i).steps.size() >= kCommands) return;
        Step step;
        step.lists.push_back(list);
        step.watched = true;
        step.seen = now.text;
        SendTransaction(i, std::move(step), {{lists_[list], version}});
      });
    });
  }
  void Ask(int i, const redis::Command& command, size_t list,
           std::function<void(const resp::Reply&)> then) {
    router_->Submit(command, {command.name, lists_[list]}, resp::Version::kResp2, At(i).order,
                    [then = std::move(then)](const std::string& text) {
                      const resp::Reply reply = *resp::ReadReply(text);
                      if (reply.type != resp::Reply::Type::kError) then(reply);
                    });
  }

  void Fault() {
    Random& random = loop_.random();
    if (trouble_.faults) Disturb(cluster_->group(1 + random.Uniform(ModelCluster::kGroups)));
    if (trouble_.moves && random.OneIn(2)) cluster_->MoveAnywhere(shard::SlotOf(lists_[AnyList()]));
    if (trouble_.moves && random.OneIn(20)) cluster_->ScaleIn();
    if (!Done()) loop_.After(milliseconds(random.Uniform(60)), [this] { Fault(); });
  }

  void Disturb(ModelGroup& group) {
    Random& random = loop_.random();
    switch (random.Uniform(8)) {
      case 0:
        group.Depose();
        loop_.After(milliseconds(random.Uniform(600)), [&group] { group.Elect(); });
        break;
      case 1:
        group.Elect();
        break;
      case 2:
        if (!random.OneIn(3)) break;
        group.Depose();
        group.ForgetSessions();
        group.Elect();
        break;
      default:
        break;
    }
  }

  // The tokens of client `i` in a list, as indexes into its steps, in order.
  std::vector<size_t> Tokens(std::string_view list, int i) const {
    std::vector<size_t> indexes;
    std::string mine = std::to_string(i) + ".";
    for (absl::string_view token :
         absl::StrSplit(absl::string_view(list.data(), list.size()), ';', absl::SkipEmpty())) {
      std::string text(token);
      if (text.starts_with(mine)) indexes.push_back(std::stoul(text.substr(mine.size())));
    }
    return indexes;
  }

  std::string Value(const std::string& list) {
    return cluster_->OwnerOf(shard::SlotOf(list)).data().at(list);
  }

  void Check(int i) {
    const std::vector<Step>& steps = At(i).steps;
    for (size_t list = 0; list < lists_.size(); ++list) {
      CheckList(i, list, Tokens(final_[list], i), steps.size(), "at the end");
    }
    std::vector<size_t> longest(lists_.size());  // that the client has seen
    for (size_t index = 0; index < steps.size(); ++index) {
      const Step& step = steps[index];
      if (!step.read) {
        if (step.atomic) CheckWhole(step, step.lists, final_);
        continue;
      }
      EXPECT_TRUE(step.refused() || !step.reply.starts_with('-')) << "a read: " << step.reply;
      const std::vector<std::string> seen = step.Seen();
      for (size_t n = 0; n < seen.size(); ++n) {
        CheckList(i, step.lists[n], Tokens(seen[n], i), index, "in a read");
        EXPECT_GE(seen[n].size(), std::exchange(longest[step.lists[n]], seen[n].size()))
            << step.token << " saw less than an earlier read";
      }
      if (seen.size() == 2) CheckSnapshot(step, seen);
    }
  }

  // A list as it must be when client `i` sent its first `sent` steps: in order, each token once,
  // all acknowledged ones, none of the refused.
  void CheckList(int i, size_t list, const std::vector<size_t>& tokens, size_t sent,
                 const char* when) {
    const std::vector<Step>& steps = At(i).steps;
    EXPECT_TRUE(std::is_sorted(tokens.begin(), tokens.end(), std::less_equal<>()))
        << when << ": out of order or doubled: " << ::testing::PrintToString(tokens)
        << " of client " << i << ", list " << list;
    std::set<size_t> there(tokens.begin(), tokens.end());
    for (size_t index : there) {
      EXPECT_LT(index, sent) << when << ": from the future";
      EXPECT_FALSE(steps[index].refused())
          << when << ": executed after " << steps[index].reply << ", step " << index;
    }
    for (size_t index = 0; index < sent; ++index) {
      if (steps[index].read || !steps[index].On(list) || !steps[index].acknowledged()) continue;
      EXPECT_EQ(there.count(index), 1u) << when << ": lost step " << index;
    }
  }

  // A transaction's token is in all of its lists or in none, and behind what was seen.
  static void CheckWhole(const Step& step, const std::vector<size_t>& lists,
                         const std::vector<std::string>& values) {
    const bool executed = Holds(values[lists[0]], step.token);
    EXPECT_EQ(executed, Holds(values[lists.back()], step.token)) << "half of " << step.token;
    if (!executed || !step.watched) return;
    EXPECT_TRUE(values[lists[0]].starts_with(step.seen + step.token))
        << step.token << " did not notice a change";
  }

  // Two lists that were read as one step have each transaction in both or in neither.
  void CheckSnapshot(const Step& read, const std::vector<std::string>& seen) {
    for (const Client& client : clients_) {
      for (const Step& step : client.steps) {
        if (step.read || !step.atomic || step.lists.size() < 2) continue;
        if (!step.On(read.lists[0]) || !step.On(read.lists[1])) continue;
        EXPECT_EQ(Holds(seen[0], step.token), Holds(seen[1], step.token))
            << read.token << " saw half of " << step.token;
      }
    }
  }

  testing::SimLoop loop_;
  testing::FakeClock clock_{loop_, 1'700'000'000'000};
  obs::Registry metrics_;
  ModelFaults faults_;
  std::unique_ptr<testing::SimExecutor> executor_;
  ModelLinks links_;
  const Trouble trouble_;
  std::vector<Clock::Duration> waits_;
  std::vector<std::string> lists_;
  std::vector<std::string> final_;  // their values at the end
  std::vector<Client> clients_;
  std::unique_ptr<Router> router_;
  std::optional<ModelCluster> cluster_;
};

Tally RunSeeds(Trouble trouble) {
  Tally tally;
  const testing::Seeds seeds = testing::SeedsToRun(trouble.moves ? kSeedsWithMoves : kSeeds);
  for (uint64_t seed = seeds.first; seed <= seeds.last && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("KDB_SEED=" + std::to_string(seed));
    RandomRun run(seed, trouble);
    run.Run();
    run.AddTo(&tally);
  }
  return tally;
}

TEST(RouterRandom, ExactlyOnceInOrderUnderFaults) {
  const Tally tally = RunSeeds({.faults = true});
  EXPECT_GT(tally.executed, 0);
  EXPECT_GT(tally.conflicts, 0);
}

TEST(RouterRandom, ExactlyOnceInOrderWhileSlotsMove) {
  const Tally tally = RunSeeds({.faults = true, .moves = true});
  EXPECT_GT(tally.executed, 0);
  EXPECT_GT(tally.apart, 0);
  EXPECT_GT(tally.retired, 0);
}

// Times are those of the model. Its freezes last up to 20 ms, and follow each other closely.
TEST(RouterRandom, MovesAloneCauseNoErrorAndShortPauses) {
  Tally tally = RunSeeds({.moves = true});
  EXPECT_GT(tally.retired, 0);
  EXPECT_EQ(tally.errors, 0);
  std::sort(tally.waits.begin(), tally.waits.end());
  const Clock::Duration p99 = tally.waits.at(tally.waits.size() * 99 / 100);
  EXPECT_LE(Seconds(p99), 0.050);
}

}  // namespace
}  // namespace kdb::routing
