// Redis clients for `make bench` that write while slots move. Prints "ready", runs until SIGTERM,
// waits for the last replies, and prints one JSON object. Error replies are counted. The clients
// follow the redirections of Redis Cluster, which are no errors.
#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/signal_set.hpp>
#include <asio/steady_timer.hpp>
#include <asio/write.hpp>
#include <charconv>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "pkg/resp/reply_reader.h"
#include "pkg/shard/slot.h"

namespace kdb::bench {
namespace {

using asio::ip::tcp;
using Clock = std::chrono::steady_clock;

constexpr size_t kRedisSlots = 16384;
constexpr int kMostRedirections = 16;  // of one command

struct Options {
  uint16_t port = 0;
  int connections = 50;
  size_t pipeline = 1;
  uint64_t keys = 100'000;
  size_t value_bytes = 64;
  double rate = 0;  // SETs per second of all clients; 0: no limit
};

struct Shared {
  std::vector<uint16_t> ports;  // by Redis Cluster's slot
  bool stopping = false;
  uint64_t acknowledged = 0;
  uint64_t errors = 0;
  std::string first_error;
};

// Sends a pipeline of SETs, and the next one when all replies are there and its time has come.
class Writer {
 public:
  Writer(asio::io_context& io, const Options& options, Shared& shared, uint64_t seed)
      : io_(io), options_(options), shared_(shared), random_(seed), timer_(io) {
    for (size_t i = 0; i < options.value_bytes; ++i) value_ += static_cast<char>(random_());
    if (options.rate > 0) {
      const double commands = options.connections * static_cast<double>(options.pipeline);
      interval_ = std::chrono::duration_cast<Clock::duration>(
          std::chrono::duration<double>(commands / options.rate));
    }
    SocketOf(options.port);
  }

  // `phase`, from 0 to 1, spreads the writers over an interval.
  void Start(double phase) {
    due_ = Clock::now() + std::chrono::duration_cast<Clock::duration>(interval_ * phase);
    Next();
  }
  double longest_ms() const { return std::chrono::duration<double, std::milli>(longest_).count(); }

 private:
  tcp::socket& SocketOf(uint16_t port) {
    const auto [it, is_new] = sockets_.try_emplace(port, io_);
    if (is_new) {
      it->second.connect({asio::ip::address_v4::loopback(), port});
      it->second.set_option(tcp::no_delay(true));
    }
    return it->second;
  }

  // A writer that has fallen behind its rate catches up.
  void Next() {
    if (shared_.stopping) return;
    const Clock::time_point due = std::exchange(due_, due_ + interval_);
    if (due <= Clock::now()) return SendPipeline();
    timer_.expires_at(due);
    timer_.async_wait([this](const asio::error_code&) {
      if (!shared_.stopping) SendPipeline();
    });
  }

  void SendPipeline() {
    request_.clear();
    for (size_t i = 0; i < options_.pipeline; ++i) {
      const std::string key = fmt::format("key:{:012}", random_() % options_.keys);
      fmt::format_to(std::back_inserter(request_), "*3\r\n$3\r\nSET\r\n${}\r\n{}\r\n${}\r\n{}\r\n",
                     key.size(), key, value_.size(), value_);
      slot_ = shard::ClusterSlot(key);
    }
    sent_ = Clock::now();
    redirections_ = 0;
    Send(shared_.ports[slot_], /*asking=*/false);
  }

  void Send(uint16_t port, bool asking) {
    tcp::socket& socket = SocketOf(port);
    asking_ = asking;
    missing_ = options_.pipeline + (asking ? 1 : 0);
    asio::write(socket, asio::buffer(asking ? "ASKING\r\n" + request_ : request_));
    Read(socket);
  }

  void Read(tcp::socket& socket) {
    socket.async_read_some(asio::buffer(space_),
                           [this, &socket](const asio::error_code& error, size_t n) {
                             if (error) return CountError("connection lost: " + error.message());
                             input_.append(space_.data(), n);
                             TakeReplies(socket);
                           });
  }

  void TakeReplies(tcp::socket& socket) {
    size_t used = 0;
    for (; missing_ > 0; --missing_) {
      const std::string_view rest = std::string_view(input_).substr(used);
      const size_t length = resp::ReplyLength(rest).value_or(0);
      if (length == 0) break;
      const std::string_view reply = rest.substr(0, length - 2);
      used += length;
      if (std::exchange(asking_, false)) continue;  // the reply to ASKING
      if (reply == "+OK") {
        ++shared_.acknowledged;
      } else if (Redirect(reply)) {
        return input_.clear();
      } else {
        CountError(reply);
      }
    }
    input_.erase(0, used);
    if (missing_ > 0) return Read(socket);
    longest_ = std::max(longest_, Clock::now() - sent_);
    Next();
  }

  // Sends a single command again if `reply` is "-MOVED slot host:port" or "-ASK slot host:port".
  bool Redirect(std::string_view reply) {
    const bool moved = reply.starts_with("-MOVED "), ask = reply.starts_with("-ASK ");
    if (!(moved || ask) || options_.pipeline > 1 || ++redirections_ > kMostRedirections) {
      return false;
    }
    const std::string_view digits = reply.substr(reply.rfind(':') + 1);
    uint16_t port = 0;
    if (std::from_chars(digits.begin(), digits.end(), port).ec != std::errc()) return false;
    if (moved) shared_.ports[slot_] = port;
    Send(port, ask);
    return true;
  }

  void CountError(std::string_view what) {
    if (shared_.errors++ == 0) shared_.first_error = what;
  }

  asio::io_context& io_;
  const Options& options_;
  Shared& shared_;
  std::mt19937_64 random_;
  asio::steady_timer timer_;
  std::map<uint16_t, tcp::socket> sockets_;  // by port
  std::string value_;
  Clock::duration interval_{0};
  Clock::time_point due_;
  Clock::duration longest_{0};

  // The pipeline in flight.
  std::string request_;
  uint16_t slot_ = 0;
  Clock::time_point sent_;
  int redirections_ = 0;
  bool asking_ = false;
  size_t missing_ = 0;  // replies
  std::array<char, 16 << 10> space_ = {};
  std::string input_;
};

void Run(const Options& options) {
  asio::io_context io;
  Shared shared;
  shared.ports.assign(kRedisSlots, options.port);
  std::random_device seeds;
  std::vector<std::unique_ptr<Writer>> writers;
  for (int i = 0; i < options.connections; ++i) {
    writers.push_back(std::make_unique<Writer>(io, options, shared, seeds()));
  }
  asio::signal_set signals(io, SIGTERM);
  signals.async_wait([&shared](const asio::error_code&, int) { shared.stopping = true; });
  fmt::print("ready\n");
  std::fflush(stdout);
  const Clock::time_point began = Clock::now();
  for (int i = 0; i < options.connections; ++i) writers[i]->Start(1.0 * i / options.connections);
  io.run();
  const std::chrono::duration<double> seconds = Clock::now() - began;
  std::vector<double> longest_ms;
  for (const auto& writer : writers) longest_ms.push_back(writer->longest_ms());
  const nlohmann::json summary = {{"seconds", seconds.count()},
                                  {"ops", shared.acknowledged},
                                  {"errors", shared.errors},
                                  {"first_error", shared.first_error},
                                  {"longest_ms", longest_ms}};
  fmt::print("{}\n", summary.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace));
}

}  // namespace
}  // namespace kdb::bench

int main(int argc, char** argv) {
  kdb::bench::Options options;
  CLI::App app("Redis clients that send SETs until SIGTERM, and note their longest waits");
  app.add_option("--port", options.port, "On this machine")->required();
  app.add_option("--connections", options.connections, "Number of clients")
      ->check(CLI::Range(1, 10'000));
  app.add_option("--pipeline", options.pipeline, "SETs in flight per client; 1 for Redis Cluster")
      ->check(CLI::Range(1, 1000));
  app.add_option("--keys", options.keys, "Distinct keys")->check(CLI::PositiveNumber);
  app.add_option("--value-bytes", options.value_bytes, "Size of a value")
      ->check(CLI::Range(1, 1 << 20));
  app.add_option("--rate", options.rate, "SETs per second of all clients; 0: no limit")
      ->check(CLI::NonNegativeNumber);
  CLI11_PARSE(app, argc, argv);
  try {
    kdb::bench::Run(options);
  } catch (const asio::system_error& error) {
    fmt::print(stderr, "{}\n", error.what());
    return 1;
  }
  return 0;
}
