// Everything that the client engine needs from its environment: clocks, timers, randomness, links
// to servers and host state. SystemRuntime provides the real ones, and the simulator its own.
//
// Threads: a runtime has one event loop, which runs all tasks, timers and link handlers. The
//          clocks, random_bytes(), post(), is_running() and host_state() are thread-safe.
#pragma once

#include <any>
#include <atomic>
#include <boost/intrusive/set.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>

#include "base/instant.hpp"
#include "client/config/config.hpp"
#include "client/engine/link.hpp"
#include "client/engine/timer.hpp"
#include "client/host/host_state.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

struct ServerLinkUse {
  KeeperAccess* keeper = nullptr;  // It must outlive the link.
  StatePath link_state = {};       // See HostMemory::link_state().
  bool looks = false;              // The link does not create a store.
  // The configuration names the group, so even a link that takes locks creates no store.
  bool must_exist = false;
  // A backend may keep state here that the owner's links share. It is accessed only in make_link().
  std::any* shared = nullptr;
  bool may_share_login = false;  // A test for a load balancer needs a connection of its own.
};

class Runtime {
 public:
  using Task = std::function<void()>;
  // Accesses files, and returns the task that continues on the event loop. That may be empty.
  using FileTask = std::function<Task()>;

  Runtime() = default;
  Runtime(const Runtime&) = delete;
  Runtime& operator=(const Runtime&) = delete;
  virtual ~Runtime() { timers_.clear(); }

  // Leases are measured on these clocks.
  [[nodiscard]] virtual Instant now() const = 0;
  // Returns how far the rate of these clocks may differ from real time.
  [[nodiscard]] virtual std::uint32_t drift_ppm() const { return kDriftPpm; }
  // This clock drives timers. It stops while the machine is suspended, so no lease depends on it.
  [[nodiscard]] virtual SteadyTime steady_now() const = 0;
  [[nodiscard]] virtual std::chrono::system_clock::time_point wall_now() const = 0;

  virtual void random_bytes(std::span<std::byte> bytes) = 0;
  [[nodiscard]] std::uint64_t random_number();
  [[nodiscard]] ClientId new_client_id();
  [[nodiscard]] virtual ProposerId new_proposer_id();

  // Runs `task` on the event loop, after the tasks that were posted through this function before.
  virtual void post(Task task) = 0;
  // Runs the event loop on the calling thread until `done` returns true, which is checked after
  // every event. Returns false if the runtime was stopped first. Do not call this from the loop.
  virtual bool run_until(const std::function<bool()>& done) = 0;
  // Returns true if the calling code was called by this runtime's event loop.
  [[nodiscard]] virtual bool is_running() const = 0;

  [[nodiscard]] virtual std::unique_ptr<Link> make_link(const Config& config, std::size_t server,
                                                        Link::Handlers handlers,
                                                        const ServerLinkUse& use) = 0;

  [[nodiscard]] virtual HostState& host_state() = 0;
  // Runs file tasks in order and away from the event loop, because a disk may hang.
  virtual void run_file_task(FileTask task) = 0;
  // Like run_file_task(), but replaces a task with the same key that has not started yet. The task
  // is dropped if too many keys are waiting.
  virtual void run_latest_file_task(const std::string& key, FileTask task) = 0;

 protected:
  // Asks the implementation to call run_due_timers() at `time`, instead of the previous request.
  virtual void wake_at(SteadyTime time) = 0;
  void run_due_timers();
  // Returns SteadyTime::max() if no timer is set.
  [[nodiscard]] SteadyTime next_expiry() const {
    return timers_.empty() ? SteadyTime::max() : timers_.begin()->expiry_;
  }

 private:
  friend class Timer;
  struct Sooner {
    bool operator()(const Timer& a, const Timer& b) const { return a.expiry_ < b.expiry_; }
  };

  void add(Timer& timer);
  void remove(Timer& timer) { timers_.erase(timers_.iterator_to(timer)); }
  void wake_by(SteadyTime time);

  boost::intrusive::multiset<Timer, boost::intrusive::compare<Sooner>> timers_;
  SteadyTime wake_ = SteadyTime::max();  // It is never postponed, so moving a timer is cheap.
  std::uint64_t timers_set_ = 0;
  std::atomic<std::uint64_t> last_id_time_ = 0;
};

}  // namespace dexlock
