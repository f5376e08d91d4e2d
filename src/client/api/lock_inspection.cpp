#include "client/api/lock_inspection.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "client/admin/holder_watch.hpp"
#include "client/admin/past_holds.hpp"
#include "client/api/current_record.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/ops/lock_operation.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {
namespace {

// After a majority has answered, the other servers get this long to add their waiters.
constexpr std::chrono::milliseconds kInspectionGrace{300};
constexpr std::chrono::milliseconds kInspectionRetry{200};
// The times of the holders are left out if fast servers have not reported them within this limit.
constexpr std::chrono::seconds kHolderTimesLimit{3};

// The servers report these times separately from the lock's record.
struct HolderTimes {
  std::vector<std::vector<PastHold>> histories;
  std::vector<std::chrono::milliseconds> silences;

  void add(const Told& told) {
    if (const auto* past = std::get_if<PastHolds>(&told)) {
      histories.push_back(past->holds);
    } else if (const auto* quiet = std::get_if<Quiet>(&told)) {
      silences.push_back(quiet->time);
    }
  }
};

LockInfo lock_info_of(const LockStatus& lock, const HolderTimes& times, std::size_t servers) {
  LockInfo info{.waiter_count = lock.waiter_count(),
                .reservations = lock.reservations,
                .closed = lock.closed};
  const auto holds = merged_holds(times.histories, lock);
  for (const HolderStatus& holder : lock.holders) {
    info.holders.push_back({.token = holder.token,
                            .who = holder.who,
                            .sharing = holder.sharing,
                            .timeout = holder.timeout,
                            .silent_for = reported_silence(lock, holder, times.silences, servers),
                            .is_stand_in = holder.is_stand_in});
    const auto hold = std::ranges::find(holds, holder.token, &HoldStatus::token);
    if (hold != holds.end() && hold->from && !holder.is_stand_in) {
      info.holders.back().since = std::chrono::system_clock::time_point(*hold->from);
    }
  }
  for (const WaiterStatus& waiter : lock.waiters) {
    info.waiters.push_back({waiter.who, waiter.sharing});
  }
  return info;
}

class LockInspection final : public LockOperation, private GroupFollower {
 public:
  LockInspection(Engine& engine, std::string name, TimeLimit limit, Completion<LockInfo> done)
      : LockOperation(engine, std::move(name), Memory::ignore),
        limit_(limit),
        done_(std::move(done)) {
    cluster().enter(*this);
  }
  ~LockInspection() override { cluster().leave(*this); }

  void start() {
    const auto longest = std::min<std::chrono::milliseconds>(limit_.least, std::chrono::hours(1));
    run_step({.limit = limit_,
              .begin = [this] { read_again(); },
              .on_change = [this] { lock_ ? check_times() : check_handshakes(); },
              .ends_if_hopeless = true,
              .awaits_slow_servers = limit_.may_grow() ? kSlowLoginLimit : longest},
             [this](bool) {
               complete(done_, lock_ ? Result<LockInfo>(lock_info_of(*lock_, times_, servers_))
                                     : std::unexpected(failure()));
             });
  }

 private:
  void check_handshakes() {
    if (!renew_old_handshakes() && has_never_formed(cluster(), name()) &&
        !cluster().servers().remembered_group()) {
      lock_.emplace();
      end_step();
    }
  }

  void on_new_members() override {
    if (lock_) {
      end_step();
    } else if (requester_) {
      read_again();
    }
  }

  void read_again() {
    replies_.forget();
    grace_.cancel();
    shown_.clear();
    failed_.clear();
    servers_ = cluster().size();
    requester_ = std::make_shared<const Requester>(
        name(), replies_.only([this](std::size_t server, AttemptId, const Reply& reply) {
          on_reply(server, reply);
        }));
    for (std::size_t server = 0; server < servers_; ++server) {
      read(server);
    }
  }

  void read(std::size_t server) {
    cluster().request(requester_, {.server = server, .request = Read{.long_queue = true}});
  }

  void retry_failed_reads() {
    for (const std::size_t server : failed_) {
      read(server);
    }
  }

  void on_reply(std::size_t server, const Reply& reply) {
    if (const auto* answer = std::get_if<Answer>(&reply)) {
      shown_[server] = {answer->state, cluster().servers().capabilities(server).is_local, server,
                        now()};
      failed_.erase(server);
    } else {
      failed_.insert(server);
    }
    if (shown_.size() < majority(servers_)) {
      handle_faults();
    } else if (!awaits_working_server()) {
      on_read();
    } else if (grace_.expiry() == SteadyTime::max()) {
      grace_.set_after(kInspectionGrace);
    }
  }

  void handle_faults() {
    if (failed_.empty()) {
      return;
    }
    if (const auto error = permanent_error(cluster(), name());
        error && error->code == Errc::store_damaged &&
        servers_ - failed_.size() < majority(servers_)) {
      fail_step(*error);
    }
    check_refusals();
    if (retry_.expiry() == SteadyTime::max()) {
      retry_.set_after(kInspectionRetry);
    }
  }

  [[nodiscard]] bool awaits_working_server() const {
    for (std::size_t server = 0; server < servers_; ++server) {
      if (!shown_.contains(server) && !failed_.contains(server) &&
          cluster().servers().takes_requests(server)) {
        return true;
      }
    }
    return false;
  }

  void on_read() {
    replies_.forget();
    grace_.cancel();
    retry_.cancel();
    std::vector<ShownState> states;
    for (const auto& [server, one] : shown_) {
      states.push_back(one);
    }
    if (const auto here = check_state_is_here(name(), newest_shown_record(states)); !here) {
      fail_step(here.error());
      return;
    }
    LockStatus lock = lock_sight(name(), states, servers_, now(), wall_time_of(runtime()));
    // A link to a compare-and-swap store caches the key that names the group, so an emptied store
    // looks like an unused lock. A ping makes the next read check that key.
    if (!lock.is_held() && !lock.last && cluster().servers().capabilities(0).hides_group &&
        !std::exchange(has_checked_group_, true)) {
      cluster().ask(0, Ping{}, [](const Told&) {});
      read_again();
      return;
    }
    lock_ = std::move(lock);
    lock_->is_held() ? ask_for_times() : end_step();
  }

  void ask_for_times() {
    times_limit_.set_after(std::chrono::ceil<std::chrono::milliseconds>(std::max<Nanoseconds>(
        kHolderTimesLimit, ReplyDelay::kTolerance * cluster().load().reply_delay())));
    check_times();
  }

  // The servers that were read may report too few silences, for example if one of them has no
  // record of the lock. The slower servers are then asked too.
  void check_times() {
    const bool needs_more = !times_.silences.empty() && times_.silences.size() < majority(servers_);
    bool is_waiting = false;
    for (std::size_t server = 0; server < cluster().size(); ++server) {
      if (needs_more || shown_.contains(server)) {
        ask_once(server);
        is_waiting = is_waiting || may_answer(server);
      }
    }
    if (!is_waiting) {
      end_step();
    }
  }

  void ask_once(std::size_t server) {
    if (!cluster().servers().takes_requests(server) || !unanswered_.try_emplace(server, 2).second) {
      return;
    }
    const auto on_told = replies_.only([this, server](const Told& told) {
      times_.add(told);
      --unanswered_[server];
      check_times();
    });
    const Where where = cluster().servers().place(server);
    cluster().ask(server, ListHolds{where, name()}, on_told);
    cluster().ask(server, AskQuiet{where, name()}, on_told);
  }

  [[nodiscard]] bool may_answer(std::size_t server) const {
    const ServerList& servers = cluster().servers();
    return servers.takes_requests(server) ? unanswered_.at(server) > 0
                                          : servers[server].is_unheard();
  }

  const TimeLimit limit_;
  Completion<LockInfo> done_;
  std::shared_ptr<const Requester> requester_;
  std::size_t servers_ = 1;  // The group had this many servers when they were asked.
  std::map<std::size_t, ShownState> shown_;
  std::set<std::size_t> failed_;
  bool has_checked_group_ = false;
  std::optional<LockStatus> lock_;
  HolderTimes times_;
  std::map<std::size_t, int> unanswered_;  // It has each server that was asked for the times.
  Timer retry_{runtime(), [this] { retry_failed_reads(); }};
  Timer grace_{runtime(), [this] { on_read(); }};
  Timer times_limit_{runtime(), [this] { end_step(); }};
  Alive replies_;
};

}  // namespace

OperationHandle start_inspection(Engine& engine, std::string name, TimeLimit limit,
                                 Completion<LockInfo> done) {
  return start_operation<LockInspection>(engine, std::move(name), limit, std::move(done));
}

}  // namespace dexlock
