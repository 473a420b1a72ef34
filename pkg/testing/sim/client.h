// A client of a proxy: closed-loop, with some commands under way at once and random pauses.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/base/random.h"
#include "pkg/routing/client_handle.h"
#include "pkg/routing/router.h"
#include "pkg/testing/sim/op_log.h"
#include "pkg/testing/sim/sim_proxy.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// A TTL (ms) that no run reaches, whatever its clocks do.
inline constexpr std::string_view kOutlivesAll = "36000000";

// The keys that a wide MSET writes, and the value that it gives them first and then overwrites.
inline constexpr size_t kWideKeys = 160;
inline constexpr std::string_view kOverwritten = "overwritten";

// Not thread-safe. Keys by their first letters, for the checks:
//   r  registers: SET, GET, DEL, APPEND      n  numbers: INCR, INCRBY, GET, SET, DEL
//   c  counters: INCR and GET only           a  logs: APPEND of unique words and GET only
//   p  pairs, "p<i>{p}x" and "...y": MSET of one value, MGET
//   t  SET with a TTL, half of them kOutlivesAll; GET
//   s  what scripts make of their time and random numbers: replicas must agree
//   x  accounts of two keys, whose sum stays 0: transactions with WATCH (transfers.cc)
//   w  in scenarios with moves: one wide MSET writes all of them (keyspace_calls.cc)
class Client {
 public:
  // All outlive it. `number`: unique in the simulation.
  Client(World& world, OpLog& log, SimProxy& proxy, int number);

  // All keys of the workload, except the wide ones.
  static std::vector<std::string> Keys(const Scenario& scenario);

  // Sends until Stop; again with each life of the proxy.
  void Start();
  void Stop() { stopped_ = true; }
  // Its connection breaks: what is under way is in doubt.
  void Reconnect();

  // Writes every key of the workload, or GETs them.
  void WriteAll();
  void ReadAll();

  size_t under_way() const { return under_way_; }
  // Answers that are not errors.
  uint64_t successes() const { return successes_; }

 private:
  void ScheduleNext();
  void Next();
  // The proxy may have died since the last command.
  void Connect();
  // What follows an answer that is no error.
  using Then = std::function<void(const Call&)>;
  void Send(std::vector<std::string> args, Then then = {});
  // On the proxy's I/O thread: `submit` hands the call to its router.
  using SubmitCall = absl::AnyInvocable<void(const std::vector<std::string>&, routing::ReplyDone)>;
  void Post(std::vector<std::string> args, Then then, SubmitCall submit);
  void OnReply(uint64_t connection, size_t number, std::string_view reply, const Then& then);

  void Submit(const std::vector<std::string>& args, routing::ReplyDone done);
  // Sends `args`, which the log has as `call`.
  void SendAs(std::vector<std::string> call, std::vector<std::string> args, Then then = {});

  // These are in keyspace_calls.cc.
  void UseKeyspace();
  void WriteWide();
  void ReadWide();
  void ScanWide();
  // `found`: the keys so far, as elements of a reply.
  void ScanOn(const std::string& cursor, std::vector<std::string> found, routing::ReplyDone done);
  void LoadScript();
  void CountByScript();
  // Pipelines a few commands on one number. Some are calls of a script that seldom writes.
  void UseNumberByScript();

  static std::string AccountKey(const Scenario& scenario, uint64_t account, bool first);
  static std::vector<std::string> AccountKeys(const Scenario& scenario);
  std::string AccountKey(uint64_t account, bool first) const {
    return AccountKey(world_.scenario, account, first);
  }
  std::string AnyCounter();
  void UseAccount();
  void UseAllAccounts(bool write);
  void ReadAccount(uint64_t account);
  void Transfer(uint64_t account);
  void TransferFrom(const std::string& from, int64_t balance, const std::string& to,
                    uint64_t version);
  // `call`: as the log has it.
  void SendTransaction(std::vector<std::string> call,
                       const std::vector<std::vector<std::string>>& commands,
                       std::vector<routing::WatchedKey> watches);

  std::vector<std::string> DrawCommand();
  std::vector<std::string> Draw();
  std::vector<std::string> DrawRegister();
  std::vector<std::string> DrawNumber();
  std::vector<std::string> DrawMany();
  std::vector<std::string> DrawPair();
  std::vector<std::string> WritePair(uint64_t pair);
  std::vector<std::string> DrawExpiring();
  std::vector<std::string> DrawScript();
  std::string Unique();
  std::string Long(std::string value) const;

  World& world_;
  OpLog& log_;
  SimProxy& proxy_;
  const int number_;
  const std::string name_;
  const bool reads_only_;
  Random random_;
  routing::ClientHandle order_;
  uint64_t proxy_life_ = 0;
  uint64_t connection_ = 0;  // replies to an earlier one are not heard
  size_t under_way_ = 0;
  bool scheduled_ = false;
  bool stopped_ = false;
  std::string script_sha_;  // empty until this client has loaded the script
  uint64_t values_ = 0;
  uint64_t successes_ = 0;
};

}  // namespace kdb::sim
