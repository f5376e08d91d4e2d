// Who watches which lock of an etcd cluster, by one stream of changes for all of them: it is opened
// when something is watched for longer than a moment, and again, at another endpoint, when it ends.
// The stream says what a record is now, which is told to those whom it concerns: see concerns().
// The lock is read, once for all who watch it, where that is not enough.
//
// Invariants:  while a lock is watched and an endpoint can be reached, its state is told after each
//              change of its record that may concern who watches, and after whatever may have been
//              missed.
// Threads: the event loop's. Handlers are called from the loop, none after its end.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "client/backends/etcd/etcd_calls.hpp"
#include "client/backends/etcd/etcd_requests.hpp"
#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"
#include "client/engine/timer.hpp"
#include "os/alive.hpp"

namespace dexlock {

class EtcdWatcher {
 public:
  // `calls` and `requests` must outlive it. `locks`: what stands before the name in the key of a
  // record.
  EtcdWatcher(Runtime& runtime, EtcdCalls& calls, EtcdRequests& requests, std::string locks);

  void watch(const Where& where, const std::string& name, const ClientId& client,
             Link::AnswerHandler handler);
  void unwatch(const std::string& name, const ClientId& client);
  // Somebody here has read that lock just now, and has to wait for it.
  void look_now(const std::string& name);
  // That endpoint has not answered.
  void left(std::size_t endpoint);

 private:
  struct Watched {
    Where where;
    std::map<ClientId, Link::AnswerHandler> clients;
    std::int64_t id = 0;    // 0: not on the stream yet
    std::int64_t from = 0;  // of which revision on changes are told; 0: it is read
    SteadyTime left;        // since then nobody here has watched it, if nobody does
    bool reads = false;     // under way
    bool changed = false;   // since that was asked for
    bool listed = false;    // one of them, when it was read last
  };

  void connect();
  void reopen(std::chrono::milliseconds delay);
  void watch_anew(Watched& watched, std::chrono::milliseconds delay);
  void sweep();
  void on_news(const EtcdNews& news);
  [[nodiscard]] static bool lists_one_of(const Value& record, const Watched& watched);
  // As on our own servers, the lock concerns whom it lists or listed, those who stand next in line,
  // those who look on without waiting, and everybody once it is free.
  [[nodiscard]] static bool concerns(const EtcdSight& sight, const Watched& watched);
  void read(const std::string& name, Watched& watched, std::int64_t told_from = 0);
  void on_read(const std::string& name, const Reply& reply);
  void tell(const std::string& name, const Answer& answer);
  void tell_one(const std::string& name, const ClientId& client, const Answer& answer);

  Runtime& runtime_;
  EtcdCalls& calls_;
  EtcdRequests& requests_;
  std::string locks_;
  Timer connect_timer_;
  Timer sweep_timer_;
  std::unique_ptr<EtcdStream> stream_;
  std::size_t endpoint_ = 0;      // of the stream
  std::uint64_t generation_ = 0;  // what older streams tell is passed over
  std::uint32_t failures_ = 0;    // in a row
  std::int64_t next_id_ = 1;
  std::map<std::string, Watched> watched_;     // by name
  std::map<std::int64_t, std::string> names_;  // by id
  Alive alive_;                                // last: it ends first
};

}  // namespace dexlock
