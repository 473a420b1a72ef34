// A closed loop of Redis clients that mix GET and SET on random keys, with values that do not
// compress. Prints one JSON object with the totals and with each second's figures. Error replies,
// missing keys and broken connections are counted, so that a long run keeps its figures.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/write.hpp>
#include <chrono>
#include <deque>
#include <nlohmann/json.hpp>
#include <random>
#include <string>
#include <vector>

#include "pkg/resp/reply_reader.h"

namespace kdb::bench {
namespace {

using asio::ip::tcp;
using Clock = std::chrono::steady_clock;
using Latencies = std::vector<uint32_t>;  // in microseconds

constexpr std::chrono::seconds kWaitForLastReplies{60};

struct Options {
  uint16_t port = 0;
  int connections = 50;
  uint64_t keys = 100'000;
  size_t value_bytes = 1024;
  uint64_t read_percent = 90;
  size_t seconds = 10;
};

struct Results {
  Clock::time_point begin;
  std::vector<Latencies> gets, sets;  // by the second in which the command was sent
  uint64_t errors = 0;
  std::string first_error;
};

class Connection {
 public:
  Connection(asio::io_context& io, const Options& options, Results& results)
      : options_(options), results_(results), socket_(io) {
    socket_.connect({asio::ip::address_v4::loopback(), options.port});
    socket_.set_option(tcp::no_delay(true));
  }

  void Next() {
    sent_ = Clock::now();
    const auto second = static_cast<size_t>((sent_ - results_.begin) / std::chrono::seconds(1));
    if (second >= options_.seconds) return;
    const bool is_get = random_() % 100 < options_.read_percent;
    latencies_ = &(is_get ? results_.gets : results_.sets)[second];
    asio::error_code error;
    asio::write(socket_, asio::buffer(Request(is_get)), error);
    if (error) return Finish(error.message());
    Read();
  }

  void GiveUp() {
    if (latencies_ != nullptr) Finish("no reply");
  }

 private:
  std::string Request(bool is_get) {
    const uint64_t key = random_() % options_.keys;
    if (is_get) return fmt::format("*2\r\n$3\r\nGET\r\n$16\r\nkey:{:012}\r\n", key);
    std::vector<uint64_t> words(options_.value_bytes / sizeof(uint64_t) + 1);
    for (uint64_t& word : words) word = random_();
    const std::string_view value(reinterpret_cast<const char*>(words.data()), options_.value_bytes);
    return fmt::format("*3\r\n$3\r\nSET\r\n$16\r\nkey:{:012}\r\n${}\r\n{}\r\n", key, value.size(),
                       value);
  }

  void Read() {
    socket_.async_read_some(asio::buffer(space_), [this](const asio::error_code& error, size_t n) {
      if (error) return Finish(error.message());
      input_.append(space_.data(), n);
      if (resp::ReplyLength(input_).value_or(0) == 0) return Read();
      Finish(ErrorInReply());
      input_.clear();
      Next();
    });
  }

  std::string ErrorInReply() const {
    if (input_ == "$-1\r\n") return "a key is missing";
    return input_.front() == '-' ? input_.substr(0, input_.find('\r')) : "";
  }

  // A failed command's time counts too, or a deadline would hide the longest stall.
  void Finish(const std::string& error) {
    latencies_->push_back(
        static_cast<uint32_t>((Clock::now() - sent_) / std::chrono::microseconds(1)));
    latencies_ = nullptr;
    if (!error.empty() && results_.errors++ == 0) results_.first_error = error;
  }

  const Options& options_;
  Results& results_;
  tcp::socket socket_;
  std::mt19937_64 random_{std::random_device()()};
  std::array<char, 16 << 10> space_{};
  std::string input_;
  Clock::time_point sent_;
  Latencies* latencies_ = nullptr;  // null unless a command is under way
};

nlohmann::json Figures(Latencies latencies) {
  std::sort(latencies.begin(), latencies.end());
  auto percentile_ms = [&](size_t percent) {
    return latencies.empty() ? 0.0 : latencies[(latencies.size() - 1) * percent / 100] / 1000.0;
  };
  return {{"ops", latencies.size()},
          {"p50_ms", percentile_ms(50)},
          {"p99_ms", percentile_ms(99)},
          {"max_ms", percentile_ms(100)}};
}

nlohmann::json Summary(const std::vector<Latencies>& seconds) {
  Latencies all;
  for (const Latencies& second : seconds) all.insert(all.end(), second.begin(), second.end());
  nlohmann::json summary = Figures(std::move(all));
  for (const Latencies& second : seconds) summary["timeline"].push_back(Figures(second));
  return summary;
}

void Run(const Options& options) {
  asio::io_context io;
  Results results;
  results.gets.resize(options.seconds);
  results.sets.resize(options.seconds);
  std::deque<Connection> connections;
  for (int i = 0; i < options.connections; ++i) connections.emplace_back(io, options, results);
  results.begin = Clock::now();
  for (Connection& connection : connections) connection.Next();
  io.run_for(std::chrono::seconds(options.seconds) + kWaitForLastReplies);
  for (Connection& connection : connections) connection.GiveUp();
  const nlohmann::json summary = {{"seconds", options.seconds},
                                  {"get", Summary(results.gets)},
                                  {"set", Summary(results.sets)},
                                  {"errors", results.errors},
                                  {"first_error", results.first_error}};
  fmt::print("{}\n", summary.dump());
}

}  // namespace
}  // namespace kdb::bench

int main(int argc, char** argv) {
  kdb::bench::Options options;
  CLI::App app("A closed loop of Redis clients that mix GET and SET");
  app.add_option("--port", options.port, "On this machine")->required();
  app.add_option("--connections", options.connections, "One command in flight on each")
      ->check(CLI::Range(1, 10'000));
  app.add_option("--keys", options.keys, "Distinct keys, which must exist")
      ->check(CLI::PositiveNumber);
  app.add_option("--value-bytes", options.value_bytes, "Size of the values that SET writes");
  app.add_option("--read-percent", options.read_percent, "Share of GET")->check(CLI::Range(0, 100));
  app.add_option("--seconds", options.seconds, "Length of the run")->check(CLI::PositiveNumber);
  CLI11_PARSE(app, argc, argv);
  kdb::bench::Run(options);
  return 0;
}
