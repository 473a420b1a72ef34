// A closed loop of Redis clients for `make bench`: each sends a group of commands at once, such as
// a transaction, and the next one when all replies are there. Prints one JSON object. An error
// reply ends the run with exit code 1: a figure with errors in it is no figure.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <asio/write.hpp>
#include <chrono>
#include <deque>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "e2e/bench/resp_request.h"
#include "pkg/resp/reply_reader.h"

namespace kdb::bench {
namespace {

using asio::ip::tcp;
using Clock = std::chrono::steady_clock;

struct Options {
  std::vector<uint16_t> ports;
  int connections = 50;
  int depth = 1;  // groups in flight on each connection
  int keys = 100'000;
  int duration_ms = 10'000;
  int warmup_ms = 500;
  int rate = 0;        // groups per second of all connections; 0: no limit
  int counted = 1;     // operations that a group stands for
  uint64_t limit = 0;  // groups of all connections; 0: no limit
  uint64_t seed = 1;
  bool refuse_empty = false;
  std::vector<std::string> commands;
};

struct Results {
  Clock::time_point begin, end;
  Clock::time_point last_reply;
  std::vector<uint32_t> latencies_us;  // of the groups that count
  uint64_t groups = 0;                 // all that were started
  std::string error;
};

// Kvrocks answers an empty XREADGROUP with the stream's name and an empty array.
bool FoundNothing(std::string_view reply) {
  if (reply.front() == '$') return reply == "$-1\r\n";
  return reply == "*-1\r\n" || reply == ":0\r\n" || reply.ends_with("*0\r\n");
}

Clock::duration TimeFor(int groups, int rate) {
  return rate == 0 ? Clock::duration::zero() : Clock::duration(std::chrono::seconds(groups)) / rate;
}

class Connection {
 public:
  Connection(asio::io_context& io, const Options& options, RequestMaker& requests, Results& results,
             size_t number)
      : options_(options), requests_(requests), results_(results), socket_(io), timer_(io) {
    socket_.connect(
        {asio::ip::address_v4::loopback(), options.ports[number % options.ports.size()]});
    socket_.set_option(tcp::no_delay(true));
  }

  // With a rate, the connection sends at `first` and then at fixed intervals, or later if its
  // replies are late.
  void Start(Clock::time_point first) {
    due_ = first;
    for (int i = 0; i < options_.depth; ++i) Next();
  }

 private:
  void Next() {
    if (!results_.error.empty() || Clock::now() >= results_.end) return;
    if (options_.limit != 0 && results_.groups == options_.limit) return;
    ++results_.groups;
    if (options_.rate == 0) return Send();
    timer_.expires_at(due_);
    due_ += TimeFor(options_.connections, options_.rate);
    timer_.async_wait([this](const asio::error_code& error) {
      if (error) return Fail(error.message());
      Send();
    });
  }

  void Send() {
    const std::string& request = requests_.Next();
    sent_.push_back(Clock::now());
    asio::write(socket_, asio::buffer(request));
    if (!std::exchange(reading_, true)) Read();
  }

  void Read() {
    socket_.async_read_some(asio::buffer(space_), [this](const asio::error_code& error, size_t n) {
      if (error) return Fail(error.message());
      input_.append(space_.data(), n);
      TakeReplies();
    });
  }

  void TakeReplies() {
    size_t used = 0;
    while (!sent_.empty()) {
      const std::string_view rest = std::string_view(input_).substr(used);
      const size_t length = resp::ReplyLength(rest).value_or(0);
      if (length == 0) break;
      if (rest.front() == '-') return Fail(std::string(rest.substr(0, length)));
      if (options_.refuse_empty && FoundNothing(rest.substr(0, length))) {
        return Fail("a command found nothing");
      }
      used += length;
      if (++replies_ == options_.commands.size()) EndGroup();
    }
    input_.erase(0, used);
    reading_ = !sent_.empty();
    if (reading_) Read();
  }

  void EndGroup() {
    const Clock::time_point now = Clock::now();
    results_.last_reply = now;
    if (now >= results_.begin && now < results_.end) {
      const auto latency =
          std::chrono::duration_cast<std::chrono::microseconds>(now - sent_.front());
      results_.latencies_us.push_back(static_cast<uint32_t>(latency.count()));
    }
    sent_.pop_front();
    replies_ = 0;
    Next();
  }

  void Fail(std::string why) { results_.error = std::move(why); }

  const Options& options_;
  RequestMaker& requests_;
  Results& results_;
  tcp::socket socket_;
  asio::steady_timer timer_;
  Clock::time_point due_;
  std::array<char, 16 << 10> space_{};
  std::string input_;
  std::deque<Clock::time_point> sent_;  // of the groups in flight
  size_t replies_ = 0;                  // to the oldest of them
  bool reading_ = false;
};

nlohmann::json Summary(const Options& options, Results& results) {
  std::vector<uint32_t>& latencies = results.latencies_us;
  std::sort(latencies.begin(), latencies.end());
  auto percentile_ms = [&](double p) {
    return latencies[static_cast<size_t>(p * static_cast<double>(latencies.size() - 1))] / 1000.0;
  };
  const double seconds =
      std::chrono::duration<double>(std::min(results.last_reply, results.end) - results.begin)
          .count();
  const auto counted = static_cast<uint64_t>(options.counted);
  return {{"connections", options.connections},
          {"seconds", seconds},
          {"ops", latencies.size() * counted},
          {"all_ops", results.groups * counted},
          {"ops_per_s", static_cast<double>(latencies.size() * counted) / seconds},
          {"p50_ms", percentile_ms(0.5)},
          {"p95_ms", percentile_ms(0.95)},
          {"p99_ms", percentile_ms(0.99)},
          {"max_ms", latencies.back() / 1000.0}};
}

int Run(const Options& options) {
  asio::io_context io;
  RequestMaker requests(options.commands, static_cast<uint64_t>(options.keys), options.seed);
  Results results;
  std::vector<std::unique_ptr<Connection>> connections;
  for (int i = 0; i < options.connections; ++i) {
    connections.push_back(
        std::make_unique<Connection>(io, options, requests, results, static_cast<size_t>(i)));
  }
  results.begin = Clock::now() + std::chrono::milliseconds(options.warmup_ms);
  results.end = results.begin + std::chrono::milliseconds(options.duration_ms);
  Clock::time_point first = Clock::now();
  for (const auto& connection : connections) {
    connection->Start(first);
    first += TimeFor(1, options.rate);
  }
  io.run();
  if (!results.error.empty() || results.latencies_us.empty()) {
    fmt::print(stderr, "{}\n", results.error.empty() ? "no reply in time" : results.error);
    return 1;
  }
  fmt::print("{}\n", Summary(options, results).dump());
  return 0;
}

}  // namespace
}  // namespace kdb::bench

int main(int argc, char** argv) {
  kdb::bench::Options options;
  CLI::App app("A closed loop of Redis clients that send groups of commands");
  app.add_option("--port", options.ports, "On this machine; connections take them in turn")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->required();
  app.add_option("--rate", options.rate, "Groups per second in all; 0: no limit")
      ->check(CLI::NonNegativeNumber);
  app.add_option("--connections", options.connections, "Each keeps --depth groups in flight")
      ->check(CLI::Range(1, 10'000));
  app.add_option("--depth", options.depth, "Above 1, a connection acts as several callers")
      ->check(CLI::Range(1, 1000))
      ->excludes("--rate");
  app.add_option("--keys", options.keys, "Distinct keys")->check(CLI::PositiveNumber);
  app.add_option("--duration-ms", options.duration_ms, "Time during which groups count")
      ->check(CLI::PositiveNumber);
  app.add_option("--counted", options.counted, "Operations that a group stands for")
      ->check(CLI::PositiveNumber);
  app.add_option("--warmup-ms", options.warmup_ms, "Time before groups count")
      ->check(CLI::NonNegativeNumber);
  app.add_option("--limit", options.limit, "Ends after this many groups, if that is sooner");
  app.add_option("--seed", options.seed, "For the random placeholders");
  app.add_flag("--refuse-empty", options.refuse_empty, "Null, an empty array and 0 are errors");
  app.add_option("commands", options.commands,
                 fmt::format("A group. {}", kdb::bench::kPlaceholderHelp))
      ->required();
  CLI11_PARSE(app, argc, argv);
  return kdb::bench::Run(options);
}
