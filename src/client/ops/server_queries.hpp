// Sends any number of questions to individual servers, each at its own pace. A server is given up
// when it has been unresponsive for too long, rather than when one request is late. The questions
// have connections of their own, so they never delay a heartbeat, and they never form a group.
//
// The limits are those for fast servers. Unless they are strict, they grow with the measured delay.
//
// Invariants:  at most kAskedAtOnce questions are in flight to one server;
//              time in which this process was paused does not count against a server;
//              no handler is called after its server was given up, or after the destructor.
// Threads:     the event loop's.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/engine/cluster_options.hpp"
#include "client/engine/server_connection.hpp"
#include "client/engine/timer.hpp"
#include "os/alive.hpp"

namespace dexlock {

inline constexpr std::size_t kAskedAtOnce = 64;

struct QueryLimits {
  std::chrono::milliseconds answer;   // This applies to a handshake, and to the next answer.
  std::chrono::milliseconds connect;  // A wait for a silent connection ends after this long.
  std::chrono::milliseconds login{};  // This applies to a handshake if it is longer than `answer`.
  // If this is set, a majority is enough: once a majority of voters has responded, no wait lasts
  // for a server that has been unresponsive for this long, or for twice as long as the majority
  // took.
  std::optional<std::chrono::milliseconds> grace{};
  bool is_strict = false;  // The user has chosen the limits, or the answer is only a hint.
  // The caller queries repeatedly and does not wait for handshakes. A handshake that exceeds its
  // limit continues in the background.
  bool is_live = false;
};

class ServerQueries {
 public:
  using Condition = std::function<bool()>;

  ServerQueries(Runtime& runtime, const ClusterOptions& options, const QueryLimits& limits);
  // Returns the idle connections to the pool, if there is one.
  ~ServerQueries();

  // Connects to each server that is not connected, unless it has just failed. With `follows_group`,
  // a server without a vote is reconnected too, because it may have joined the group since.
  // With `is_urgent`, a recent failure does not postpone the attempt.
  void start_connecting(bool follows_group, bool is_urgent = false);
  // Replaces the list with the members of `group`. Returns false if their addresses are unusable.
  [[nodiscard]] bool move_to(const Group& group);

  // The handler is never called if the server is not connected, or is given up.
  void ask(std::size_t index, Question question, std::function<void(const Told&)> handler);
  void change_group(std::size_t index, GroupStep step,
                    std::function<void(const Result<Group>&)> handler);
  // Requires that the server votes.
  void read(std::size_t index, const std::string& name, std::function<void(const Reply&)> handler) {
    request(index, name, Read{.long_queue = true}, std::move(handler));
  }
  void request(std::size_t index, const std::string& name, Request request,
               std::function<void(const Reply&)> handler);

  // Calls `then` from the event loop once `condition` holds. It may destroy this object. There is
  // one wait at a time, and servers are given up only during a wait. The condition is evaluated
  // after answers and connection changes. It must use the next two functions to depend on time.
  void wait(Condition condition, Runtime::Task then);
  // If these return false, the condition is evaluated again when their result is due to change.
  [[nodiscard]] bool has_reached(SteadyTime time);
  [[nodiscard]] bool is_unresponsive_for(std::size_t index, SteadyTime::duration length);
  // This condition holds when every server has connected or failed, within the limits.
  [[nodiscard]] Condition all_connected(bool follows_group);
  // This condition holds when every question has been answered or given up.
  [[nodiscard]] Condition all_answered();
  // Ends the wait without calling it back. No handler is called and nothing is sent afterwards.
  void cancel();

  void set_limits(const QueryLimits& limits) { limits_ = limits; }
  [[nodiscard]] const QueryLimits& limits() const { return limits_; }
  // These return `usual`, or more if the servers are slow. Handshakes get longer still while a
  // majority is missing, because nothing has been measured then, and giving up gains nothing.
  [[nodiscard]] std::chrono::milliseconds reply_limit(std::size_t index,
                                                      std::chrono::milliseconds usual) const;
  [[nodiscard]] std::chrono::milliseconds handshake_limit(std::chrono::milliseconds usual) const;
  [[nodiscard]] Runtime& runtime() const { return settings_.runtime; }
  [[nodiscard]] SteadyTime steady_now() const { return runtime().steady_now(); }
  [[nodiscard]] const Config& config() const { return settings_.config; }
  [[nodiscard]] const std::optional<std::string>& remembered_group() const { return remembered_; }
  [[nodiscard]] const Assembly& assembly() const { return assembly_; }
  [[nodiscard]] std::size_t size() const { return connections_.size(); }
  [[nodiscard]] const ConnectionState& server(std::size_t index) const {
    return connections_.at(index).state();
  }
  [[nodiscard]] const Capabilities& capabilities(std::size_t index) const {
    return connections_.at(index).capabilities();
  }
  [[nodiscard]] bool awaits_answer(std::size_t index) const { return queues_.at(index).is_busy(); }
  // Returns a value if the latest connection was given up because it exceeded its limit. The value
  // is the link's explanation, which continues a sentence or is empty.
  [[nodiscard]] const std::optional<std::string>& timeout_cause(std::size_t index) const {
    return queues_.at(index).timeout_cause;
  }
  // Returns true if the server is connected and an active member of the group.
  [[nodiscard]] bool voter(std::size_t index) const;
  [[nodiscard]] std::vector<std::size_t> voters() const;
  // Returns the group and epoch in which the server votes. Requires that it does.
  [[nodiscard]] Where place(std::size_t index) const;

 protected:
  // From now on, a read is repeated once after a transient error or a broken connection.
  void repeat_reads() { repeats_reads_ = true; }

 private:
  struct Query {
    std::function<void(std::uint64_t id)> send;
    bool is_read = false;
    bool is_write_test = false;
    bool was_repeated = false;
    SteadyTime sent_at = {};
  };
  struct Resumption {
    ServerIdentity identity;  // The new connection must lead to the same store in the same epoch.
    Error why;
  };
  struct Queue {
    [[nodiscard]] bool is_busy() const { return !sent.empty() || resumption; }

    std::deque<Query> waiting = {};
    std::map<std::uint64_t, Query> sent = {};
    std::optional<Resumption> resumption = {};  // A broken connection is being replaced.
    bool has_only_read = true;
    ReplyDelay delay = ReplyDelay();
    SteadyTime heard = {};  // This is the latest sign of life, or the start of the wait for one.
    std::uint64_t progress = 0;  // This is the link's progress at the previous check.
    bool outdated = false;       // The server has refused the epoch that its handshake named.
    bool was_denied = false;     // A new connection may have newer credentials.
    std::optional<std::string> timeout_cause = {};
    bool answered = false;  // These two are reset when all_answered() holds.
    bool faulted = false;
  };

  void make_connections();
  void on_greeting(std::size_t index, const LinkGreeting& greeting);
  void on_link_down(std::size_t index, Error why);
  void on_down(std::size_t index, Error why);
  void on_change(std::size_t index);
  void drop(std::size_t index, const std::string& why);
  void enqueue(std::size_t index, Query query);
  [[nodiscard]] bool take_answered(std::size_t index, std::uint64_t id, const Fault* fault);
  void send_waiting(std::size_t index);
  template <class Handler>
  [[nodiscard]] auto on_answer(std::size_t index, std::uint64_t id, Handler handler);
  [[nodiscard]] SteadyTime::duration grace_since(SteadyTime start) const;
  [[nodiscard]] bool majority_has_answered() const;
  void check_soon();
  void check();
  void note_progress();
  void enforce_limit(std::size_t index);

  QueryLimits limits_;
  ConnectionSettings settings_;
  std::optional<std::string> remembered_;
  Assembly assembly_;
  std::deque<ServerConnection> connections_;
  std::vector<Queue> queues_;
  Condition condition_;
  Runtime::Task then_;
  SteadyTime wait_started_;
  SteadyTime next_check_ = SteadyTime::max();
  Timer timer_;
  std::uint64_t last_query_ = 0;
  bool repeats_reads_ = false;
  bool check_posted_ = false;
  bool canceled_ = false;
  Alive alive_;
};

}  // namespace dexlock
