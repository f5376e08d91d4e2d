// Connections to the configured servers for somebody who looks on: asks each server as fast as it
// answers, and gives up who says nothing for too long. It carries out no step of forming a group,
// remembers nothing, and does not connect again by itself.
//
// Invariants:  a server that is dark or hangs costs the others nothing but the wait for the limit;
//              an answer is passed on only if it came before that. No more than kAskedAtOnce
//              questions are on their way to one server.
// Threads:     one, which runs the event loop inside connect() and settle(); stop() any.
#pragma once

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/config/config.hpp"
#include "client/engine/connection_pool.hpp"
#include "client/engine/link.hpp"
#include "client/host/host_memory.hpp"
#include "register/assembly.hpp"

namespace dexlock {

inline constexpr std::size_t kAskedAtOnce = 64;

class Inspection {
 public:
  using Clock = std::chrono::steady_clock;

  struct Server {
    std::string shown;
    std::unique_ptr<Link> link;
    bool connected = false;
    bool opening = false;
    bool outdated = false;  // it has refused what its greeting promised: it is to greet anew
    bool answered = false;  // It has answered a request since the previous settle().
    bool faulted = false;   // It has answered with a fault since the previous settle().
    std::optional<LinkGreeting> greeting;  // the latest
    std::optional<Error> down;
    std::optional<std::chrono::nanoseconds> greeted_after;
    std::deque<std::function<void()>> waiting;  // each asks one question
    std::size_t asked = 0;                      // questions without their answers
    std::uint64_t progress = 0;                 // of the link, when it was last checked
    std::optional<Clock::time_point> opened;    // the latest time
    Clock::time_point heard{};                  // the latest sign of life, or when it was asked
  };

  struct Limits {
    std::chrono::milliseconds answer;   // for a greeting, or the next answer
    std::chrono::milliseconds connect;  // so long connect() waits at most
    std::chrono::milliseconds login{};  // for a greeting, where that is longer
    // If this is set, a majority is enough: once a majority of voters has responded, connect() and
    // settle() do not wait for a server that has been unresponsive for this long, or for twice as
    // long as the majority took. If it is not set, they wait for every server.
    std::optional<std::chrono::milliseconds> grace{};
  };
  // `memory`: of this host, for whoever looks at the group as it is; without it the list is taken
  // as it stands. `pool`: gets the connections in the end; or null.
  Inspection(Config config, const std::optional<HostMemory>& memory, const Limits& limits,
             ConnectionPool* pool = nullptr);
  ~Inspection();
  Inspection(const Inspection&) = delete;
  Inspection& operator=(const Inspection&) = delete;

  // Opens what is not connected, unless it was tried just now, and waits until each has greeted,
  // has failed, or is given up. Whoever is not waited for may still greet in settle() and pause().
  void connect();
  // Opens the same links as connect(), but does not wait and does not follow a group that moved.
  void start_connecting();
  // Gives up on one server and closes its link. Its pending handlers are never called. The error
  // is recorded as "SERVER: why". Do not call this from a handler of the same server.
  void drop(std::size_t index, const std::string& why);
  void set_limits(const Limits& limits) { limits_ = limits; }
  [[nodiscard]] const Limits& limits() const { return limits_; }

  // What is answered in settle(). A server that is not connected, or is given up, answers nothing.
  using ToldHandler = std::function<void(const Told&)>;
  using ReplyHandler = std::function<void(const Reply&)>;
  void ask(std::size_t index, Question question, ToldHandler handler);
  using GroupHandler = std::function<void(const Result<Group>&)>;
  void change_group(std::size_t index, GroupStep step, GroupHandler handler);
  // Requires: it votes.
  void read(std::size_t index, const std::string& name, ReplyHandler handler);

  // Until all is answered or given up.
  void settle();
  // Runs the event loop until `done` holds or stop() is called. `done` is evaluated after every
  // event, and at least every 50 ms. Servers that exceed the limits are given up meanwhile.
  void run_until(const std::function<bool()>& done);
  void pause(std::chrono::milliseconds length);
  void stop();
  [[nodiscard]] bool stopped() const { return stopped_; }

  [[nodiscard]] const Config& config() const { return config_; }
  [[nodiscard]] const Assembly& assembly() const { return assembly_; }
  // Which group these servers were before.
  [[nodiscard]] const std::optional<std::string>& remembered() const { return remembered_; }
  // That the configured list is outdated, and what to write instead; one line.
  [[nodiscard]] std::optional<std::string> advice() const {
    return memory_ ? memory_->members().advice() : std::nullopt;
  }
  [[nodiscard]] std::size_t size() const { return servers_.size(); }
  [[nodiscard]] const Server& server(std::size_t index) const { return servers_.at(index); }
  // It is connected and an active member of the group.
  [[nodiscard]] bool voter(std::size_t index) const;
  // Where it votes. Requires: it does.
  [[nodiscard]] Where place(std::size_t index) const;

 private:
  void make_links();
  void open_all();
  void on_greeting(std::size_t index, const LinkGreeting& greeting);
  void on_down(std::size_t index, Error why);
  [[nodiscard]] std::chrono::milliseconds limit_for(const Server& server) const;
  void give_up(std::size_t index, const std::string& why);
  void put(std::size_t index, std::function<void()> send);
  void pump(std::size_t index);
  void on_answer(std::size_t index, const Fault* fault);
  // Returns how long a server may be unresponsive if a majority responded within `took`.
  [[nodiscard]] Clock::duration grace_after(Clock::duration took) const;
  [[nodiscard]] bool majority_votes() const;
  [[nodiscard]] bool majority_has_answered() const;
  void note_progress(Clock::duration turn);
  void look_at_clock();

  Config config_;
  std::optional<std::string> remembered_;
  Limits limits_;
  boost::asio::io_context loop_;
  boost::asio::steady_timer timer_;
  Assembly assembly_;
  ConnectionPool* pool_;
  std::optional<HostMemory> memory_;
  std::vector<Server> servers_;
  std::atomic<bool> stopped_ = false;
};

}  // namespace dexlock
