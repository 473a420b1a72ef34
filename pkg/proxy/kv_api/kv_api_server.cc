#include "pkg/proxy/kv_api/kv_api_server.h"

#include <asio/post.hpp>
#include <utility>

#include "pkg/http2/server.h"
#include "pkg/proxy/kv_api/kv_api_service.h"

namespace kdb::proxy {
namespace {

// Of a request beside its key and value: tags, lengths, the other fields.
constexpr size_t kRequestSlack = 1 << 10;

http2::SessionOptions OptionsOf(size_t max_key_bytes, size_t max_value_bytes) {
  http2::SessionOptions options;
  options.max_message_bytes = max_key_bytes + max_value_bytes + kRequestSlack;
  options.metadata = {kUserMetadata, kUserBytesMetadata, kPasswordMetadata, kPasswordBytesMetadata};
  return options;
}

CloseReason ReasonOf(http2::CloseReason reason) {
  switch (reason) {
    case http2::CloseReason::kProtocol:
      return CloseReason::kProtocolError;
    case http2::CloseReason::kTimeout:
      return CloseReason::kTimeout;
    case http2::CloseReason::kSlowReader:
      return CloseReason::kSlowReader;
    case http2::CloseReason::kDrain:
      return CloseReason::kDrain;
    case http2::CloseReason::kClient:
      break;
  }
  return CloseReason::kClient;
}

}  // namespace

class KvApiServer::Share final : private http2::Observer {
 public:
  Share(KvApiServer& owner, IoThread& thread, IoShared& shared, size_t max_key_bytes,
        size_t max_value_bytes, size_t max_output_bytes)
      : owner_(owner),
        thread_(thread),
        shared_(shared),
        max_output_bytes_(max_output_bytes),
        service_(thread, max_value_bytes),
        server_(thread.io(), OptionsOf(max_key_bytes, max_value_bytes), service_, thread.clock(),
                *this) {
    thread_.Hold();
  }

  void Adopt(asio::ip::tcp::socket socket, uint64_t id) {
    asio::post(thread_.io(), [this, id, socket = std::move(socket)]() mutable {
      if (!accepts_) return;
      thread_.gate().Open(std::move(socket), Protocol::kHttp2,
                          [this, id](net::Socket open) { server_.Adopt(std::move(open), id); });
    });
  }
  void Drain() {
    asio::post(thread_.io(), [this] {
      // These clients have sent no call yet, so they lose none.
      thread_.gate().CloseAll(Protocol::kHttp2);
      server_.Drain([this] { thread_.Release(); });
    });
  }
  void Stop() {
    asio::post(thread_.io(), [this] {
      accepts_ = false;
      server_.CloseAll(http2::CloseReason::kDrain);
    });
  }

 private:
  void OnOpen() override {
    shared_.info.connected.fetch_add(1);
    shared_.metrics.connections.Increment();
  }
  void OnClose(http2::CloseReason reason, const std::string& peer) override {
    shared_.info.connected.fetch_sub(1);
    shared_.metrics.connections.Decrement();
    shared_.metrics.closed[static_cast<size_t>(ReasonOf(reason))]->Increment();
    if (reason == http2::CloseReason::kSlowReader) {
      shared_.logger->warn("disconnected KV API client {}: it does not read its responses", peer);
    }
  }
  void OnPlain(int change) override { shared_.metrics.plain_connections.Increment(change); }
  void OnReceived(size_t bytes) override { thread_.stats().NoteReceived(bytes); }
  void OnSent(size_t bytes) override { thread_.stats().NoteSent(bytes); }
  void OnHeld(int64_t change) override {
    thread_.stats().NoteOutput(change);
    shared_.reply_room.NoteUnread(change);
  }
  bool MayHold(size_t bytes) override {
    return bytes <= max_output_bytes_ && (bytes <= kFairOutput || !thread_.output_over_total());
  }
  http2::Server* HomeOf(uint64_t id) override {
    if (thread_.keeps_clients()) return nullptr;
    return &owner_.shares_[shared_.packing.ThreadOf(id)]->server_;
  }

  KvApiServer& owner_;
  IoThread& thread_;
  IoShared& shared_;
  const size_t max_output_bytes_;
  bool accepts_ = true;
  KvApiService service_;
  http2::Server server_;
};

KvApiServer::KvApiServer(const std::vector<IoThread*>& threads, IoShared& shared,
                         size_t max_key_bytes, size_t max_value_bytes, size_t max_output_bytes)
    // Without a preface of HTTP/2 nothing can be said to whom there is no room for.
    : acceptor_(
          threads, shared, "", [this, &shared] { return shared.packing.ThreadOf(next_id_); },
          [this](size_t thread, asio::ip::tcp::socket socket) {
            shares_[thread]->Adopt(std::move(socket), next_id_++);
          }) {
  for (IoThread* thread : threads) {
    shares_.push_back(std::make_unique<Share>(*this, *thread, shared, max_key_bytes,
                                              max_value_bytes, max_output_bytes));
  }
}

KvApiServer::~KvApiServer() = default;

void KvApiServer::Drain() {
  for (const auto& share : shares_) share->Drain();
}

void KvApiServer::Stop() {
  acceptor_.Stop();
  for (const auto& share : shares_) share->Stop();
}

}  // namespace kdb::proxy
