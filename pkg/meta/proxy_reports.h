// The proxies' counts of commands with keys in several slots. Only meta's leader has them, and only
// in memory: every report repeats all that its proxy has counted since it started.
// Reports also name the hot keys of the last few seconds.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "proto/meta.pb.h"
#include "proto/rescue.pb.h"

namespace kdb::meta {

// The groups' part of the counts.
struct GroupCounts {
  uint64_t undeclared_scripts = 0;
  uint64_t whole_database_calls = 0;  // in scripts
};

// Thread-safe.
class ProxyReports {
 public:
  // A proxy that is silent for this long has stopped, and its counts are dropped.
  static constexpr std::chrono::seconds kForgetAfter{30};
  // Proxies report every 5 s. This leaves room for one report that went to the old leader.
  static constexpr std::chrono::seconds kHearAllWithin{12};
  static constexpr size_t kMaxProxies = 1024;
  static constexpr int kMaxCounts = 128;   // per report
  static constexpr int kMaxExamples = 5;   // per count; more are dropped
  static constexpr size_t kMaxText = 128;  // bytes of a name; longer examples are cut
  static constexpr char kUndeclared[] = "eval (undeclared keys)";
  static constexpr char kWholeDatabase[] = "eval (whole database)";
  static constexpr int kMaxPatterns = 64;  // per report and per reply; more are dropped
  static constexpr int kMaxHotKeys = 64;   // likewise
  // A round costs several times a plain command, so this share already takes much of the capacity.
  static constexpr uint32_t kManyAtomicPercent = 10;
  static constexpr uint64_t kFewestCommandsToJudge = 1000;

  // `clock` outlives the object.
  explicit ProxyReports(const Clock& clock) : clock_(clock) {}

  // This server has become leader, at most a moment ago.
  void StartLeading(uint64_t term);

  // INVALID_ARGUMENT: a name is missing or too long, or there are too many counts.
  // RESOURCE_EXHAUSTED: kMaxProxies others report already.
  absl::Status Record(const metapb::ReportProxyRequest& report);
  // Tells `proxy` how long ago another proxy reached every group.
  metapb::ReportProxyReply ReplyTo(const std::string& proxy);
  // `term` is that of this leader. The groups' counts become rows of their own.
  metapb::ListCrossSlotReply List(uint64_t term, const GroupCounts& groups);
  // Returns the names of the rows of List that need one group.
  std::set<std::string> OneGroupCommands(const GroupCounts& groups);
  // Adds the hot keys of recent reports.
  void FillHotKeys(metapb::ListWeightsReply& reply);
  // Adds the proxies and their catalog versions.
  void FillSurvey(uint64_t term, rescuepb::SurveyReply& reply);
  // Returns the proxies that have reported within kHearAllWithin.
  metapb::RunningProxies Running(uint64_t term);
  // Whether this leader has led long enough to hear every running proxy.
  bool HasHeardAll(uint64_t term);
  // Returns the time since which this leader gets the proxies' reports: now, if `term` is new.
  SteadyTime HearsSince(uint64_t term);
  // Returns the host of a running proxy that does not support `apply_level`.
  std::optional<std::string> HostBelow(uint32_t apply_level);

 private:
  struct Report {
    SteadyTime at;
    metapb::ReportProxyRequest counted;
  };

  void ForgetSilentLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool HasHeardAllLocked(uint64_t term) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Clock& clock_;

  Mutex mu_;
  uint64_t term_ ABSL_GUARDED_BY(mu_) = 0;
  // The start of the term, or the last report that was refused for lack of room.
  SteadyTime hears_all_since_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, Report> reports_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::meta
