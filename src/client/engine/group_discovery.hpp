// Finds or forms the group of a list of servers, and keeps the list connected to it. It reconnects
// servers that have failed, and follows the group to other addresses, members and epochs. It has
// the only timer for the connections and their queues.
//
// Invariants:  a server that is down or hangs delays no other server, except for one bounded
//              wait while a lost server that has returned is being retired.
// Threads:     the event loop's.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "client/config/client_context.hpp"
#include "client/engine/cluster_options.hpp"
#include "client/engine/former_members.hpp"
#include "client/engine/member_search.hpp"
#include "client/engine/single_address_check.hpp"
#include "client/engine/subscribers.hpp"

namespace dexlock {

// Code that refers to servers by their index has to follow the changes of the list.
class GroupFollower : public Subscriber {
 public:
  // The group is in a later epoch, or its servers have other indexes. Earlier requests get no
  // reply, or fail as unreachable.
  virtual void on_new_members() = 0;
  // A member is now reached at another address. No server has changed its index.
  virtual void on_new_address() {}
  // A new connection to this server takes requests. No reply has arrived on it yet.
  virtual void on_connected(std::size_t /*index*/) {}
};

class GroupDiscovery final : private QueueOwner {
 public:
  struct Handlers {
    std::function<void()> on_ready;              // This is called once, when the group is known.
    std::function<void(const Error&)> on_fatal;  // The list must not be used.
    std::function<void(std::size_t)> on_change;  // A server has connected, failed or got its vote.
  };

  GroupDiscovery(ServerList& servers, RequestContext& requests, const ClusterOptions& options,
                 Handlers handlers);

  void open();
  // Skips the backoff of unreachable servers, but connects to each at most once a second.
  void reconnect_now();
  // A caller needs a majority by `deadline`. Until then, no pause between two attempts and no wait
  // for a silent server takes more than half of the remaining time. The caller repeats this call
  // after hurried_pause(), until it has a majority.
  void hurry(SteadyTime deadline);
  // A caller gives up after `wait`. Links shorten their own delays accordingly.
  void note_wait(std::chrono::milliseconds wait);
  // Reconnects the servers that were connected before `since` and have been silent for `length`.
  // Their requests are repeated, so an operation that tries only once survives a dead connection.
  void replace_dead_connections(SteadyTime since, SteadyTime::duration length);
  // Reconnects a server, because its handshake may be outdated. No handler of a link may call this.
  void renew_handshake(std::size_t index) { repeat_handshake(index); }
  [[nodiscard]] Subscribers<GroupFollower>& followers() { return followers_; }

  // Returns true if on_ready has been called, and the group is still known.
  [[nodiscard]] bool has_reported_group() const { return has_reported_ready_ && servers_.group(); }
  [[nodiscard]] bool has_moved() const { return has_moved_; }  // The list has other addresses.
  [[nodiscard]] ReachedGroup reached() const;  // This requires that the group is known.
  // Returns true if every server has answered or failed, and no step to find the group is open.
  [[nodiscard]] bool settled() const;
  // Returns true while the group is unknown, but a server may still lead to its members.
  [[nodiscard]] bool may_learn_of_members() const;
  // Returns true if a majority of the stores is gone, and no other address can lead to the group.
  [[nodiscard]] bool has_lost_majority() const;
  // Returns true if this server has a replacement, or if any search or move is under way.
  [[nodiscard]] bool may_get_new_address(std::size_t index) const;

 private:
  bool takes_requests(std::size_t index) const override { return servers_.takes_requests(index); }
  Where place(std::size_t index) const override { return servers_.place(index); }
  Epoch epoch() const override { return servers_.group()->epoch; }
  void wake_by(SteadyTime time) override;
  void on_silence(std::size_t index, Error why) override;
  void on_overdue_reply(std::size_t index, std::uint64_t link_id) override;
  bool on_wrong_epoch(std::size_t index) override;

  void make_servers();
  void on_greeting(std::size_t index, const LinkGreeting& greeting);
  [[nodiscard]] bool may_retire(const ServerEntry& entry) const;
  void retire_if_former(const ServerEntry& entry, const ServerIdentity& store);
  void visit_unheard_servers(const Group& next);
  void hold_back_requests(Epoch recovered, SteadyTime::duration limit);
  void await_retirement();
  void on_link_failed(std::size_t index, Error why);
  void on_down(std::size_t index, Error why, bool has_timed_out = false);
  [[nodiscard]] bool is_needed(std::size_t index) const;
  void hurry_servers();
  void repeat_handshake(std::size_t index, std::chrono::milliseconds pause = {});
  void take_steps(std::vector<GroupStep> steps);
  void on_step_done(const GroupStep& step, const Result<Group>& stored);
  void check_address(std::vector<GroupStep> proposals);
  void report_outcome();
  void follow_group();
  void complete_change();
  void move_soon(const Group& group);
  void announce_epoch(bool has_moved);
  void on_found(const MemberSearch::Found& found);
  void replace_address(std::size_t index, ServerEntry entry);
  void on_search_settled();
  void schedule_timer();
  void on_timer();

  ServerList& servers_;
  RequestContext& requests_;
  Handlers handlers_;
  ChangeCompletion completion_;
  FormerMembers former_members_;
  MemberSearch search_;
  std::unique_ptr<SingleAddressCheck> address_check_;
  Subscribers<GroupFollower> followers_;
  Epoch announced_epoch_{0};  // This is 0 until a group is known.
  Epoch served_epoch_{0};  // A majority has taken requests in it, so there may be leases to renew.
  const bool retires_servers_;
  bool is_address_checked_ = false;
  bool is_hurry_due_ = false;
  bool has_formed_ = false;
  bool has_moved_ = false;
  bool has_reported_ready_ = false;
  Timer timer_;
  std::optional<SteadyTime> retirement_due_;
  Timer retirement_timer_{servers_.runtime(), [this] { await_retirement(); }};
};

}  // namespace dexlock
