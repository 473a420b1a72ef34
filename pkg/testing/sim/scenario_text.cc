// The text form of scenarios.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <concepts>

#include "absl/time/time.h"
#include "pkg/base/status.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/sim/expiry/clock_run.h"
#include "pkg/testing/sim/gray/cases.h"
#include "pkg/testing/sim/scenario.h"

namespace kdb::sim {
namespace {

template <typename RaftOptions, typename Visit>
void VisitLogSettings(RaftOptions& raft, Visit& visit) {
  visit("segment", raft.wal.segment_bytes);
  visit("spare-segments", raft.wal.spare_segments);
  visit("log-cache", raft.log_cache_bytes);
  visit("flush-log", raft.flush_log_bytes);
  visit("flush-every", raft.flush_interval);
  visit("log-keep", raft.log_keep_bytes);
  visit("log-step", raft.log_step_bytes);
  visit("log-hold", raft.log_hold_bytes);
}

template <typename Scenario, typename Visit>
void VisitRescueSettings(Scenario& s, Visit& visit) {
  visit("rescue", s.rescue);
  visit("lost-groups", s.lost_groups);
  visit("loss", s.loss);
  visit("returns", s.returns);
}

template <typename Scenario, typename Visit>
void VisitGraySettings(Scenario& s, Visit& visit) {
  visit("gray", s.gray);
  visit("course", s.lasting.course);
  visit("ailment", s.lasting.ailment);
  visit("in-meta", s.lasting.in_meta);
  visit("sick-delay", s.lasting.delay);
  visit("rate", s.lasting.rate);
}

template <typename Scenario, typename Visit>
void VisitMoveSettings(Scenario& s, Visit& visit) {
  visit("moves", s.moves);
  visit("empty-shards", s.empty_shards);
  visit("flushes", s.flushes);
  visit("move-gap", s.move_gap);
  visit("portion", s.mover.portion_slots);
  visit("op-bytes", s.mover.op_bytes);
  visit("freeze-records", s.mover.freeze_records);
  visit("freeze-limit", s.mover.freeze_limit);
  visit("catch-up-bytes", s.mover.catch_up_bytes);
  visit("precious-bytes", s.mover.precious_bytes);
  visit("dirty-bytes", s.replica.shard.local.max_dirty_bytes);
}

// Calls visit(name, setting) for all that a scenario has.
template <typename Scenario, typename Visit>
void VisitSettings(Scenario& s, Visit visit) {
  visit("seed", s.seed);
  visit("engine", s.engine);
  visit("metas", s.metas);
  visit("shards", s.shards);
  visit("servers", s.servers);
  visit("spare-servers", s.spare_servers);
  visit("proxies", s.proxies);
  visit("clients", s.clients_per_proxy);
  visit("quiet", s.quiet);
  visit("upgrades", s.upgrades);
  visit("pipeline", s.pipeline);
  visit("think", s.think);
  visit("apply-delay", s.apply_delay);
  visit("value", s.value_bytes);
  visit("faults", s.faults);
  visit("only", s.only);
  visit("gap", s.fault_gap);
  visit("time", s.fault_time);
  visit("calls", s.calls);
  visit("delay", s.calm.max_delay);
  VisitLogSettings(s.replica.raft, visit);
  visit("hash-range", s.replica.hash_check.range_bytes);
  visit("snapshot-rate", s.snapshot_bytes_per_second);
  visit("snapshot-part", s.snapshot_part_bytes);
  visit("window-batches", s.replica.shard.rules.session_window_batches);
  visit("window-bytes", s.replica.shard.rules.session_window_bytes);
  visit("expire-every", s.replica.expiry.keys_every);
  visit("silence", s.replica.expiry.session_silence);
  visit("silence-every", s.replica.expiry.sessions_every);
  visit("deadline", s.router.deadline);
  visit("batch-ops", s.router.max_batch_ops);
  VisitMoveSettings(s, visit);
  visit("batch-budget", s.replica.shard.rules.batch_budget_bytes);
  visit("queues", s.queues);
  visit("page-bytes", s.replica.shard.rules.limits.page_bytes);
  visit("backups", s.backups);
  visit("drawn", s.drawn);
  visit("newer", s.newer);
  visit("lulls", s.lulls);
  visit("own-settings", s.own_settings);
  visit("old-level", s.old_level);
  visit("copies", s.copies);
  visit("step-work", s.replica.shard.rules.limits.work_per_step);
  visit("at-once", s.replica.shard.rules.limits.elements_at_once);
  visit("lease-ms", s.replica.shard.rules.limits.copy_lease_ms);
  visit("deliveries", s.deliveries);
  visit("rounds", s.rounds);
  visit("bank", s.bank);
  visit("conditions", s.conditions);
  visit("order", s.order);
  visit("strict-order", s.router.strict_order);
  visit("leases", s.leases);
  visit("cold", s.cold);
  visit("clocks-return", s.clocks_return);
  visit("ttls", s.ttls);
  visit("clock-case", s.clock_case);
  visit("rollbacks", s.rollbacks);
  visit("finalize-after", s.finalize_after);
  VisitRescueSettings(s, visit);
  VisitGraySettings(s, visit);
}

std::string Print(std::integral auto value) { return std::to_string(value); }

std::string Print(std::chrono::nanoseconds value) {
  return absl::FormatDuration(absl::FromChrono(value));
}

template <typename Rep, typename Period>
std::string Print(const std::optional<std::chrono::duration<Rep, Period>>& value) {
  return value.has_value() ? Print(*value) : "never";
}

std::string Print(EngineKind engine) { return std::string(kEngineNames[static_cast<int>(engine)]); }

std::string Print(LossAt loss) { return std::string(kLossNames[static_cast<int>(loss)]); }

std::string Print(ClockCase kind) { return std::string(kClockCaseNames[static_cast<int>(kind)]); }

std::string Print(Course course) { return std::string(kCourseNames[static_cast<int>(course)]); }

std::string Print(Ailment ailment) { return std::string(kAilmentNames[static_cast<int>(ailment)]); }

std::string Print(const std::vector<Fault>& faults) {
  std::vector<std::string_view> names;
  for (Fault fault : faults) names.push_back(NameOf(fault));
  return fmt::format("{}", fmt::join(names, ","));
}

std::string Print(const std::optional<std::set<uint64_t>>& only) {
  if (!only.has_value()) return "all";
  return only->empty() ? "none" : fmt::format("{}", fmt::join(*only, ","));
}

// Read: false when `text` is no such value.

template <std::integral T>
bool Read(std::string_view text, T& value) {
  uint64_t number = 0;
  const char* end = text.data() + text.size();
  auto [stopped, error] = std::from_chars(text.data(), end, number);
  value = static_cast<T>(number);
  return error == std::errc() && stopped == end && Print(value) == text;
}

template <typename Rep, typename Period>
bool Read(std::string_view text, std::chrono::duration<Rep, Period>& value) {
  absl::Duration duration;
  if (!absl::ParseDuration({text.data(), text.size()}, &duration) ||
      duration < absl::ZeroDuration())
    return false;
  value = std::chrono::duration_cast<std::chrono::duration<Rep, Period>>(
      absl::ToChronoNanoseconds(duration));
  return absl::FromChrono(value) == duration;
}

bool Read(std::string_view text, std::optional<std::chrono::milliseconds>& value) {
  value.reset();
  return text == "never" || Read(text, value.emplace());
}

// The value whose name stands in `names`, which has those of all values in their order.
template <typename Enum, size_t n>
bool ReadName(std::string_view text, const std::string_view (&names)[n], Enum& value) {
  const auto* at = std::find(std::begin(names), std::end(names), text);
  value = static_cast<Enum>(at - std::begin(names));
  return at != std::end(names);
}

bool Read(std::string_view text, EngineKind& engine) {
  return ReadName(text, kEngineNames, engine);
}

bool Read(std::string_view text, LossAt& loss) { return ReadName(text, kLossNames, loss); }

bool Read(std::string_view text, ClockCase& kind) { return ReadName(text, kClockCaseNames, kind); }

bool Read(std::string_view text, Course& course) { return ReadName(text, kCourseNames, course); }

bool Read(std::string_view text, Ailment& ailment) {
  return ReadName(text, kAilmentNames, ailment);
}

// Calls read(word) for each between commas, while it is true.
bool ReadList(std::string_view text, auto read) {
  while (true) {
    size_t comma = std::min(text.find(','), text.size());
    if (!read(text.substr(0, comma))) return false;
    if (comma == text.size()) return true;
    text.remove_prefix(comma + 1);
  }
}

bool Read(std::string_view text, std::vector<Fault>& faults) {
  faults.clear();
  return ReadList(text, [&](std::string_view name) {
    return ReadName(name, kFaultNames, faults.emplace_back());
  });
}

bool Read(std::string_view text, std::optional<std::set<uint64_t>>& only) {
  only.reset();
  if (text == "all") return true;
  only.emplace();
  if (text == "none") return true;
  return ReadList(text, [&](std::string_view word) {
    uint64_t number = 0;
    return Read(word, number) && only->insert(number).second;
  });
}

absl::Status ReadSetting(std::string_view name, std::string_view text, Scenario& scenario) {
  bool known = false;
  bool valid = false;
  VisitSettings(scenario, [&](std::string_view setting, auto& value) {
    if (setting != name) return;
    known = true;
    valid = Read(text, value);
  });
  if (valid) return absl::OkStatus();
  return absl::InvalidArgumentError(
      known ? fmt::format("scenario: '{}' is no value of {}", text, name)
            : fmt::format("scenario: there is no setting '{}'", name));
}

absl::Status CheckGray(const Scenario& s) {
  const GrayOptions& lasting = s.lasting;
  if (s.rescue || s.moves || s.spare_servers > 0 || s.Has(Fault::kMembers) ||
      s.Has(Fault::kLostDisk)) {
    return absl::InvalidArgumentError(
        "scenario: gray needs rescue=0, moves=0, spare-servers=0, and no changes of members");
  }
  const bool needs_peers = lasting.course != Course::kAll && !lasting.has_crowds();
  if (needs_peers && (lasting.in_meta ? s.metas : s.servers) < 3) {
    return absl::InvalidArgumentError("scenario: this course needs 3 or more members");
  }
  if (lasting.course == Course::kDeadGroup && s.shards < 2) {
    return absl::InvalidArgumentError("scenario: this course needs 2 or more shards");
  }
  if (lasting.rate == 0) return absl::InvalidArgumentError("scenario: rate must not be 0");
  return absl::OkStatus();
}

// What a simulation cannot do without.
absl::Status Check(const Scenario& s) {
  if (s.old_level >= shard::kFloor.groups) {
    return absl::InvalidArgumentError(
        fmt::format("scenario: old-level must be below {}", shard::kFloor.groups));
  }
  // The reported time is only as true as the clocks.
  if (s.rescue &&
      (!s.rounds || s.upgrades || s.Has(Fault::kClock) || s.lost_groups < 1 || s.lost_groups > 2)) {
    return absl::InvalidArgumentError(
        "scenario: a rescue needs rounds=1, upgrades=0, 1 or 2 lost-groups, and no clock faults");
  }
  if (s.rescue && s.rollbacks) {
    return absl::InvalidArgumentError("scenario: a rescue needs rollbacks=0");
  }
  if (s.returns && (!s.rescue || s.moves || s.shards < 2)) {
    return absl::InvalidArgumentError(
        "scenario: returns need rescue=1, moves=0 and 2 or more shards");
  }
  if (s.move_gap.count() == 0 || s.mover.portion_slots == 0 || s.mover.op_bytes == 0) {
    return absl::InvalidArgumentError("scenario: move-gap, portion and op-bytes must not be 0");
  }
  if (s.metas > 0 && s.shards > 0 && s.servers > 0 && s.proxies > 0 && s.clients_per_proxy > 0 &&
      s.pipeline > 0 && s.fault_gap.count() > 0 && !s.faults.empty() &&
      s.calm.max_delay >= s.calm.min_delay) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      fmt::format("scenario: metas, shards, servers, proxies, clients, pipeline, gap and faults "
                  "must be more than none, and delay at least {}",
                  Print(s.calm.min_delay)));
}

}  // namespace

std::string Scenario::ToText() const {
  std::string text;
  VisitSettings(*this, [&](std::string_view name, const auto& value) {
    text += fmt::format("{}{}={}", text.empty() ? "" : " ", name, Print(value));
  });
  return text;
}

absl::StatusOr<Scenario> Scenario::With(std::string_view text) const {
  Scenario scenario = *this;
  std::set<std::string_view> names;
  for (size_t at = 0; (at = text.find_first_not_of(' ', at)) != text.npos;) {
    std::string_view word = text.substr(at, text.find(' ', at) - at);
    at += word.size();
    size_t equals = word.find('=');
    if (equals == word.npos || !names.insert(word.substr(0, equals)).second) {
      return absl::InvalidArgumentError(fmt::format(
          "scenario: '{}' {}", word, equals == word.npos ? "is not NAME=VALUE" : "comes twice"));
    }
    KDB_RETURN_IF_ERROR(ReadSetting(word.substr(0, equals), word.substr(equals + 1), scenario));
  }
  if (scenario.rescue && !rescue) return scenario.WithRescue().With(text);
  if (scenario.gray && !gray) {
    std::optional<Course> course;
    if (names.contains("course")) course = scenario.lasting.course;
    return WithGrayCase(scenario, course).With(text);
  }
  if (scenario.clock_case != clock_case && scenario.clock_case != ClockCase::kNone) {
    return FitToClockCase(scenario).With(text);
  }
  if (scenario.gray) KDB_RETURN_IF_ERROR(CheckGray(scenario));
  KDB_RETURN_IF_ERROR(Check(scenario));
  return scenario;
}

}  // namespace kdb::sim
