#include "pkg/proxy/connection_metrics.h"

#include <algorithm>
#include <utility>

namespace kdb::proxy {
namespace {

constexpr std::string_view kReasonNames[kCloseReasons] = {
    "client",  "protocol_error",  "slow_reader", "drain",
    "timeout", "missed_messages", "killed",      "cut_off"};
// The prefixes of errors that the cluster causes, unlike a client's mistakes, and their labels.
constexpr std::pair<const char*, const char*> kClusterErrors[] = {
    {"OOM", "oom"}, {"TIMEOUT", "timeout"}, {"UNKNOWN", "unknown"}, {"CLUSTERDOWN", "clusterdown"}};
constexpr char kWaiting[] = "kdb_proxy_memory_waiting_clients";
constexpr char kWaitingHelp[] = "Clients that wait for memory, for a request or for a reply";

}  // namespace

Families::Families(const CommandIndex& index) : names_{"none"}, by_command_(index.size()) {
  for (size_t i = 1; i < index.size(); ++i) {
    std::string_view group = index.At(static_cast<uint16_t>(i))->group;
    auto name = std::find(names_.begin() + 1, names_.end(), group);
    if (name == names_.end()) name = names_.insert(name, std::string(group));
    by_command_[i] = static_cast<uint8_t>(name - names_.begin());
  }
}

UsageMetrics::UsageMetrics(obs::Registry& registry, const CommandIndex& index)
    : registry_(registry),
      index_(index),
      error_replies_(registry.AddCounter(
          "kdb_proxy_error_replies_total",
          "Error replies sent to clients, including those for clients' mistakes")),
      hits_(registry.AddCounter("kdb_proxy_keyspace_hits_total",
                                "Key lookups that found the key, as in INFO's keyspace_hits")),
      misses_(registry.AddCounter(
          "kdb_proxy_keyspace_misses_total",
          "Key lookups that found no key or no element, as in INFO's keyspace_misses")),
      commands_(index.size()) {
  for (const auto& [prefix, code] : kClusterErrors) {
    failed_[prefix] = &registry.AddCounter(
        "kdb_proxy_failed_commands_total",
        "Commands that the cluster could not serve, by code: oom, timeout, unknown, clusterdown",
        {{"code", code}});
  }
}

void UsageMetrics::Add(const CommandUsage& usage) {
  error_replies_.Increment(static_cast<double>(usage.error_replies));
  hits_.Increment(static_cast<double>(usage.hits));
  misses_.Increment(static_cast<double>(usage.misses));
  for (const auto& [prefix, count] : usage.errors) {
    const auto failed = failed_.find(prefix);
    if (failed != failed_.end()) failed->second->Increment(static_cast<double>(count));
  }
  for (size_t i = 1; i < usage.commands.size(); ++i) {
    const CommandUse& use = usage.commands[i];
    if (!use.used()) continue;
    const OfCommand& counters = CountersOf(static_cast<uint16_t>(i));
    counters.calls.Increment(static_cast<double>(use.calls));
    counters.errors.Increment(static_cast<double>(use.failed + use.rejected));
    counters.seconds.Increment(Seconds(use.spent));
  }
}

UsageMetrics::OfCommand& UsageMetrics::CountersOf(uint16_t command) {
  std::optional<OfCommand>& counters = commands_[command];
  if (counters.has_value()) return *counters;
  const obs::Labels labels{{"command", std::string(index_.At(command)->name)}};
  return counters.emplace(OfCommand{
      registry_.AddCounter("kdb_proxy_command_calls_total", "Executed calls, by command", labels),
      registry_.AddCounter("kdb_proxy_command_errors_total",
                           "Calls that failed or were refused, by command", labels),
      registry_.AddCounter("kdb_proxy_command_seconds_total",
                           "Sum of the latencies of executed calls, by command", labels)});
}

ConnectionMetrics::ConnectionMetrics(obs::Registry& registry)
    : families(index),
      usage_metrics(registry, index),
      connections(registry.AddGauge("kdb_proxy_connections", "Open client connections")),
      plain_connections(
          registry.AddGauge("kdb_proxy_plain_connections", "Open client connections without TLS")),
      refused_plain(registry.AddCounter("kdb_proxy_plain_refused_total",
                                        "Clients refused because they did not use TLS")),
      failed_handshakes(registry.AddCounter("kdb_proxy_handshakes_failed_total",
                                            "TLS handshakes of clients that failed or timed out")),
      accepted(registry.AddCounter("kdb_proxy_connections_accepted_total",
                                   "Client connections accepted")),
      rejected(registry.AddCounter("kdb_proxy_connections_rejected_total",
                                   "Client connections refused because too many are open")),
      received_bytes(
          registry.AddCounter("kdb_proxy_received_bytes_total", "Bytes read from clients")),
      sent_bytes(registry.AddCounter("kdb_proxy_sent_bytes_total", "Bytes written to clients")),
      input_bytes(
          registry.AddGauge("kdb_proxy_input_buffer_bytes", "Bytes of incomplete requests")),
      output_bytes(registry.AddGauge("kdb_proxy_output_buffer_bytes",
                                     "Bytes of replies that clients have not read yet")),
      request_bytes(registry.AddGauge("kdb_proxy_request_bytes",
                                      "Bytes of requests that count towards max-input-total")),
      arriving_reply_bytes(
          registry.AddGauge("kdb_proxy_arriving_reply_bytes",
                            "Bytes of large replies that are arriving from shard groups")),
      waiting_to_send(registry.AddGauge(kWaiting, kWaitingHelp, {{"for", "request"}})),
      waiting_for_replies(registry.AddGauge(kWaiting, kWaitingHelp, {{"for", "reply"}})) {
  for (const std::string& family : families.names()) {
    commands.push_back(&registry.AddCounter("kdb_proxy_commands_total",
                                            "Commands answered, by family", {{"family", family}}));
    latency.push_back(&registry.AddLatency(
        "kdb_proxy_command_duration_seconds",
        "Time from reading a command to queueing its reply, by family", {{"family", family}}));
  }
  for (std::string_view reason : kReasonNames) {
    closed.push_back(&registry.AddCounter("kdb_proxy_connections_closed_total",
                                          "Client connections closed, by reason",
                                          {{"reason", std::string(reason)}}));
  }
}

CommandStats::CommandStats(ConnectionMetrics& metrics)
    : metrics_(metrics),
      commands_(metrics.families.names().size()),
      usage_(metrics.index),
      usage_metrics_(metrics.usage_metrics) {
  for (obs::Histogram* histogram : metrics.latency) latency_.emplace_back(*histogram);
}

CommandStats::Totals CommandStats::Publish() {
  Totals totals;
  for (size_t i = 0; i < commands_.size(); ++i) {
    if (commands_[i] == 0) continue;
    totals.commands += commands_[i];
    metrics_.commands[i]->Increment(static_cast<double>(std::exchange(commands_[i], 0)));
    latency_[i].Publish();
  }
  totals.received = std::exchange(received_, 0);
  totals.sent = std::exchange(sent_, 0);
  metrics_.received_bytes.Increment(static_cast<double>(totals.received));
  metrics_.sent_bytes.Increment(static_cast<double>(totals.sent));
  if (totals.commands + totals.received + totals.sent > 0) {
    CommandUsage usage = usage_.Take();
    usage_metrics_.Add(usage);
    metrics_.usage.Add(usage, totals, last_reply_at_);
  }
  metrics_.input_bytes.Increment(
      static_cast<double>(input_ - std::exchange(published_input_, input_)));
  metrics_.output_bytes.Increment(
      static_cast<double>(output_ - std::exchange(published_output_, output_)));
  return totals;
}

}  // namespace kdb::proxy
