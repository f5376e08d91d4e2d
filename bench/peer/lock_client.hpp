// What the lock services that are measured side by side have in common.
//
// Threads:     a client belongs to one thread.
// Never does:  hides an error: what cannot be measured throws.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

namespace dexlock::bench {

struct ClientSetup {
  std::vector<std::string> servers;  // HOST:PORT each
  std::string lock;
  std::chrono::milliseconds timeout{60'000};  // of the lease; no measurement lasts as long
  std::size_t number = 0;                     // of this client among all
  bool waits = false;                         // others want its lock
};

// A client with connections of its own, and the lock that it takes again and again.
class LockClient {
 public:
  LockClient() = default;
  LockClient(const LockClient&) = delete;
  LockClient& operator=(const LockClient&) = delete;
  virtual ~LockClient() = default;

  virtual void acquire() = 0;  // until it is held
  virtual void release() = 0;  // until that is confirmed
  // Until the lease is confirmed anew. False: there is no such call, its library does that.
  virtual bool renew() = 0;
  // Selects another lock for the next acquisition.
  virtual void rename(const std::string& /*lock*/) {
    throw std::runtime_error("this client has only one lock");
  }
};

// The names that one of several clients takes in turn. No two clients get the same one.
class NameCycle {
 public:
  NameCycle(std::size_t client, std::size_t clients, std::size_t names)
      : first_(client), step_(clients), end_(names), next_(client) {}

  std::string next();

 private:
  std::size_t first_;
  std::size_t step_;
  std::size_t end_;
  std::size_t next_;
};

// One program whose callers acquire and release their locks repeatedly, without a thread for each.
// The destructor returns when no call is under way.
class AsyncCallers {
 public:
  virtual ~AsyncCallers() = default;
  [[nodiscard]] virtual std::size_t cycles() const = 0;
};

struct Peer {
  std::string name;
  std::function<std::unique_ptr<LockClient>(const ClientSetup&)> connect;
  // Leaves so many locks held, as fast as it can.
  std::function<void(const std::vector<std::string>& servers, std::size_t locks)> hold;
  // Starts one caller for each cycle of names.
  std::function<std::unique_ptr<AsyncCallers>(const std::vector<std::string>& servers,
                                              std::vector<NameCycle> names)>
      call_async;
};

// The name of one of many locks: 16 bytes. What stays held has names of its own.
inline std::string numbered_lock(std::size_t number, const char* kind = "used/") {
  constexpr std::size_t kDigits = 11;
  const std::string digits = std::to_string(number);
  return kind + std::string(kDigits - digits.size(), '0') + digits;
}
inline std::string held_lock(std::size_t number) { return numbered_lock(number, "held/"); }

inline std::string NameCycle::next() {
  const std::size_t number = next_;
  next_ = next_ + step_ < end_ ? next_ + step_ : first_;
  return numbered_lock(number);
}

Peer dex_lock_peer();
Peer messages_peer();  // no lock: see messages.hpp
Peer redlock_peer();
Peer shared_redlock_peer();  // All clients of a process share one connection to each server.
Peer etcd_peer();
Peer zookeeper_peer();
Peer advisory_peer();
// These are not locks, but the conditional writes that any lock in their store needs.
Peer bare_postgresql_peer();
Peer bare_kubernetes_peer();
Peer bare_s3_peer();

}  // namespace dexlock::bench
