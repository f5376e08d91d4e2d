// Sends calls over a few connections to one server. Each connection carries one call at a time.
// A call has no time limit. Its owner destroys the pool when it has waited long enough. The pool
// closes connections that it has not needed for a while, except the last one.
//
// A Connection is constructed with ConnectionEvents, and starts to connect. It has the types
// Request and Response, and `send(Request, std::function<void(Response)>)`. It reports every
// failure with on_end, and calls no handler from inside a call. A Response may have a member
// `closes`, which means that its connection takes no further call. A Connection may have a function
// `is_listening`, which means that it is the one to keep.
//
// Threads: the event loop's. A handler may make calls, but must not destroy the pool.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <utility>

#include "dexlock/error.hpp"
#include "net/plugin_loop.hpp"
#include "os/alive.hpp"

namespace dexlock {

// A spare connection is closed after one or two such periods without a call.
inline constexpr std::chrono::seconds kSpareConnectionPeriod{10};

struct ConnectionEvents {
  std::function<void()> on_ready;
  std::function<void(const Error&)> on_end;
};

template <class Connection>
class CallPool {
 public:
  using Request = typename Connection::Request;
  using Response = typename Connection::Response;
  using Handler = std::function<void(Result<Response>)>;
  using Connect = std::function<std::shared_ptr<Connection>(ConnectionEvents)>;

  struct Limits {
    std::size_t connections = 1;
    std::size_t backlog = 0;  // It opens another one if more calls than this wait for each.
    std::function<bool()> may_grow = {};  // It can always open its first connection.
  };

  CallPool(PluginLoop& loop, Limits limits, Connect connect)
      : loop_(loop), limits_(std::move(limits)), connect_(std::move(connect)) {}

  void call(Request request, Handler handler) {
    waiting_.push_back(std::make_shared<Job>(std::move(request), std::move(handler)));
    dispatch(true);
  }

  [[nodiscard]] bool is_idle() const {
    return waiting_.empty() &&
           std::ranges::none_of(slots_, [](const Slot& slot) { return slot.job != nullptr; });
  }

  // Returns true if the next call would be sent immediately.
  [[nodiscard]] bool has_free_connection() const {
    return waiting_.empty() &&
           std::ranges::any_of(slots_, [](const Slot& slot) { return slot.is_ready && !slot.job; });
  }

  // Opens connections until there are this many. An unused pool waits for its first call.
  void connect_ahead(std::size_t connections) {
    ahead_ = std::min(connections, limits_.connections);
    while (!slots_.empty() && slots_.size() < ahead_) {
      add_connection();
    }
    ahead_ = slots_.empty() ? ahead_ : 0;
  }

  // Keeps one connection, and those that have a call or are still connecting. It closes none while
  // the one to keep has a call, because that call may be stuck.
  void close_spare_connections() {
    close_spare_if([](const Slot&, const Slot& kept) { return !kept.job; });
  }

  // Closes each connection once its call has ended.
  void renew_connections() {
    for (auto slot = slots_.begin(); slot != slots_.end();) {
      slot->is_outdated = true;
      slot = slot->job ? std::next(slot) : remove(slot);
    }
    // Calls may have been waiting for a connection that was not ready yet.
    restart_ = loop_.after({}, [this] { dispatch(true); });
  }

 private:
  struct Job {
    Job(Request asked, Handler reply) : request(std::move(asked)), handler(std::move(reply)) {}
    Request request;
    Handler handler;
  };
  struct Slot {
    std::shared_ptr<Connection> connection;
    std::shared_ptr<Job> job;
    bool is_ready = false;
    bool is_outdated = false;
    bool was_used = true;  // It has been opened or has had a call since the latest sweep.
    Alive alive;
  };
  using SlotAt = typename std::list<Slot>::iterator;

  void dispatch(bool may_connect) {
    for (auto slot = slots_.begin(); slot != slots_.end() && !waiting_.empty(); ++slot) {
      if (slot->is_ready && !slot->job) {
        slot->job = std::move(waiting_.front());
        waiting_.pop_front();
        slot->was_used = true;
        slot->connection->send(std::move(slot->job->request),
                               slot->alive.only([this, slot](Response response) {
                                 on_response(slot, std::move(response));
                               }));
      }
    }
    const bool is_worth_it = waiting_.size() > limits_.backlog * slots_.size() &&
                             slots_.size() < limits_.connections &&
                             std::ranges::all_of(slots_, &Slot::is_ready);
    if (is_worth_it && (slots_.empty() || (may_connect && may_grow()))) {
      add_connection();
      connect_ahead(ahead_);
    }
  }

  [[nodiscard]] bool may_grow() const { return !limits_.may_grow || limits_.may_grow(); }

  // The connection to keep moves to the front, where it gets the next call.
  void close_spare_if(bool (*is_spare)(const Slot& slot, const Slot& kept)) {
    auto kept = std::ranges::find_if(slots_, &Slot::is_ready);
    if (kept == slots_.end()) {
      return;
    }
    if constexpr (requires { kept->connection->is_listening(); }) {
      const auto listening = std::ranges::find_if(
          slots_, [](const Slot& slot) { return slot.connection->is_listening(); });
      kept = listening == slots_.end() ? kept : listening;
    }
    slots_.splice(slots_.begin(), slots_, kept);
    for (auto slot = std::next(kept); slot != slots_.end();) {
      slot =
          slot->is_ready && !slot->job && is_spare(*slot, *kept) ? remove(slot) : std::next(slot);
    }
  }

  void sweep_later() {
    sweep_ = loop_.after(kSpareConnectionPeriod, [this] {
      close_spare_if([](const Slot& slot, const Slot&) { return !slot.was_used; });
      for (Slot& slot : slots_) {
        slot.was_used = slot.job != nullptr;
      }
      slots_.size() > 1 ? sweep_later() : sweep_.reset();
    });
  }

  void add_connection() {
    if (!slots_.empty() && !sweep_) {
      sweep_later();
    }
    const auto slot = slots_.emplace(slots_.end());
    slot->connection =
        connect_({slot->alive.only([this, slot] {
                    slot->is_ready = true;
                    dispatch(true);
                  }),
                  slot->alive.only([this, slot](const Error& why) { on_end(slot, why); })});
  }

  void on_response(SlotAt slot, Response response) {
    const auto job = std::exchange(slot->job, nullptr);
    if constexpr (requires { response.closes; }) {
      slot->is_outdated |= response.closes;
    }
    if (slot->is_outdated) {
      remove(slot);
    }
    job->handler(std::move(response));
    dispatch(true);
  }

  void on_end(SlotAt slot, Error why) {
    std::list<std::shared_ptr<Job>> failed;
    if (slot->job) {
      failed.push_back(slot->job);
    } else if (!slot->is_ready && slots_.size() == 1) {
      failed.swap(waiting_);
    }
    remove(slot);
    for (const auto& job : failed) {
      job->handler(std::unexpected(why));
    }
    dispatch(false);
  }

  // The connection may be the caller, so it is destroyed later.
  SlotAt remove(SlotAt slot) {
    closed_.push_back(std::move(slot->connection));
    cleanup_ = loop_.after({}, [this] { closed_.clear(); });
    return slots_.erase(slot);
  }

  PluginLoop& loop_;
  const Limits limits_;
  std::size_t ahead_ = 0;
  const Connect connect_;
  std::list<std::shared_ptr<Job>> waiting_;
  std::list<Slot> slots_;
  std::list<std::shared_ptr<Connection>> closed_;
  PluginLoop::Timer restart_;
  PluginLoop::Timer cleanup_;
  PluginLoop::Timer sweep_;
};

}  // namespace dexlock
