// Lets many clients use one session on a lock server. It renumbers their requests, and passes each
// reply to the client that has asked. The server may be the shell program or dex-lock.
//
// Invariants:  only a window of requests is at the server. The clients take turns to fill it, and
//              a heartbeat may exceed it. A client's requests stay in their order, and are sent
//              even after it has left.
// Threads:     one.      Never does: I/O, or interpret the state of a lock.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

namespace dexlock {

class Multiplexer {
 public:
  using Write = std::function<void(const std::string& line)>;  // The line has no newline.
  struct Client {
    Write write;  // This is empty once the client has left.
    std::deque<std::string> requests{};
    std::map<std::string, std::uint32_t, std::less<>> watches{};  // The keys are its own numbers.
  };

  Multiplexer(bool is_shell, Write to_server)
      : is_shell_(is_shell), to_server_(std::move(to_server)) {}

  [[nodiscard]] std::shared_ptr<Client> join(Write to_client);
  void leave(const std::shared_ptr<Client>& client);
  // Returns false if the client has too many requests waiting.
  bool on_request(const std::shared_ptr<Client>& client, std::string_view line);
  // Returns false if the line belongs to no request.
  [[nodiscard]] bool on_reply(std::string_view line);

  [[nodiscard]] bool has_clients() const { return !clients_.empty(); }
  [[nodiscard]] bool awaits_reply() const { return load_ > 0; }

 private:
  struct Route {
    std::shared_ptr<Client> client;
    std::string number;  // This is the client's own.
    std::size_t load = 0;
    bool is_watch = false;
    std::uint32_t ended_watch = 0;  // The reply to this request ends that route.
  };

  void fill_window();
  void send(const std::shared_ptr<Client>& client, std::string_view line);

  bool is_shell_;
  Write to_server_;
  std::set<std::shared_ptr<Client>> clients_;
  std::deque<std::shared_ptr<Client>> turns_;  // These clients have requests waiting.
  std::map<std::uint32_t, Route> routes_;
  std::set<std::string, std::less<>> lessons_;
  std::uint32_t last_number_ = 0;
  std::size_t load_ = 0;
};

}  // namespace dexlock
