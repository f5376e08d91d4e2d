// One connection between a simulated process and a simulated server.
//
// Lines of text travel as they do over TCP: in order, and held up by a cut or a hung server. To
// save time, requests about a lock and their replies usually travel as values instead. In a
// scenario without `ordered`, those values can also be lost, repeated and reordered, which is more
// than a real connection does but within what the protocol must tolerate.
//
// Threads: none.
#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "protocol/wire/reply_line.hpp"
#include "protocol/wire/request_line.hpp"
#include "sim/runtime/network.hpp"

namespace dexlock::sim {

class Process;

// Requests with a number from here on travel as values. No simulated session counts this far.
inline constexpr std::uint32_t kFirstValueId = 0x4000'0000;

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  // These are called on the event loop of the client's process.
  class Client {
   public:
    virtual void on_line(std::string_view line) = 0;
    virtual void on_reply(std::uint32_t id, const Reply& reply) = 0;
    virtual void on_end(const std::string& why) = 0;

   protected:
    ~Client() = default;
  };

  Connection(Process& process, Server& server, Client& client);

  // The client calls these. With `creates`, an SSH server creates its store if it has none.
  void open(bool creates);
  void write(const std::string& line);
  void send(NumberedRequest request);
  // What has been sent still arrives.
  void close();

  // The server calls these. `took` is the time that it needed for the request.
  void reply(std::uint32_t id, ServerReply reply, Nanoseconds took);
  void write_back(std::string lines, Nanoseconds took);
  // Drops all requests that are under way. The client finds out after `delay`, or earlier if it
  // sends something to the running server.
  void reset(const std::string& why, Nanoseconds delay = {});

  [[nodiscard]] std::uint64_t number() const { return number_; }
  [[nodiscard]] bool is_open() const { return client_ != nullptr; }
  [[nodiscard]] const std::string& client_name() const { return client_name_; }

 private:
  struct Segment {
    Nanoseconds arrives{};
    std::size_t bytes = 0;
    Action task;
  };
  struct Stream {
    std::list<Segment> segments;
    std::size_t bytes = 0;
  };

  void connect(bool creates);
  [[nodiscard]] bool has_room_for(std::size_t bytes);
  void serve(const NumberedRequest& request);
  void end(const std::string& why, Nanoseconds delay);
  void send_value(Direction direction, std::uint32_t id, std::size_t bytes, Nanoseconds took,
                  Action task);
  void stream(Direction direction, std::size_t bytes, Nanoseconds took, Action task);
  void advance(Direction direction);
  void arrive(Direction direction, Action task);
  [[nodiscard]] Stream& stream_of(Direction direction) {
    return streams_[static_cast<std::size_t>(direction)];
  }

  Simulation& sim_;
  Process& process_;  // This is valid while `client_` is set.
  Server& server_;
  Client* client_;
  std::size_t host_;
  std::uint64_t number_;
  std::string client_name_;
  bool is_reset_ = false;
  bool has_overflowed_ = false;
  std::array<Stream, 2> streams_;
};

}  // namespace dexlock::sim
