// A session on a socket.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "pkg/http2/server.h"
#include "pkg/http2/session.h"

namespace kdb::http2 {

// Shared by its asynchronous operations. Holds no buffer while nothing is to be written.
class Connection final : public std::enable_shared_from_this<Connection> {
 public:
  // `session`: one that is at rest, from another server; null: a new one.
  Connection(net::Socket socket, Server& server, uint64_t id,
             std::unique_ptr<Session> session = nullptr);

  void Start();
  // Writes what it can, goes on reading if it may: once per turn of the loop in which anything
  // changed.
  void Turn();
  void Drain();
  void Close(CloseReason reason);

 private:
  friend class Server;

  CloseReason EndReason() const;
  // The session has ended: waits for the client to close. Closed with anything unread, the socket
  // would be reset, and the client might lose its last answers.
  void Linger();
  // Closes after a while, though there be something unsent.
  void CloseSoon();
  void OnLingered();
  // True: it has moved to another server, or waits for its calls to end so that it can.
  bool Moves();
  void MoveTo(Server& home);
  void OnPaused();
  void WaitReadable();
  void OnReadable();
  // False: nothing came, or the connection is closed.
  bool ReadSome(size_t* bytes);
  void Write();
  // False: the socket takes no more for now, or is closed.
  bool WriteOutput();
  void WaitWritable();
  size_t held() const { return session_->unsent() + output_.size() - written_; }
  void ReportHeld(size_t held);

  net::Socket socket_;
  Server& server_;
  const uint64_t id_;
  const std::string peer_;
  const bool plain_;
  std::unique_ptr<Session> session_;  // null once it has moved
  std::string output_;
  size_t written_ = 0;   // of output_
  size_t reported_ = 0;  // held(), as the observer knows it

  bool reading_ = false;  // waits for the socket
  bool writing_ = false;
  bool dirty_ = false;  // Turn is due
  bool draining_ = false;
  bool lingering_ = false;
  int lingers_ = 0;  // that were not enough
  Alarm linger_;
  Alarm pause_;  // of reading, before a move
  Clock::Duration stays_until_{0};
  bool closed_ = false;
};

}  // namespace kdb::http2
