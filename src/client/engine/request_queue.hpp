// The requests to one server. The queue sends them when the server may vote and its window has
// room, passes on the replies, and reports a request that is overdue as unanswered.
//
// Invariants:  a request gets exactly one reply, but a renewal that has timed out may still get its
//              answer afterward;
//              only answers from the current epoch reach a requester as Answer;
//              a renewal may pass other requests, but a change never passes its client's ticket.
// Threads:     the event loop's.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "client/engine/reply_limits.hpp"
#include "client/engine/request_windows.hpp"
#include "client/engine/server_connection.hpp"

namespace dexlock {

// What a queue needs from the group that its server belongs to.
class QueueOwner {
 public:
  virtual ~QueueOwner() = default;
  [[nodiscard]] virtual bool takes_requests(std::size_t server) const = 0;
  [[nodiscard]] virtual Where place(std::size_t server) const = 0;
  [[nodiscard]] virtual Epoch epoch() const = 0;
  virtual void wake_by(SteadyTime time) = 0;  // The owner then calls expire().
  virtual void on_silence(std::size_t server, Error why) = 0;
  virtual void on_overdue_reply(std::size_t server, std::uint64_t link_id) = 0;
  // The server has refused the epoch. Returns true if it will be reconnected to learn its epoch.
  [[nodiscard]] virtual bool on_wrong_epoch(std::size_t server) = 0;
};

class RequestQueue {
 public:
  RequestQueue(RequestContext& context, QueueOwner& owner, ServerConnection& connection,
               std::size_t server);

  void request(std::shared_ptr<const Requester> requester, const Send& send);
  void request(std::shared_ptr<const Requester> requester, std::shared_ptr<const ManyBeats> beats);
  void change_watch(const LockAndClient& key, bool starts);

  // The owner calls these when the connection or the group changes.
  void on_greeting();
  void on_disconnect(bool is_only_server);  // With a single server, the queued accepts fail.
  void on_link_closed(std::uint64_t link_id);
  void size_windows();
  void send_unsent();  // This and start_watches() are due when the server begins to take requests.
  void start_watches();
  void stop_watches();  // The current link is about to be set aside.
  // The sent requests will fail with `why`, but only when fail_held_back() is called.
  void hold_back_sent(const std::string& why);
  void fail_held_back();
  void fail_all(const std::string& why) { fail_requests(SteadyTime::max(), why); }
  void drop_all();  // The requests get no reply. Changes of watches are kept.
  void expire();
  // Returns true if a request is open, and nothing has arrived for `length`. A server that is known
  // to be slow gets longer.
  [[nodiscard]] bool is_unresponsive_for(SteadyTime::duration length);

  [[nodiscard]] const RequestWindows& windows() const { return windows_; }
  [[nodiscard]] const ReplyLimits& limits() const { return limits_; }
  [[nodiscard]] bool is_silent() const { return timeouts_in_a_row_ > 0; }
  // Returns why the server could not do the latest change of this lock, or null.
  [[nodiscard]] const Fault* fault_of(const std::string& name) const;
  [[nodiscard]] SteadyTime denied_at() const { return denied_at_; }

 private:
  [[nodiscard]] Traffic traffic_of(const Requester& requester, const Request& request) const;
  void enqueue(PendingRequest&& pending, const Request* request);
  void enter_window(PendingRequest&& entering, const Request* request);
  void fill_windows();
  void send(PendingRequest& pending, const Request* request);
  void send(const WatchChange& change);
  void on_reply(std::uint64_t id, const Reply& reply);
  void on_noted(std::uint64_t id, const Told& told);
  void note_fault(const PendingRequest& pending, const Reply& reply, bool only_read);
  std::optional<PendingRequest> take_in_flight(std::uint64_t id);
  [[nodiscard]] std::optional<PendingRequest> take_answered(std::uint64_t id, const Fault* fault);
  void fail_requests(SteadyTime due_by, const std::string& why);
  void fail_later(const PendingRequest& pending, Fault fault);

  RequestContext& context_;
  QueueOwner& owner_;
  ServerConnection& connection_;
  const ConnectionState& state_;
  std::size_t server_;
  RequestWindows windows_;
  ReplyLimits limits_;
  std::map<std::uint64_t, PendingRequest> late_;  // These were sent and have timed out.
  std::map<std::string, Fault> faults_;
  SteadyTime denied_at_{};
  SteadyTime replied_at_{};
  std::uint64_t progress_ = 0;        // This is the link's progress at the previous check.
  std::size_t watch_changes_ = 0;     // These were sent after the latest ordinary request.
  std::uint64_t newest_renewed_ = 0;  // This is the highest ID of an answered renewal.
  std::uint32_t timeouts_in_a_row_ = 0;
};

}  // namespace dexlock
