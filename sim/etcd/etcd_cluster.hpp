// The members of a simulated etcd cluster and the messages to and from them. A call can be lost,
// delayed, held while there is no leader, or interrupted by a crash. All members share one store,
// but a member's own view of it can lag behind.
//
// Threads: none. Callbacks for clients run as events of the schedule.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/etcd/etcd_processor.hpp"
#include "sim/etcd/etcd_store.hpp"

namespace dexlock::sim {

class EtcdCluster {
 public:
  struct Call {
    std::size_t host = 0;
    std::size_t member = 0;
    bool needs_leader = true;
    bool is_login = false;
    // This runs on the member at most once, and returns the action that delivers the reply.
    std::function<Action()> execute;
    std::function<void(const char* why)> fail;
  };
  // The messages of a stream stay in order. If one is lost, the stream ends.
  struct Stream {
    struct Watch {
      std::string key;
      std::int64_t next = 0;  // Changes from this revision on have not been sent yet.
    };
    std::size_t host = 0;
    std::size_t member = 0;
    std::function<void(const EtcdNews&)> deliver;
    bool is_open = true;
    std::map<std::int64_t, Watch> watches = {};
    Nanoseconds last_request{};  // These two are times of arrival.
    Nanoseconds last_event{};
  };
  using StreamPointer = std::shared_ptr<Stream>;

  explicit EtcdCluster(Simulation& sim);

  // From now on, transactions need a token, and every call takes time on its member's processor.
  void require_logins(Nanoseconds cost);
  void revoke_tokens() { token_ += '+'; }
  // Returns the only valid token. It is empty unless logins are required.
  [[nodiscard]] const std::string& token() const { return token_; }
  [[nodiscard]] std::size_t logins() const { return logins_; }

  void send(Call call);
  // Only Call::execute calls this.
  [[nodiscard]] std::expected<EtcdOutcome, EtcdTrouble> transact(std::size_t host,
                                                                 std::size_t member,
                                                                 const EtcdTxn& txn);

  void add_stream(const StreamPointer& stream) { streams_.push_back(stream); }
  void watch(const StreamPointer& stream, std::int64_t id, std::string key, std::int64_t from);
  void unwatch(const StreamPointer& stream, std::int64_t id);

  void crash(std::size_t member);
  void elect_leader();
  void raise_alarm();
  void break_streams();
  // An operator removes these keys.
  void remove(const EtcdRange& keys);
  void restore();
  void heal();

  [[nodiscard]] EtcdStore& store() { return store_; }

 private:
  struct Member {
    bool is_up = true;
    std::int64_t applied = 1;  // The member has applied at least this revision.
  };

  [[nodiscard]] bool has_leader() const;
  [[nodiscard]] Nanoseconds draw_commit();
  [[nodiscard]] std::int64_t draw_view(std::size_t member);
  void await_processor(Call call);
  void arrive(Call call);
  void reply(const Call& call, Action deliver);
  void execute_held_calls();

  void send_on(const StreamPointer& stream, Action on_arrival);
  void send_event(const StreamPointer& stream, EtcdNews news);
  void send_changes();
  void end(const StreamPointer& stream);

  Simulation& sim_;
  EtcdStore store_;
  std::vector<Member> members_;
  std::size_t leader_ = 0;
  Nanoseconds leader_from_{};
  Nanoseconds alarm_until_{};
  std::vector<Call> held_;  // These wait for a leader.
  std::vector<StreamPointer> streams_;
  std::deque<EtcdProcessor> processors_;  // If this is empty, the capacity is unlimited.
  Nanoseconds login_cost_{};
  std::size_t logins_ = 0;
  std::string token_;
};

}  // namespace dexlock::sim
