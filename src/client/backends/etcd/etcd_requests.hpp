// What is asked about locks on an etcd cluster: each request by an EtcdAcceptor of its own, until
// that has the reply.
//
// Heartbeats that are asked for at one moment go as one transaction, tickets and releases of one
// client for one lock one after the other. All tickets share a lease of etcd while that is young.
//
// Threads: the event loop's. Handlers are called from the loop, never from inside a call, none
// after its end.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/backends/etcd/etcd_calls.hpp"
#include "client/backends/etcd/etcd_trouble.hpp"
#include "client/backends/etcd/rules/etcd_acceptor.hpp"
#include "client/engine/link.hpp"
#include "client/engine/runtime.hpp"
#include "client/engine/timer.hpp"
#include "os/alive.hpp"

namespace dexlock {

// The lease of etcd by which records that nobody uses are removed: who frees a lock writes its
// record with the present one, who takes it writes it without. It is never renewed. So that not
// every release needs a lease of its own, many locks share one in one part of the time; and so that
// etcd has not too much to remove at once, there are several. Its id follows from the prefix, that
// part, and some bits of the name; clients whose clocks differ have different ones.
struct IdleLease {
  std::int64_t id = 0;
  std::int64_t seconds = 0;  // at least `idle` from any moment of its part of the time
};

// `wall_time`: since 1970.
[[nodiscard]] IdleLease idle_lease(std::string_view prefix, std::string_view name,
                                   std::chrono::seconds idle, std::chrono::milliseconds wall_time);

class EtcdRequests {
 public:
  struct Options {
    EtcdSaid said;
    std::string prefix;
    std::chrono::seconds idle{};
  };
  // The group as it was when the link was opened.
  struct Place {
    EtcdCompare group;
    std::uint64_t cluster = 0;
  };
  using Gone = std::function<void(const std::string& why)>;

  // `calls` must outlive it. `on_gone`: the group is not there any more.
  EtcdRequests(Runtime& runtime, EtcdCalls& calls, Options options, Gone on_gone);

  void set_place(Place place) { place_ = std::move(place); }
  // `told_from`: the member that is asked has told of this revision; 0: it has not.
  void ask(const Where& where, const std::string& name, Request request, Link::ReplyHandler handler,
           std::int64_t told_from = 0);
  std::function<void(const std::string& name)> on_queued;  // with a ticket for that lock
  std::function<void()> on_failed = [] {};  // the cluster has not done what was asked

  // What is known of a lock between two times that it is read. Null: nothing is.
  [[nodiscard]] const EtcdSight* sight(const std::string& name) const;
  // It has had this record since `revision`. False: it has to be read.
  [[nodiscard]] bool learn(const Where& where, const std::string& name, const std::string& value,
                           std::int64_t revision);

 private:
  struct Work {
    EtcdAcceptor acceptor;
    Link::ReplyHandler handler;
    SteadyTime until;
    std::string line = {};      // of in_order_: the next one may follow
    bool first_beat = false;    // of a lock that was handed over
    bool first_ticket = false;  // See behind_ticket_.
    bool shares_read = false;   // See behind_read_.
    std::int64_t ticket_lease = 0;
  };
  // For tickets that need so many seconds. It has twice as many when it is made.
  struct TicketLease {
    std::int64_t id = 0;
    SteadyTime made;
    std::vector<EtcdCalls::LeaseHandler> waiting;  // while it is being made
  };
  using WorkPtr = std::shared_ptr<Work>;
  struct Batch {
    std::vector<WorkPtr> works;
    EtcdTxn txn;
  };

  std::shared_ptr<EtcdMemory> memory_of(const std::string& name);
  void post(std::function<void()> what);
  void start(const WorkPtr& work);
  void resume_after_read(const std::string& name, bool has_failed);
  void advance(const WorkPtr& work, EtcdAcceptor::Output output);
  void with_ticket_lease(std::int64_t seconds, SteadyTime until, EtcdCalls::LeaseHandler handler);
  [[nodiscard]] bool is_first_beat(const std::string& name, const Request& request) const;
  void send(const WorkPtr& work, const EtcdAcceptor::Output& output);
  void on_trouble(const WorkPtr& work, const EtcdAcceptor::Output& output, const IdleLease& idle,
                  const EtcdTrouble& trouble);
  void fail(const WorkPtr& work, const EtcdTrouble& trouble);
  void finish(const WorkPtr& work, Reply reply);
  [[nodiscard]] bool may_wait(const Work& work) const;
  void send_beats();
  void on_beaten(const std::vector<WorkPtr>& works, const EtcdCalls::Outcome& outcome);

  Runtime& runtime_;
  EtcdCalls& calls_;
  Options options_;
  Gone on_gone_;
  Place place_;
  std::map<std::string, std::shared_ptr<EtcdMemory>> memories_;
  std::map<std::int64_t, TicketLease> ticket_leases_;  // by seconds
  Timer first_beats_;
  std::vector<WorkPtr> beats_;  // asked for at this moment
  // By lock and client, see client_in_order(). The first is under way.
  std::map<std::string, std::deque<WorkPtr>> in_order_;
  // A program's first ticket needs a lease, so a later read would be answered sooner, and a refused
  // get-lock would exit without a place in the queue. These requests for each lock wait for it.
  std::map<std::string, std::vector<WorkPtr>> behind_ticket_;
  // A long queue is expensive to read, so its waiters in one program share their reads. These
  // requests for each lock wait for the read that is under way.
  std::map<std::string, std::vector<WorkPtr>> behind_read_;
  Alive alive_;  // last: it ends first
};

}  // namespace dexlock
